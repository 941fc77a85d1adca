package swimworld

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/internal/setting"
	"concord/prng"
	"concord/sim/explore"
	"concord/sim/variant"
	"concord/swim"
	"concord/swim/swimtest"
)

// member is a swim.Node with its driver, its clock and its disk.
type member struct {
	name string
	node *swim.Node // nil: crashed, or it has left
	now  time.Duration
	cut  bool // all packets to it and from it get lost
	view view
	// stranger has the address while the member is down. It joins nobody, and only responds.
	stranger *swim.Node

	suspicionMult int
	adjust        func(*swim.Config)
	judge         *swimtest.Judge // of its present life; nil: its steps are not judged
	unjudged      bool
	variant       variant.Variant
	changes       uint64 // of the node, when view was taken
	leaveEnds     time.Duration
	outgoing      []explore.Message
}

// view is what a member believes, and what it has done.
type view struct {
	up      bool
	beliefs []belief // replaced as a whole, because copies of the view share it
	// incarnation and eventClock are on its disk.
	incarnation, eventClock uint64
	born                    time.Duration // its last start
	// leaving: it has ever begun to leave. confirmed: that ended because others said that they know.
	leaving, confirmed bool
	events             []event // delivered in any life
}

// belief is what one member knows of another; zero: nothing.
type belief struct {
	state       swim.State
	incarnation uint64
	tag         string
	author      string
	since       time.Duration
}

type event struct {
	name, from string
	time       uint64
}

// body is a packet, as a datagram or over a stream.
type body struct {
	packet swim.Packet
	stream bool
}

func address(name string) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + slices.Index(names, name))}), 8301)
}

func nameAt(a netip.AddrPort) string { return names[a.Addr().As4()[3]-1] }

func (m *member) config() swim.Config {
	cfg := timing(m.suspicionMult)
	if m.adjust != nil {
		m.adjust(&cfg)
	}
	setting.SWIM.Configure(m.variant.Settings, m.name, &cfg)
	return cfg
}

// newNode returns a node at the member's address.
func (m *member) newNode(name string, cfg swim.Config) *swim.Node {
	cfg.Name, cfg.ID, cfg.Addr = name, "id-"+name, address(m.name)
	cfg.ShareResults = true
	if !m.unjudged {
		m.judge = swimtest.NewJudge(name)
		m.judge.Violated, m.judge.Waived, cfg.Observe = misjudged, m.variant.Waived, m.judge.Observe
	}
	node, err := swim.New(cfg, prng.New(m.view.incarnation).Fork(name), m.now)
	must(err)
	return node
}

// start starts the member from its disk.
func (m *member) start() { m.startWith(m.view.incarnation, nil) }

func (m *member) startWith(incarnation uint64, tags map[string]string) {
	cfg := m.config()
	cfg.Incarnation, cfg.EventClock, cfg.Tags = incarnation, m.view.eventClock, tags
	m.node, m.stranger, m.changes = m.newNode(m.name, cfg), nil, 0
	m.view.up, m.view.born, m.view.confirmed = true, m.now, false
	m.view.beliefs = make([]belief, len(m.view.beliefs))
	m.drain(nil)
	m.checkStart(cfg.Incarnation)
}

func (m *member) stop() { m.node, m.judge, m.view.up = nil, nil, false }

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func duration(word string) time.Duration {
	d, err := time.ParseDuration(word)
	must(err)
	return d
}

// commands have the number of their arguments behind the member's name. All but start need a member that runs.
var commands = map[string]struct {
	arguments int
	run       func(m *member, args []string)
}{
	// wake a: its clock moves to its next deadline, and it ticks
	"wake": {0, func(m *member, _ []string) { m.run(max(0, min(m.node.NextDeadline()-m.now, time.Hour))) }},
	// run [a] 500ms: time passes, and timers fire
	"run":   {1, func(m *member, args []string) { m.run(duration(args[0])) }},
	"crash": {0, func(m *member, _ []string) { m.stop() }},
	"start": {0, func(m *member, _ []string) { m.start() }},
	"cut":   {0, func(m *member, _ []string) { m.cut = true }},
	"mend":  {0, func(m *member, _ []string) { m.cut = false }},
	// reset d blue: it restarts with that tag, and has lost the incarnation on its disk
	"reset": {1, func(m *member, args []string) { m.startWith(0, map[string]string{"tag": args[0]}) }},
	// replace d: it crashes, and a node of another name gets its address
	"replace": {0, func(m *member, _ []string) {
		m.stop()
		m.stranger = m.newNode("stranger", m.config())
	}},
	// join b a
	"join": {1, func(m *member, args []string) { m.node.Join(m.now, []netip.AddrPort{address(args[0])}) }},
	"leave": {0, func(m *member, _ []string) {
		m.view.leaving, m.leaveEnds = true, m.now+m.config().LeaveTimeout
		m.node.Leave(m.now)
	}},
	// force a d: an operator wants d to leave. The node may refuse this command and the next two.
	"force": {1, func(m *member, args []string) { _ = m.node.ForceLeave(m.now, args[0], false) }},
	// tag a blue
	"tag": {1, func(m *member, args []string) { _ = m.node.SetTags(m.now, map[string]string{"tag": args[0]}) }},
	// fire a deploy
	"fire": {1, func(m *member, args []string) { _ = m.node.FireEvent(m.now, args[0], nil, false) }},
	// suspect a d: as if a probe of d had failed at a
	"suspect": {1, func(m *member, args []string) {
		known, _ := m.node.Member(args[0])
		u := known.Update
		u.State, u.From, u.Tags = swim.StateSuspect, m.name, nil
		m.node.HandlePacket(m.now, swim.Packet{Message: swim.Message{Type: swim.MsgGossip}, Updates: []*swim.Update{&u}})
	}},
}

