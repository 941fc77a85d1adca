package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/raft"
	"concord/replica/internal/divergence"
	"concord/transport"
	"concord/wire/raftwire"
)

// The first byte of a message is its kind. A new format takes a new kind.
const (
	raftMessage    = 'r' // as package raftwire encodes it
	forwardMessage = 'f' // the cluster's ID as a field, and a batch
	controlMessage = '{' // a control, as JSON
	movedMessage   = 'm' // as a field the address of a sender that has moved, and then a message of Raft or a control
)

// maxControlBytes bounds the work of decoding a control.
const maxControlBytes = 64 << 10

// control is a rare message about membership or results. Receivers ignore types and fields that they do not know.
type control struct {
	Type controlType
	From raft.ID
	To   raft.ID `json:",omitempty"`
	// Version is controlVersion.
	Version int `json:",omitempty"`
	// Name is that of the cluster that the sender is in, or looks for.
	Name string `json:",omitempty"`

	// These are of a sender that has a cluster: its ID, and the Peers that formed it.
	Cluster  string `json:",omitempty"`
	Founders []addr `json:",omitempty"`
	// These are of a sender that has none. Joins is the ID of the cluster that it has chosen. Claimed says that a
	// cluster of unknown founders claims the sender's address. State describes what the sender's machine holds.
	Peers   []addr  `json:",omitempty"`
	Joins   string  `json:",omitempty"`
	Claimed bool    `json:"Doubt,omitempty"`
	State   *digest `json:",omitempty"`
	// Snapshot is what State describes. A first server shows it in a status while the states seem to differ.
	Snapshot []byte `json:",omitempty"`

	// Server is the leader in a status or a claim, and otherwise the server to act on. Moved is its address, unless
	// that is its first.
	Server raft.ID `json:",omitempty"`
	Moved  addr    `json:",omitempty"`
	// Member, in a claim, says that the cluster has a member at the receiver's address.
	Member bool `json:",omitempty"`
	// Knows, in an invitation, is one of the receiver's Peers at which the cluster has or has had a member.
	Knows addr `json:",omitempty"`
	// Successor is the ID of the sender's cluster, which was recovered from the receiver's with the log up to Kept.
	Successor string `json:",omitempty"`
	Kept      logEnd `json:",omitzero"`
	// Neighbours, in a status, are those of the sender's record. Led says that it has lost its leader only lately.
	Neighbours []string `json:",omitempty"`
	Led        bool     `json:",omitempty"`
	// Term and Time are the leader's. A hello repeats those of its last challenge.
	Term uint64        `json:",omitempty"`
	Time time.Duration `json:",omitempty"`
	// Index, in an offer, is the entry that a successor must be beyond. Time is then the leader's lag; 0: it is stuck.
	Index uint64 `json:",omitempty"`

	// Vote is the sender's own, in a poll and in its response. Verdicts are all that it knows.
	Vote     *divergence.Vote    `json:",omitempty"`
	Verdicts divergence.Verdicts `json:",omitempty"`

	sender addr
}

// controlVersion 1 says that a server asks for admission only by Joins.
const controlVersion = 1

type controlType string

const (
	helloControl     controlType = "hello"     // the sender knows no leader
	statusControl    controlType = "status"    // the response to a hello or an invitation; without To, an invitation
	inquiryControl   controlType = "inquiry"   // the sender has no cluster, and has got a message from the receiver's
	claimControl     controlType = "claim"     // the receiver's address is, or was, that of a member
	challengeControl controlType = "challenge" // the receiver must show that it has its address now
	replacedControl  controlType = "replaced"  // the receiver's cluster has a successor
	removedControl   controlType = "removed"   // the receiver was removed
	offerControl     controlType = "offer"     // the leader's state machine is stuck or far behind
	acceptControl    controlType = "accept"    // the response of a voter whose machine works
	pollControl      controlType = "poll"      // the sender is in doubt about its results
	voteControl      controlType = "vote"      // the response to a poll
	verdictControl   controlType = "verdict"   // a majority has overruled a leader's results
	removeControl    controlType = "remove"    // to the leader
	transferControl  controlType = "transfer"  // to the leader
)

