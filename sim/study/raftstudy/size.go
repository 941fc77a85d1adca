package raftstudy

import (
	"errors"
	"time"
)

// volume estimates the messages of a run at so many requests a second, and the entries that all its servers store.
func (s *setup) volume(writes, reads float64) (messages, entries float64) {
	loaded, servers := (s.WarmUp + s.Duration).Seconds(), float64(s.Servers+max(0, s.joiners()-1))
	entries = float64(loaded*writes) + float64(s.Join.LogEntries)
	heartbeats := (loaded + (3 * s.settleTime()).Seconds()) / s.Raft.WithDefaults().HeartbeatInterval.Seconds()
	return 2 * (heartbeats + float64(loaded*reads) + entries) * servers, entries * servers
}

// Estimate is that of study.Lengthy.
func (s *setup) Estimate() time.Duration {
	if s.InRealTime() {
		return s.realDuration()
	}
	const ofRaft, ofTheLab = 2 * time.Microsecond, 8 * time.Microsecond // for each message; most examples encode JSON
	messages, _ := s.volume(s.rates())
	paidFor := float64(s.Servers) * (s.WarmUp + s.Duration).Seconds() / (s.SendCost + s.ReceiveCost).Seconds()
	messages = min(messages, paidFor, maxMessages)
	if s.program != nil {
		return time.Duration(messages) * ofTheLab
	}
	return time.Duration(messages) * ofRaft
}

func (s *setup) checkSize() error {
	messages, entries := s.volume(s.rates())
	if s.sizeIsOpen() {
		messages, entries = s.volume(0, 0)
	}
	switch {
	case messages > maxMessages && s.Load.Clients > 0:
		return errors.New("a run would have too many messages: lower duration, warm-up or clients, or raise think-time")
	case messages > maxMessages && s.Load.byShare:
		return errors.New("a run would have too many messages: lower duration, warm-up, servers or rate")
	case messages > maxMessages:
		return errors.New("a run would have too many messages: lower duration, servers, writes, reads or log-entries, " +
			"or raise heartbeat-interval")
	case s.Load.WriteBytes > maxWriteBytes:
		return errors.New("write-bytes must be at most 8388608")
	case float64(entries*float64(s.Load.WriteBytes))+float64(s.Join.SnapshotBytes) > maxBytes:
		return errors.New("a run would send too much: lower duration, writes, write-bytes, log-entries or snapshot-bytes")
	}
	return nil
}
