package raftstudy

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"concord/protocol"
	"concord/raft"
	"concord/raft/autopilot"
)

const raftName = "raft"

// maxOwnBytes bounds the written values at all nodes. Raft's servers share theirs, and those of the lab cannot.
const maxOwnBytes = 2e8

var errStoresTooMuch = errors.New("the nodes would store more than 200 MB: lower duration, writes, clients or write-bytes")

// chooseProtocol needs valid settings, because it starts the nodes.
func (s *setup) chooseProtocol() error {
	writes, _ := s.rates()
	switch {
	case s.Own() == nil:
		return nil
	case s.joiners() > 0:
		return errors.New("only Raft lets a server join: leave out the join, or the other protocols")
	case s.prepared() || s.is(partition) && s.Partition.Cut == "stale-hub":
		return errors.New("logs=different, timers=fresh and cut=stale-hub prepare a state of Raft: use events instead")
	case !s.hasLoad():
		return fmt.Errorf("%s is measured by its responses, so it needs writes or reads, and in a failover warm-up=1s",
			s.Protocol)
	case s.Load.Preload && s.keyed() && s.Keys.byConflicts:
		return errors.New("with conflicts, the keys are not known before the run: leave out preload, or use keys")
	case float64(s.preloaded()*s.Servers)*float64(s.Load.WriteBytes) > maxOwnBytes:
		return errors.New("the nodes would store more than 200 MB: lower keys or write-bytes, or leave out preload")
	case !s.sizeIsOpen() && writes*(s.WarmUp+s.Duration).Seconds()*float64(s.Servers*s.Load.WriteBytes) > maxOwnBytes:
		return errStoresTooMuch
	}
	s.program = newOwnNode
	if err := s.probe(); err != nil || !s.InRealTime() {
		return err
	}
	s.program = newSocketNode
	return nil
}

// probe starts the nodes, to learn whether they have leaders or roles.
func (s *setup) probe() error {
	s.leaderless, s.specialists, s.readers = true, false, nil
	for _, h := range newCluster(s, 0).hosts {
		if err := h.start(); err != nil && h.index == 0 {
			return err
		} else if err != nil {
			continue // each run reports it
		}
		node := h.program.(*ownNode).node.Running()
		_, leads := node.(protocol.Leader)
		_, specialist := node.(protocol.Specialist)
		s.leaderless, s.specialists = s.leaderless && !leads, s.specialists || specialist
		if role := h.role(); role.Reads && role.Name != "" && !slices.Contains(s.readers, "the "+role.Name) {
			s.readers = append(s.readers, "the "+role.Name)
		}
	}
	return nil
}

func (s *setup) timeoutsOf(server int) protocol.Timeouts {
	cfg := s.configOf(server).WithDefaults()
	return protocol.Timeouts{Election: cfg.ElectionTimeout, Spread: max(0, cfg.ElectionSpread), Heartbeat: cfg.HeartbeatInterval}
}

// Withheld is that of study.Selective.
func (s *setup) Withheld() (names []string) {
	if s.Own() == nil {
		return []string{"run-on", "time-scale"}
	}
	if s.program = newOwnNode; s.probe() != nil { // it may start with other settings, and then have a leader
		s.leaderless = false
	}
	for _, c := range s.ownConditions() {
		if !c.met {
			names = append(names, strings.Fields(c.settings)...)
		}
	}
	return names
}

// ownConditions names the settings that a protocol of the lab does not get.
func (s *setup) ownConditions() []condition {
	if s.program == nil {
		return nil
	}
	const timeouts = "election-timeout election-spread heartbeat-interval"
	ofRaft := []string{"quorums", "read-mode", "logs", "timers"}
	owners := []reflect.Type{reflect.TypeFor[raft.Config](), reflect.TypeFor[autopilot.Config](), reflect.TypeFor[joinSettings]()}
	for _, one := range Subject.Settings() {
		if slices.Contains(owners, one.Owner) && !slices.Contains(strings.Fields(timeouts), one.Name) {
			ofRaft = append(ofRaft, one.Name)
		}
	}
	return []condition{
		{strings.Join(ofRaft, " "), false, "protocol=raft"},
		{"preset " + timeouts, s.TakesTimeouts(), "protocol=raft, or one that has WithTimeouts, or protocol.Timeouts in its Config"},
		{"keys zipf conflicts", s.Own().Keys, "a protocol that takes keys: raft, multi-paxos, epaxos, or your own with Keys: true " +
			"in its labstudy.Protocol"},
		{"leader-region read-at route", !s.leaderless, "a protocol whose nodes have the method Leads"},
		{"read-at route", !s.specialists, "a protocol whose nodes have no method Role"},
	}
}

func (s *setup) ownAssumptions() []string {
	if s.program == nil {
		return nil
	}
	all := []string{"A protocol of the lab has none of Raft's rules. It does its own batching and encoding.",
		"Each sync of one of its files takes the disk's time, and blocks the node unless it runs in the background."}
	if !s.Own().Keys {
		all = append(all, s.Protocol+" has one key.")
	}
	if !s.TakesTimeouts() {
		all = append(all, s.Protocol+" has its own timeouts.")
	}
	if s.crashes() {
		all = append(all, "Only Raft has the measures no-leader, elected and first-commit. Compare protocols by outage.")
	}
	node := "a random node"
	if s.clientRegions != nil {
		node = "the nearest node"
	}
	if s.specialists {
		all = append(all, "Each request of "+s.Protocol+" goes to "+node+" whose role takes it.")
	}
	if s.leaderless && s.specialists && s.hasFaults() {
		all = append(all, s.Protocol+" names no leader, so an event's leader is a.")
	} else if s.leaderless && !s.specialists {
		all = append(all, s.Protocol+" names no leader. Requests go to "+node+" that runs, and an event's leader is a.")
	}
	return all
}