// newMessage begins a message. Only those of a server that has moved have its address.
func (s *server) newMessage() []byte {
	if s.env.Self == firstAddress(s.self.ID) {
		return nil
	}
	return appendField([]byte{movedMessage}, []byte(s.env.Self))
}

// cutAddress returns the address of a sender that has moved, and the message behind it.
func cutAddress(message []byte) (moved addr, rest []byte) {
	if len(message) == 0 || message[0] != movedMessage {
		return "", message
	}
	address, rest, _ := cutField(message[1:])
	return addr(address), rest
}

func (s *server) sendRaft(messages []raft.Message) {
	for i := range messages {
		m, lane := &messages[i], transport.Ordinary
		if m.Cluster = s.cluster(); m.Urgent() && (m.Type != raft.MsgAppend || s.heartbeatDue(m.To)) {
			lane = transport.Urgent
		}
		prefix := raftPrefix[:1:1]
		if moved := s.newMessage(); moved != nil {
			prefix = append(moved, raftMessage)
		}
		s.env.SendOn(lane, s.directory.of(m.To), raftwire.Append(prefix, m))
	}
}

var raftPrefix = [...]byte{raftMessage}

// heartbeatDue lets two heartbeats in each interval overtake the entries. A busy leader sends one for each commit, and
// those are cheaper together with the next entries.
func (s *server) heartbeatDue(to raft.ID) bool {
	if s.now < s.nextHeartbeat[to] {
		return false
	}
	s.nextHeartbeat[to] = s.now + s.cfg.Raft.HeartbeatInterval/2
	return true
}

// sendControl adds what the sender has to say about itself.
func (s *server) sendControl(to addr, c control) {
	c.From, c.Version, c.Name = s.self.ID, controlVersion, s.name()
	if c.Cluster = cmp.Or(c.Cluster, s.cluster()); c.Cluster != "" {
		c.Founders = s.applied.Founders
	} else {
		k := &s.seeker
		c.Peers, c.Joins, c.Claimed, c.State = s.env.Peers, k.joins, k.claimant(unknownFounders) != "", k.state
		if _, first := k.blank[to]; first && k.resampled && c.Type == statusControl {
			c.Snapshot = k.snapshot
		}
	}
	if address := s.directory.of(c.Server); address != firstAddress(c.Server) {
		c.Moved = address
	}
	if c.Type == statusControl {
		c.Neighbours, c.Led = s.self.Neighbours, s.view.Leader == "" && s.now < s.succession.ledUntil
	}
	p, _ := json.Marshal(c) // it has only strings and numbers
	s.env.SendOn(transport.Urgent, to, append(s.newMessage(), p...))
}

func (s *server) OnMessage(from addr, message []byte) {
	s.now = s.env.Now()
	var err error
	switch moved, message := cutAddress(message); {
	case len(message) == 0:
		err = errors.New("it is empty")
	case message[0] == raftMessage:
		err = s.onRaft(moved, message[1:])
	case message[0] == forwardMessage:
		err = s.onForward(message[1:])
	case message[0] == controlMessage && len(message) <= maxControlBytes:
		err = s.onControl(moved, message)
	default:
		err = errors.New("it is of an unknown kind: does a newer release or another program run there?")
	}
	if err != nil {
		s.counters.DroppedMessages++
		s.warn("dropped a message", "from", from, "error", err)
	}
}

// keepOneCluster is the remedy for two clusters that were meant to be one.
const keepOneCluster = "take a Backup of both, because each may have commands that the other lacks. Then keep one, " +
	"and start the other's servers with empty folders" + keepFolder

var (
	errOtherCluster = errors.New("it is from another cluster: check the Peers of both, and remove the dead members " +
		"whose addresses were reused")
	errNamesake = errors.New("it is from another cluster of the same name: Form or Recover was called at more than one " +
		"server, or the old servers still run: " + keepOneCluster)
)

// foreign tells whether both this server and a sender have a cluster, and not the same.
func (s *server) foreign(cluster string) bool {
	return cluster != s.cluster() && cluster != "" && s.cluster() != ""
}

