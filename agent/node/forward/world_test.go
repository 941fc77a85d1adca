package forward

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clock"
	"concord/agent/node/route"
	"concord/agent/wire"
	"concord/catalog/level"
	"concord/internal/prng"
	"concord/transport"
)

// world has five forwarders and nothing else: no Raft, gossip or catalog. The client agent "agent" knows the followers
// "A" and "B", and prefers A. Their leader is "leader", and "remote" leads the datacenter dc2. Messages take no time.
//
// A script drives it with these commands, and gets a line for each message and each response to a client:
//
//	put X [large] [key] [dc2]   a client writes at X; with key, all such writes have the same ID
//	event X, renew X            the same for a write without an ID, and for the renewal of a session
//	get X [TIMEOUT]             the same for a read
//	waited D                    the clients of later requests have waited so long before
//	cancel X N                  the client of request N leaves
//	commit X, stepdown X        X applies the writes that it is serving, or gives them up with its leadership
//	bounce X, reroute X         X returns them without having begun
//	delegate X                  X lets dc2 apply them
//	elect X                     all servers learn that X leads; "nobody" is allowed
//	wake X                      X routes its held calls again
//	cutoff X, old X             X no longer hears its leader; X refuses writes
//	mute X                      X confirms no write in an inquiry
//	forget X Y                  X does not know the clock of Y
//	cut X Y, stall X Y, mend X Y   messages from X to Y are lost, are delayed, or arrive again
//	break X Y, fail X Y         X loses its connection to Y, with what is stalled in it; Y fails in gossip
//	pass D, skip D              time passes; with skip, all timers fire only at its end
type world struct {
	t        *testing.T
	now      time.Duration
	nodes    []*node
	links    map[[2]string]string // "cut" or "stall"
	inFlight []message
	receipts map[wire.WriteID]bool
	writes   []wire.WriteID // in the order in which they were first seen
	requests uint64
	waited   time.Duration
	lines    []string
	steps    []transition
}

type message struct {
	from, to *node
	req      *wire.Request
	resp     *wire.Response
}

// node is the Agent and the Server of one Forwarder.
type node struct {
	w       *world
	name    string
	f       *Forwarder
	view    View
	old     bool
	mute    bool
	serving []*Call
}

const start = time.Hour

func newWorld(t *testing.T) *world {
	w := &world{t: t, now: start, links: map[[2]string]string{}, receipts: map[wire.WriteID]bool{}}
	for _, name := range []string{"agent", "A", "B", "leader", "remote"} {
		w.add(name)
	}
	for _, n := range w.nodes {
		for _, other := range w.nodes {
			n.f.host.Clock.Learn(transport.Addr(other.name), other.f.elapsed(), w.now)
		}
	}
	w.elect("leader")
	w.node("remote").view = View{Leads: true, CaughtUp: true}
	return w
}

func servers(datacenter string, names ...string) (all []route.Server) {
	for _, name := range names {
		all = append(all, route.Server{Name: name, Addr: transport.Addr(name), Datacenter: datacenter, Live: true,
			Level: level.Newest})
	}
	return all
}

func (w *world) add(name string) {
	n, rng := &node{w: w, name: name}, prng.New(uint64(len(w.nodes)))
	own := clock.New(rng)
	host := Host{Agent: n, Server: n, Clock: &own, Local: route.NewLocal(rng, w.now), Remote: route.NewRemote(rng),
		Prober: route.NewProber()}
	cfg := Config{Name: name, Datacenter: "dc1", Addr: transport.Addr(name), Timeout: time.Minute,
		HoldTimeout: 7 * time.Second, Heartbeat: 100 * time.Millisecond}
	switch name {
	case "agent":
		host.Server = nil
		host.Local.Update(w.now, servers("", "A", "B"))
		host.Local.Prefer("A")
	case "remote":
		cfg.Datacenter = "dc2"
	default:
		host.Local.Update(w.now, servers("", "A", "B", "leader"))
		host.Remote.Update("dc1", servers("dc2", "remote"))
	}
	n.f = New(cfg, host, rng)
	n.f.Advance(w.now, w.now)
	w.nodes = append(w.nodes, n)
}