func (m *member) Command(line string) []explore.Message {
	words := strings.Fields(line)
	args := words[1:]
	if len(args) > 0 && args[0] == m.name {
		args = args[1:]
	}
	c, known := commands[words[0]]
	if !known || len(args) != c.arguments {
		panic(fmt.Sprintf("there is no command %q", line))
	}
	if m.view.up != (words[0] == "start") {
		c.run(m, args)
		m.drain(nil)
	}
	return m.sent()
}

func (m *member) run(d time.Duration) {
	end := m.now + d
	for m.node != nil && m.node.NextDeadline() <= end {
		m.now = max(m.now, m.node.NextDeadline())
		m.node.Tick(m.now)
		m.drain(nil)
	}
	m.now = end
}

func (m *member) Receive(message explore.Message) []explore.Message {
	node := cmp.Or(m.node, m.stranger)
	if node == nil || m.cut {
		return nil
	}
	b := message.Body.(*body)
	p := b.packet
	p.Addr, p.Updates, p.Message.Members = address(message.From), copies(p.Updates), copies(p.Message.Members)
	if b.stream {
		node.HandleStream(m.now, p)
	} else {
		node.HandlePacket(m.now, p)
	}
	if m.stranger != nil {
		m.sendAll(m.stranger.Output())
	}
	m.drain(&p)
	return m.sent()
}

// copies keeps the receiver from sharing claims with the sender, as a wire would.
func copies(claims []*swim.Update) []*swim.Update {
	claims = slices.Clone(claims)
	for i, u := range claims {
		c := *u
		c.Tags = maps.Clone(u.Tags)
		claims[i] = &c
	}
	return claims
}

// drain carries out the effects of an input, and checks them. cause is the packet, if the input was one.
func (m *member) drain(cause *swim.Packet) {
	if m.node == nil {
		return
	}
	out := m.node.Output()
	m.sendAll(out)
	m.view.incarnation = max(m.view.incarnation, out.Incarnation)
	for _, e := range out.UserEvents {
		m.checkEvent(e, cause)
		m.view.events = append(slices.Clip(m.view.events), event{e.Name, e.From, e.LTime})
		m.view.eventClock = m.node.EventClock()
	}
	if changes := m.node.Changes(); changes != m.changes {
		m.changes = changes
		m.look(cause)
	}
	if cause != nil {
		m.checkRefuted(cause)
	}
	must(out.Stop)
	if out.Left {
		m.view.confirmed = m.now < m.leaveEnds
		m.stop()
	}
}

func (m *member) look(cause *swim.Packet) {
	m.view.beliefs = slices.Clone(m.view.beliefs)
	for i, name := range names[:len(m.view.beliefs)] {
		var b belief
		if o, known := m.node.Member(name); known {
			b = belief{o.State, o.Incarnation, o.Tags["tag"], o.From, o.Since}
		}
		m.checkChange(name, m.view.beliefs[i], b, cause)
		m.view.beliefs[i] = b
	}
}

var types = map[swim.MessageType]string{
	swim.MsgPing: "Ping", swim.MsgPingReq: "PingReq", swim.MsgAck: "Ack", swim.MsgNack: "Nack", swim.MsgGossip: "Gossip",
	swim.MsgPushPull: "PushPull", swim.MsgPushPullReply: "PushPullReply", swim.MsgBuckets: "Buckets",
	swim.MsgAnswer: "Answer",
}

func (m *member) sendAll(out swim.Output) {
	for _, p := range out.Packets {
		m.send(p, false)
	}
	for _, p := range out.Streams {
		m.send(p, true)
	}
}

func (m *member) send(p swim.Packet, stream bool) {
	if m.cut {
		return
	}
	message := explore.Message{From: m.name, To: nameAt(p.Addr), Type: types[p.Message.Type], Body: &body{p, stream}}
	m.outgoing = append(m.outgoing, message)
}

func (m *member) sent() (sent []explore.Message) {
	sent, m.outgoing = m.outgoing, nil
	return sent
}

func (m *member) View() any {
	v := m.view
	return &v
}
