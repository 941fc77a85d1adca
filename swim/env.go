package swim

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"time"
	"unicode"

	"concord/internal/prng"
	"concord/internal/tick"
)

// env is what all parts of a Node share: the configuration, the time, randomness and the effects so far.
type env struct {
	cfg      Config
	rng      *prng.Rand
	now      time.Duration
	timers   *tick.Timers
	seq      uint64                   // the last sequence number of a request
	reported map[string]time.Duration // when a problem with a name was last logged
	stats    Stats
	out      Output
}

// tools are what a mechanism of a Node works with. It reads the membership list and sends, but it cannot call the
// protocol. One that must make a claim is passed a small interface for that.
type tools struct {
	*env
	members *roster
	net     *sender
}

// The timers of a Node, in the order in which Tick serves them.
const (
	timerIndirect  = iota // the direct probe took too long
	timerProbe            // end of the protocol period
	timerRepeat           // time to ping the target again
	timerGossip           // next round of gossip; set only while broadcasts are queued
	timerPushPull         // next comparison with another member
	timerReconnect        // next chance to reach a failed member
	timerRetry            // next chance to reach a seed or a saved member
	timerSearch           // next step of Rejoin, or next push/pull after a knock
	timerRelay            // a relayed ping needs a nack, or has timed out
	timerJoin             // a join has timed out
	timerLeave            // leaving took long enough
	timerGoodbye          // time to retry the goodbyes
	timerHeld             // a user event waited for an earlier one for long enough
	timerQuery            // an own query is over
	timerRival            // a rival has not responded
	timerProof            // an inquiry has timed out
	timerAbsentees        // next probes of the expected nodes
	timers
)

// arm sets a timer, unless it is set, to a random time ahead, so that members do not act in step.
func (e *env) arm(timer int, lo, hi time.Duration) {
	if e.timers.At(timer) == tick.Never {
		e.timers.Set(timer, e.now+e.rng.Duration(lo, hi))
	}
}

func (e *env) ping(target string, seq uint64) Message {
	return Message{Type: MsgPing, Seq: seq, Target: target, From: e.cfg.Name}
}

func (e *env) pingReq(target string, addr netip.AddrPort, seq uint64) Message {
	return Message{Type: MsgPingReq, Seq: seq, Target: target, Addr: addr, From: e.cfg.Name}
}

// nonce returns a sequence number that only the receiver of a request can repeat. It is above those of probes.
func nonce(rng *prng.Rand) uint64 { return 1<<62 | rng.Uint64()>>2 }

// notice writes a line for the operator. Text from the network in it cannot begin a line of its own.
func (e *env) notice(l NoticeLevel, member, format string, args ...any) {
	text := strings.Map(printable, fmt.Sprintf(format, args...))
	e.out.Notices = append(e.out.Notices, Notice{Level: l, Text: text, Member: member})
}

func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}

const (
	maxReported = 64
	reportEvery = time.Minute
)

// mayReport limits the notices that any sender can cause, for any number of names. It allows one for a name in each
// reportEvery, for at most maxReported names in that time, and always for this member's own name.
func (e *env) mayReport(name string) bool {
	last, known := e.reported[name]
	if known && e.now-last < reportEvery {
		return false
	}
	if !known && len(e.reported) >= maxReported {
		maps.DeleteFunc(e.reported, func(_ string, at time.Duration) bool { return e.now-at >= reportEvery })
		if len(e.reported) >= maxReported && name != e.cfg.Name {
			return false
		}
	}
	e.reported[name] = e.now
	return true
}