func (w *world) node(name string) *node {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.name == name })
	require.NotEqual(w.t, -1, i, "there is no agent %q", name)
	return w.nodes[i]
}

func (w *world) elect(name string) {
	for _, n := range w.nodes[1:4] {
		n.view = View{Leads: n.name == name, CaughtUp: n.name == name, Leader: transport.Addr(name)}
		if name == "nobody" {
			n.view.Leader = ""
		}
	}
}

// run carries out a command, and returns the lines that it has caused.
func (w *world) run(command string) []string {
	w.lines, w.steps = nil, nil
	switch words := strings.Fields(command); words[0] {
	case "pass":
		d, err := time.ParseDuration(words[1])
		require.NoError(w.t, err)
		w.pass(d)
	case "skip":
		d, err := time.ParseDuration(words[1])
		require.NoError(w.t, err)
		w.tick(w.now + d)
	case "waited":
		d, err := time.ParseDuration(words[1])
		require.NoError(w.t, err)
		w.waited = d
	case "elect":
		w.elect(words[1])
	case "cut", "stall", "mend":
		w.links[[2]string{words[1], words[2]}] = words[0]
	default:
		w.node(words[1]).run(words[0], words[2:])
	}
	w.deliver()
	return w.lines
}

func (n *node) run(verb string, args []string) {
	switch verb {
	case "put":
		n.request(put(args))
	case "event":
		n.request(&wire.Request{Procedure: &wire.FireEvent{}})
	case "get":
		limit, _ := time.ParseDuration(strings.Join(args, ""))
		n.request(&wire.Request{Read: &wire.Read{}, Timeout: limit})
	case "stale":
		n.request(&wire.Request{Read: &wire.Read{Consistency: wire.Stale}})
	case "renew":
		n.request(&wire.Request{Procedure: &wire.RenewSession{}})
	case "cancel":
		n.f.Cancel(uint64(args[0][0] - '0'))
	case "commit", "stepdown", "bounce", "reroute", "delegate":
		n.finish(verb)
	case "wake":
		n.f.Wake()
	case "cutoff":
		n.view.CutOff = true
		n.f.OnCutOff(n.view.Leader)
	case "old":
		n.old = true
	case "mute":
		n.mute = true
	case "forget":
		n.f.host.Clock.Forget(transport.Addr(args[0]))
	case "break":
		n.lose(args[0])
	case "fail":
		n.f.OnServerFailed(transport.Addr(args[0]))
	default:
		n.w.t.Fatalf("there is no command %q", verb)
	}
}

func put(options []string) *wire.Request {
	req := &wire.Request{Command: []byte("write")}
	if slices.Contains(options, "large") {
		req.Command = make([]byte, Bulk+1)
	}
	if slices.Contains(options, "key") {
		req.Write = wire.Write{ID: wire.WriteID{1}, Key: &wire.Key{}}
	}
	if slices.Contains(options, "dc2") {
		req.Datacenter = "dc2"
	}
	return req
}

func (n *node) request(req *wire.Request) {
	n.w.requests++
	n.start(&Call{Req: req, Origin: Origin{Token: n.w.requests, Waited: n.w.waited}})
}

func (n *node) start(c *Call) {
	n.f.Accept(c)
	n.f.Route(c)
}

// finish ends the work on the calls that a server has.
func (n *node) finish(how string) {
	calls := n.serving
	if n.serving = nil; how == "stepdown" {
		n.view = View{}
		n.f.OnStepDown()
	}
	for _, c := range calls {
		switch how {
		case "commit":
			n.w.receipts[c.Write.ID] = true
			n.w.say("%s: applies %s", n.name, n.w.nameOf(c.Req, c.Write))
			n.f.Respond(c, &wire.Response{Final: true})
		case "stepdown":
			n.f.Respond(c, LeadershipLost())
		case "bounce":
			n.f.Retry(c)
		case "reroute":
			n.f.Route(c)
		case "delegate":
			n.start(n.f.Delegate(c, "dc2", func(resp *wire.Response) { n.f.Respond(c, resp) }))
		}
	}
}