func (s *server) onRaft(moved addr, p []byte) error {
	m, err := raftwire.Decode(p)
	sender := cmp.Or(moved, firstAddress(m.From))
	switch {
	case err != nil:
		return err
	case s.succeeds(m.Cluster, m.From):
		s.counters.DroppedMessages++
		s.onPredecessor(&m, sender)
	case s.foreign(m.Cluster):
		return errOtherCluster
	case s.cluster() == "" && !s.accepts(&m, sender):
	case s.abstains() && isOfElection(&m):
	case m.To == s.self.ID:
		s.heard(m.From, sender)
		s.raft.Step(s.now, m)
	}
	return nil
}

// heard notes the address of a server of this cluster. A leader then puts a new one into the configuration.
func (s *server) heard(id raft.ID, address addr) {
	if id != s.self.ID && s.directory.heard(id, address) {
		s.membership.due = s.now
	}
}

func (s *server) onControl(moved addr, p []byte) error {
	var c control
	err := json.Unmarshal(p, &c)
	switch c.sender = cmp.Or(moved, firstAddress(c.From)); {
	case err != nil:
		return err
	case c.sender == "" || c.From == "":
		return errors.New("it has no sender")
	case c.Version < controlVersion:
		return errors.New("its sender runs a release that is too old: upgrade that server")
	case c.To != "" && c.To != s.self.ID || c.From == s.self.ID:
	case c.Type == helloControl && s.succeeds(c.Cluster, c.From):
		s.sendControl(c.sender, s.replacement(c.Cluster, c.From))
	case c.Type == helloControl && slices.Contains(s.backlog.removed, c.From):
		s.sendControl(c.sender, control{Type: removedControl, To: c.From, Cluster: c.Cluster})
	case !s.foreign(c.Cluster):
		s.dispatch(&c)
	case c.Name != "" && c.Name == s.name():
		return errNamesake
	case c.Type != claimControl:
		return errOtherCluster
	}
	return nil
}

func (s *server) dispatch(c *control) {
	if c.Cluster != "" && c.Cluster == s.cluster() {
		s.heard(c.From, c.sender)
	}
	s.goals.heard(c)
	switch c.Type {
	case helloControl:
		s.onHello(c)
	case statusControl:
		s.onStatus(c)
	case inquiryControl:
		s.sendClaim(c.sender)
	case claimControl:
		s.onClaim(c)
	case challengeControl:
		s.onChallenge(c)
	case removedControl, replacedControl:
		s.onRemoved(c)
	case offerControl:
		s.onOffer(c)
	case acceptControl:
		s.onAccept(c)
	case pollControl, voteControl, verdictControl:
		s.onComparison(c)
	case removeControl, transferControl:
		s.onOrder(c)
	}
}

// RaftMessage decodes a message between two servers, for traces. ok is false if the message is not a valid Raft
// message.
func RaftMessage(message []byte) (m raft.Message, ok bool) {
	if _, message = cutAddress(message); len(message) == 0 || message[0] != raftMessage {
		return m, false
	}
	m, err := raftwire.Decode(message[1:])
	return m, err == nil
}

// Inspect lets the lab read the state of Raft, and find the address of each ID.
func (s *server) Inspect() (*raft.Node, func(raft.ID) string) {
	return s.raft, func(id raft.ID) string { return string(s.directory.of(id)) }
}

// Describe returns a message between two servers in a few words, for traces.
func Describe(message []byte) string {
	var c control
	switch _, message = cutAddress(message); {
	case len(message) == 0:
	case message[0] == forwardMessage:
		return "Forward"
	case message[0] == raftMessage:
		if m, ok := RaftMessage(message); ok {
			return fmt.Sprintf("%v term=%d prev=%d entries=%d commit=%d match=%d reject=%t", m.Type, m.Term, m.PrevIndex,
				len(m.Entries), m.Commit, m.Match, m.Reject)
		}
	case json.Unmarshal(message, &c) == nil:
		return fmt.Sprintf("%s %s", c.Type, c.serverAddress())
	}
	return "malformed"
}

func (c *control) serverAddress() addr { return cmp.Or(c.Moved, firstAddress(c.Server)) }
