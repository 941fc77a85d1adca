package sim

import (
	"fmt"
	"slices"

	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft"
	"concord/transport"
)

// lateFaultKinds confront a server with what was true a while ago: an old message, or an old lease.
var lateFaultKinds = []faultKind{
	{"hold", 500 * ms, 1500 * ms, (*nemesis).hold},
	{"vm-pause", 2 * second, 5 * second, (*nemesis).pauseVM},
	{"slow-clocks", 2 * second, 5 * second, (*nemesis).slowClocks},
}

// late is the preset of lateFaultKinds and of oldResponses. These faults need elections, restarts, snapshots and reads,
// so leadership transfers, crashes and wipes are frequent. Odd seeds have five servers.
//
// A random delay seldom ends just when an old message can be mistaken for a new message. And while every lease is
// right, a read that wrongly relies on a lease does no harm. Four faults bring these moments about:
//
//   - hold keeps some of Raft's messages as they reach a server, or copies of these messages. Each message is delivered
//     at once, or after the receiver's next change of term or role, campaign, restart or read.
//   - old-responses, in even seeds, restarts a host. Each of the host's first requests is followed by the first
//     responses that the same server sent to the host before the restart (fault_echo.go). A real connection closes with
//     its process, so this fault tests the second defence: the numbers of attempts.
//   - vm-pause pauses the leader and stops both its clocks, so that the leader notices nothing (fault_lease.go).
//   - slow-clocks lets both clocks of the leader run at a fifth of their speed or less (fault_lease.go).
func late(seed uint64) Options {
	r := prng.New(seed).Fork("options/late")
	o := base("late", seed, r)
	o.Servers, o.Agents, o.Clients, o.Watchers = 3+2*int(seed%2), 1, 4, r.IntN(2)
	o.Duration, o.Think, o.History, o.HistoryByDefault = r.Duration(8*second, 12*second), 100*ms, false, false
	o.FlushBytes, o.TrailingLogs, o.ChunkBytes = 2048<<r.IntN(2), 1, 2048<<r.IntN(6)
	for _, k := range lateFaultKinds {
		o.Faults.Every[k.name] = r.Duration(k.lo, k.hi)
	}
	o.Faults.Every["crash"], o.Faults.Every["transfer"] = r.Duration(2*second, 4*second), r.Duration(second, 3*second)
	if r.Chance(2, 3) { // a leader keeps its log for a follower that is only late, so others seldom get a snapshot
		o.Faults.Every["wipe"] = r.Duration(2*second, 5*second)
	}
	for _, kind := range []string{"crash-leader", "one-way", "leave"} {
		if every := r.Duration(3*second, 6*second); r.Chance(1, 3) {
			o.Faults.Every[kind] = every
		}
	}
	if o.Servers == 3 { // five servers have enough to do with the other faults
		o.Faults.Every[oldResponses.name] = r.Duration(oldResponses.lo, oldResponses.hi)
	}
	return o
}

// mailbox has the messages of Raft that are held back from a server. A random delay seldom ends just when a message
// can be mistaken for a new one, so each of them waits for such a moment.
type mailbox struct {
	traps    []*trap
	messages []heldMessage
	reads    int // counts those of local clients
}

// trap catches some of the messages that reach a server.
type trap struct {
	rng    *prng.Rand
	caught map[raft.MessageType]int
}

// maxCaught is how many messages of each type a trap takes.
const maxCaught = 4

type heldMessage struct {
	transport.Envelope
	lost  bool     // if it is never delivered, because it is no copy
	since standing // of the receiver
	until moment
}

// standing is what a held message waits to change.
type standing struct {
	roleView
	life, reads int
}

// moment is when a held message is delivered.
type moment string

const (
	atOnce       moment = "at once"
	nextRole     moment = "after a change of term or role"
	nextCampaign moment = "in a later campaign"
	nextLife     moment = "after a restart"
	nextRead     moment = "after a read"
)

// momentsOf lists those at which a type of message may mislead its receiver.
func momentsOf(t raft.MessageType) []moment {
	switch t {
	case raft.MsgPreVoteReply, raft.MsgVoteReply:
		return []moment{atOnce, nextRole, nextCampaign}
	case raft.MsgReadIndexReply:
		return []moment{nextRead, nextRead, nextLife}
	case raft.MsgAppendReply:
		return []moment{nextRead, nextRole, nextCampaign}
	}
	return []moment{atOnce, nextRole, nextLife, nextRead}
}

func (m *heldMessage) due(now standing) bool {
	switch then := m.since; m.until {
	case nextRole:
		return now.roleView != then.roleView
	case nextCampaign: // responses to a former leader wait until the campaign is won
		role := raft.Leader
		switch wire.RaftType(m.Payload) {
		case raft.MsgPreVoteReply:
			role = raft.PreCandidate
		case raft.MsgVoteReply:
			role = raft.Candidate
		}
		return now.role == role && now.term > then.term
	case nextLife: // a server ignores Raft just after its start, and has no question under way
		return now.life > then.life && now.reads > 0
	case nextRead:
		return now.life > then.life || now.reads > then.reads
	}
	return true
}

func (h *Host) standing() standing { return standing{h.role, h.epoch, h.mail.reads} }

// hold sets a trap at each server for a while. What it catches may wait until the faults end.
func (n *nemesis) hold(r *prng.Rand) string {
	servers, traps := n.w.hosts[:n.w.Options.Servers], map[*Host]*trap{}
	for _, h := range servers {
		traps[h] = &trap{rng: r.Fork(h.name), caught: map[raft.MessageType]int{}}
		h.mail.traps = append(h.mail.traps, traps[h])
		n.heal = append(n.heal, h.dropHeld)
	}
	n.lasts(r, 500*ms, 2*second, func() {
		for _, h := range servers {
			h.mail.traps = slices.DeleteFunc(h.mail.traps, func(t *trap) bool { return t == traps[h] })
		}
	})
	return "messages of Raft come late, or twice"
}

// holds sees each message that reaches the host, and tells whether it must wait. Mostly only a copy waits, so that
// the cluster gets on to the moment of its delivery.
func (h *Host) holds(e transport.Envelope) bool {
	if len(h.mail.traps) == 0 || e.Class != transport.Raft {
		return false
	}
	t, kind := h.mail.traps[0], wire.RaftType(e.Payload)
	odds := uint64(1)
	if kind == raft.MsgAppend || kind == raft.MsgAppendReply {
		odds = 32
	}
	if t.caught[kind] == maxCaught || !t.rng.Chance(1, odds) {
		return false
	}
	t.caught[kind]++
	moments := momentsOf(kind)
	m := heldMessage{Envelope: e, since: h.standing(), until: moments[t.rng.IntN(len(moments))]}
	m.lost = m.until != atOnce && t.rng.Chance(1, 8)
	h.mail.messages = append(h.mail.messages, m)
	return m.lost
}

// releaseHeld follows each input of the host.
func (h *Host) releaseHeld() {
	now := h.standing()
	h.mail.messages = slices.DeleteFunc(h.mail.messages, func(m heldMessage) bool {
		due := m.due(now)
		if due {
			h.release(m)
		}
		return due
	})
}

func (h *Host) release(m heldMessage) {
	h.later(0, "held", func() {
		h.w.cover(fmt.Sprintf("held: %v %s", wire.RaftType(m.Payload), m.until))
		h.receive(m.Envelope)
	})
}

func (h *Host) dropHeld() {
	for _, m := range h.mail.messages {
		if m.lost {
			h.w.tracer.drop(m.Payload, "it was held until the faults ended")
		}
	}
	h.mail.messages = nil
}