func (n *node) lose(peer string) {
	unsent := map[uint64]bool{}
	n.w.inFlight = slices.DeleteFunc(n.w.inFlight, func(m message) bool {
		if m.from == n && m.to.name == peer && m.req != nil {
			unsent[m.req.ID] = true
		}
		return m.from == n && m.to.name == peer || m.to == n && m.from.name == peer
	})
	n.f.OnUnreachable(transport.Addr(peer))
	n.f.OnPeerLost(transport.Addr(peer), unsent)
}

func (w *world) pass(d time.Duration) {
	for end := w.now + d; w.now < end; {
		next := end
		for _, n := range w.nodes {
			next = min(next, n.f.NextDeadline())
		}
		w.tick(max(w.now, next))
	}
}

func (w *world) tick(now time.Duration) {
	w.now = now
	for _, n := range w.nodes {
		n.f.Advance(now, now)
	}
	for _, n := range w.nodes {
		n.f.Tick()
		w.deliver()
	}
}

func (w *world) link(m message) string { return w.links[[2]string{m.from.name, m.to.name}] }

func (w *world) deliver() {
	for {
		i := slices.IndexFunc(w.inFlight, func(m message) bool { return w.link(m) != "stall" })
		if i < 0 {
			return
		}
		m := w.inFlight[i]
		w.inFlight = slices.Delete(w.inFlight, i, i+1)
		switch from := transport.Addr(m.from.name); {
		case w.link(m) == "cut":
		case m.resp != nil:
			m.to.f.OnResponse(from, m.resp)
		case m.to.old && m.req.Write.HasID():
			m.to.Reply(Origin{Peer: from, ID: m.req.ID}, &wire.Response{Code: wire.Refused, Err: wire.NothingAsked})
		default:
			m.to.start(&Call{Req: m.req, Origin: Origin{Peer: from, ID: m.req.ID}})
		}
	}
}

func (w *world) say(format string, args ...any) {
	w.lines = append(w.lines, fmt.Sprintf("%5.2f  ", (w.now-start).Seconds())+fmt.Sprintf(format, args...))
}

func (w *world) post(m message, what string) {
	w.inFlight = append(w.inFlight, m)
	w.say("%s -> %s: %s%s", m.from.name, m.to.name, what, map[string]string{"cut": " (lost)", "stall": " (stalled)"}[w.link(m)])
}

func (w *world) nameOf(req *wire.Request, write wire.Write) string {
	switch {
	case req.Read != nil:
		return "read"
	case isRenewal(req):
		return "renewal"
	case isInquiry(req):
		return "inquiry"
	case !req.Once():
		return "probe"
	case !write.HasID():
		return "write without ID"
	}
	if !slices.Contains(w.writes, write.ID) {
		w.writes = append(w.writes, write.ID)
	}
	return fmt.Sprint("write #", slices.Index(w.writes, write.ID)+1)
}

func isInquiry(req *wire.Request) bool {
	p, is := req.Procedure.(*wire.WhoAreYou)
	return is && len(p.Writes) > 0
}

func (n *node) Send(to transport.Addr, req wire.Request, _ bool) {
	what := n.w.nameOf(&req, req.Write)
	if req.Write.Age > 0 {
		what += ", retry"
	}
	if req.Write.HasID() && req.Command == nil {
		what += ", only the ID"
	}
	n.w.post(message{from: n, to: n.w.node(string(to)), req: &req}, what)
}

var codeNames = map[wire.Code]string{wire.OK: "OK", wire.NoLeader: "NoLeader", wire.NotLeader: "NotLeader",
	wire.Unknown: "Unknown", wire.Refused: "Refused", wire.Failed: "Failed", wire.NoPath: "NoPath",
	wire.Overloaded: "Overloaded", wire.Late: "Late", wire.Missing: "Missing"}

