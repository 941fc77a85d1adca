package swim

import (
	"net/netip"
	"time"
)

// Observation describes a Node after one of its inputs, for Config.Observe. Package swimtest has a Judge that checks
// each Observation against the specification. An Observation and everything that it points to are valid only during the
// call of Observe, and must not be changed.
type Observation struct {
	Input
	Now time.Duration
	// Node is the observed node. The observer may call its read-only methods that have no parameter now, and no other
	// methods.
	Node *Node
	// Changed has the names whose claims have changed, and Forgotten has the names that were removed from the member
	// list, both in the order in which that happened.
	Changed, Forgotten []string
	// Excluded has the claims that were malformed, or that Config.Refuse kept out.
	Excluded []*Update
	// Sent has the Packets, Streams and Events of this input, and the Incarnation and Stop of the next Output.
	Sent Output
	// Health is the local health multiplier of Lifeguard.
	Health int
	// ProbeSeq and RepeatSeq are the sequence numbers of the last probe. Probing tells whether it waits for an ack.
	ProbeSeq, RepeatSeq uint64
	Probing             bool
}

// Input has the arguments of a call. Calls that cannot change a claim set no field.
type Input struct {
	// Started is the configuration of New, with its defaults.
	Started *Config
	// Received is the argument of HandlePacket, or of HandleStream if Stream is set. If Malformed is set, the message
	// is invalid, and only the packet's Updates count.
	Received          *Packet
	Stream, Malformed bool
	// Late is how long after NextDeadline a call has come. The call itself is the next Observation.
	Late time.Duration
	// Refused is the argument of StreamRefused.
	Refused netip.AddrPort
	// Forced and Prune are the arguments name and prune of ForceLeave.
	Forced string
	Prune  bool
	// These tell that Tick, Leave, SetTags or Expel was called.
	Ticked, Left, Retagged, Expelled bool
}

// Belief is a Node's view of the member with a given name.
type Belief struct {
	// Claim is nil if the name is unknown.
	Claim *Update
	// Deadline is when the member's suspicion times out, or when its time to refute a forced leave expires. Otherwise
	// it is 0.
	Deadline      time.Duration
	Confirmations int
	// Turn is the number of the claim's next transmission, counted from 1, or 0 if the claim is not queued for gossip.
	Turn int
}

// Belief returns the node's view of the named member, which may be the node itself.
func (o *Observation) Belief(name string) (b Belief) {
	n := o.Node
	m := &n.members.self
	if name != n.cfg.Name {
		m = n.members.get(name)
	}
	if e := n.net.queue.byName[name]; e != nil {
		b.Turn = e.sent + 1
	}
	if m == nil {
		return b
	}
	if b.Claim = m.claim; m.deadline != nil && !m.isGone() {
		b.Deadline, b.Confirmations = m.deadline.at, max(0, len(m.deadline.suspicion.authors)-1)
	}
	return b
}

// watch gathers the next Observation. A Node without an observer has a nil one, whose methods do nothing.
type watch struct {
	Observation
	open                     bool // an input has begun
	packet                   Packet
	packets, streams, events int // of the pending Output, that earlier inputs have left
}

// startWatch prepares a new node for its observer.
func (n *Node) startWatch() {
	w := &watch{open: true}
	w.Node, w.Started, n.members.watch = n, new(n.cfg), w
	if refuse := n.cfg.Refuse; refuse != nil {
		n.cfg.Refuse = func(u *Update) error {
			err := refuse(u)
			if err != nil {
				w.exclude(u)
			}
			return err
		}
	}
}

// begin starts the observation of an input.
func (w *watch) begin(in Input) {
	if w != nil {
		w.Input, w.open = in, true
	}
}

// receive is begin for a packet. A knock or the first reply of AskFirst is no input for the list of members.
func (w *watch) receive(p *Packet, stream bool) {
	m := &p.Message
	if w == nil || stream && (m.IsKnock() || m.Type == MsgPushPullReply && m.Seq&seqAsking != 0) {
		return
	}
	w.packet = *p
	malformed := m.Type == MsgPushPull && !bucketSet(m.Buckets).valid() || m.Type == MsgPingReq && !validPingReq(m)
	w.begin(Input{Received: &w.packet, Stream: stream, Malformed: malformed})
}

func (w *watch) change(name string) {
	if w != nil {
		w.Changed = append(w.Changed, name)
	}
}

func (w *watch) forget(name string) {
	if w != nil {
		w.Forgotten = append(w.Forgotten, name)
	}
}

func (w *watch) exclude(u *Update) {
	if w != nil {
		w.Excluded = append(w.Excluded, u)
	}
}

// end shows the observer the input that has begun. The next input and Output call it too, so that no early return
// hides one.
func (w *watch) end() {
	if w != nil && w.open {
		w.show()
	}
}

func (w *watch) show() {
	n, out := w.Node, &w.Node.out
	w.Now, w.Health = n.now, n.health.score
	w.ProbeSeq, w.RepeatSeq, w.Probing = n.probe.seq, n.probe.repeatSeq, n.probe.active
	w.Sent.Packets, w.Sent.Streams = out.Packets[w.packets:], out.Streams[w.streams:]
	w.Sent.Events, w.Sent.Incarnation, w.Sent.Stop = out.Events[w.events:], out.Incarnation, out.Stop
	w.open, w.packets, w.streams, w.events = false, len(out.Packets), len(out.Streams), len(out.Events)
	n.cfg.Observe(&w.Observation)
	w.Changed, w.Forgotten, w.Excluded = w.Changed[:0], w.Forgotten[:0], w.Excluded[:0]
}

// endOutput notes that the driver takes the pending Output.
func (w *watch) endOutput() {
	if w != nil {
		w.end()
		w.packets, w.streams, w.events = 0, 0, 0
	}
}