func (n *node) Reply(to Origin, resp *wire.Response) {
	what := cmp.Or(codeNames[resp.Code], fmt.Sprint(resp.Code))
	if to.Token != 0 {
		n.w.say("%s -> client %d: %s", n.name, to.Token, strings.TrimSuffix(what+": "+resp.Err, ": "))
		return
	}
	if resp.Reply != nil && resp.Reply.Condition == nil {
		what = fmt.Sprint(len(resp.Reply.Writes), " under way")
	}
	sent := *resp
	sent.ID, sent.From = to.ID, ""
	n.w.post(message{from: n, to: n.w.node(string(to.Peer)), resp: &sent}, what)
}

func (n *node) OtherCluster(*wire.Request) *wire.Response { return nil }

func (n *node) Received(*wire.Request, *wire.Response) {}
func (n *node) Fresh() time.Duration                   { return n.w.now }
func (n *node) Position() wire.Position                { return wire.Position{Datacenter: n.f.Datacenter, Index: 1} }
func (n *node) OnStandIn()                             {}
func (n *node) LeaderLevel() uint8                     { return level.Newest }
func (n *node) View() View                             { return n.view }
func (n *node) IsServer(a transport.Addr) bool         { return n.f.host.Local.Has(a) }
func (n *node) Distance(string) time.Duration          { return 0 }
func (n *node) Resync(string, transport.Addr)          {}
func (n *node) Screen(*Call) bool                      { return false }
func (n *node) CanServe(req *wire.Request) bool        { return n.view.Leads || n.Scope(req) == ReceiverOnly }

func (n *node) TooOld(_ *wire.Request, server transport.Addr) *wire.Response {
	return &wire.Response{Code: wire.Refused, Err: string(server) + " is too old"}
}

func (n *node) Scope(req *wire.Request) Scope {
	if _, probe := req.Procedure.(*wire.WhoAreYou); probe {
		return ReceiverOnly
	}
	return Anywhere
}

func (n *node) Peers() []transport.Addr {
	return slices.DeleteFunc([]transport.Addr{"A", "B", "leader"}, func(a transport.Addr) bool { return a == n.f.Addr })
}

// Serve responds to reads and probes at once. All other calls wait for a command.
func (n *node) Serve(c *Call) {
	if c.Req.Once() || isRenewal(c.Req) {
		n.w.say("%s: begins with %s", n.name, n.w.nameOf(c.Req, c.Write))
		n.serving = append(n.serving, c)
		return
	}
	resp := &wire.Response{KnownLeader: n.view.Leader != "" && !n.view.CutOff}
	switch p, probe := c.Req.Procedure.(*wire.WhoAreYou); {
	case !probe || n.old:
	case len(p.Writes) == 0:
		resp.Reply = &wire.Reply{Condition: &wire.Condition{}}
	case n.mute:
		resp.Reply = &wire.Reply{}
	default:
		resp.Reply = &wire.Reply{Writes: n.f.UnderWay(p.Writes)}
	}
	n.f.Respond(c, resp)
}

func (n *node) Replay(c *Call) bool {
	switch {
	case n.w.receipts[c.Write.ID]:
		n.w.say("%s: finds the receipt of %s", n.name, n.w.nameOf(c.Req, c.Write))
		n.f.Respond(c, &wire.Response{Final: true})
	case c.Req.Command == nil:
		n.f.Respond(c, &wire.Response{Code: wire.Missing})
	default:
		return false
	}
	return true
}

// requireEmpty checks that no forwarder keeps anything once all calls have had their time.
func (w *world) requireEmpty() {
	w.t.Helper()
	for _, n := range w.nodes {
		n.finish("stepdown")
	}
	w.pass(3 * time.Minute)
	for _, n := range w.nodes {
		f := n.f
		require.Equal(w.t, never, f.NextDeadline(), n.name)
		require.Zero(w.t, len(f.tokens)+f.held.order.Len()+len(f.sent)+len(f.writes)+len(f.earlier)+len(f.running)+len(f.liveness.probing)+
			len(f.parking.writes)+len(f.canceling.from)+f.bytes, "%s keeps %+v", n.name, f)
	}
}
