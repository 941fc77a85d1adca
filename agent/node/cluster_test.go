package node

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/internal/prng"
	"concord/raft/rafttest"
	"concord/spec"
	"concord/store"
	"concord/store/memstore"
	"concord/store/raftlog"
	"concord/swim"
	"concord/transport"
)

// cluster is some nodes with a perfect network and perfect disks. The simulator tests failures; these tests are about
// normal work.
type cluster struct {
	t      *testing.T
	now    time.Duration
	ahead  time.Duration // of the wall clocks
	hosts  []*host
	events []func() // happen at once, one after the other
	// testify answers the questions for foreign agents; nil: there is no answer.
	testify func([]swim.Member) *Testimony
	// intercept takes a message off the network if it returns true. It may deliver it later; nil: all arrive at once.
	intercept func(from, to *host, e transport.Envelope) bool
}

// states are the stores of a machine: the current one, one that a snapshot is written to, and one that was set aside.
type states struct {
	current, fresh, spare *memstore.Disk
	bad                   *badRows // of the current one, from the next start on
	full                  bool     // no snapshot fits
	refused               int      // chunks
}

func (s *states) Open() (store.Store, error) {
	st := memstore.Open(s.current)
	if s.bad != nil {
		return badStore{badReader{st, s.bad}, innerStore{st}}, nil
	}
	return st, nil
}
func (s *states) Fresh() (store.Store, error) {
	s.fresh = memstore.NewDisk()
	return memstore.Open(s.fresh), nil
}
func (s *states) Adopt(fresh store.Store) error {
	s.current = s.fresh
	return fresh.Flush()
}

// host is the world of one node.
type host struct {
	*Node
	c        *cluster
	logs     vfs.FS
	state    *states
	judge    *rafttest.Judge
	judged   vfs.FS // the logs at the last start
	log      *raftlog.Log
	machine  *machine.Machine
	lives    int
	down     bool
	dark     bool // while it is down, its machine does not refuse connections either
	paused   bool // it does not run, and its events wait
	backlog  []func()
	bare     bool // it has no certificate, so only gossip reaches it
	stuck    bool // its disk is: what is written waits
	waiting  []PersistTask
	proofs   []ProofTask       // the test answers them
	certify  func(CertifyTask) // nil: each task succeeds at once
	stopped  error             // why the node wants to end
	files    map[string]string
	lines    []string
	fired    []string // the names of the user events that arrived
	members  int      // how often the members of gossip have changed
	token    uint64
	answers  map[uint64]*wire.Response
	commands [][]byte      // that were applied
	slept    time.Duration // what its monotonic clock has missed
	behind   time.Duration // what its wall clock has missed
}

// NextDeadline is on the cluster's clock.
func (h *host) NextDeadline() time.Duration {
	return min(h.Node.NextDeadline(), Never-h.slept) + h.slept
}

// newCluster starts servers, which form a cluster, and clients.
func newCluster(t *testing.T, servers, clients int) *cluster {
	return newClusterOf(t, servers, clients, func(*Config) {})
}

func newClusterOf(t *testing.T, servers, clients int, configure func(*Config)) *cluster {
	c := &cluster{t: t, now: time.Hour}
	for range servers {
		c.start(true, func(cfg *Config) {
			cfg.Expect = servers
			configure(cfg)
		})
	}
	for range clients {
		c.start(false, configure)
	}
	c.until("all are in the catalog", func() bool { return c.boss() != nil && len(c.passing()) == servers+clients })
	return c
}

// start adds a node, which joins the others of its datacenter.
func (c *cluster) start(server bool, configure func(*Config)) *host {
	i := len(c.hosts)
	h := &host{c: c, logs: vfs.NewMem(), state: &states{current: memstore.NewDisk()}}
	h.files, h.answers = map[string]string{}, map[uint64]*wire.Response{}
	ip := netip.AddrFrom4([4]byte{10, 1, 0, byte(i + 1)})
	cfg := Config{ID: fmt.Sprintf("%08d-0000-4000-8000-000000000001", i), Name: fmt.Sprint("n", i), Server: server,
		Build: "1.0.0", Address: ip.String(), RPCAddr: transport.Addr("node:" + ip.String())}
	if server {
		cfg.RPCAddr = transport.Addr(ip.String() + ":8300")
	}
	cfg.LAN.Swim, cfg.WAN.Swim = swim.LAN(), swim.WAN()
	cfg.LAN.Swim.Addr = netip.AddrPortFrom(ip, 8301)
	configure(&cfg)
	c.hosts = append(c.hosts, h)
	h.boot(cfg)
	return h
}

// boot starts the node from its disks.
func (h *host) boot(cfg Config) {
	c := h.c
	h.down, h.waiting = false, nil
	var found Disk
	var err error
	if cfg.Server {
		h.log, err = raftlog.OpenSized(h.logs, "log", raftlog.Sizes{Segment: 64 << 10, Ahead: 4 << 10})
		require.NoError(c.t, err)
		h.machine, err = machine.Open(h.state)
		require.NoError(c.t, err)
		found, err = Recover(h.log, h.machine)
		require.NoError(c.t, err)
		cfg.Raft.Observe = h.judgeOfDisk().Observe
	}
	// Hosts that restart together need different seeds, or their election timeouts stay equal. So do the lives of one
	// host, or they number their reads alike.
	younger := len(c.hosts) - 1 - slices.Index(c.hosts, h)
	h.Node, err = New(cfg, h, prng.New(uint64(len(c.hosts)+1000*younger+1_000_000*h.lives)), found)
	h.lives++
	require.NoError(c.t, err)
	if cfg.Closed {
		h.local.Resume(c.now) // as a process does when it has read its definitions
	}
	for _, o := range c.hosts {
		if o.cfg.Datacenter == h.cfg.Datacenter {
			h.Join([]netip.AddrPort{o.cfg.LAN.Swim.Addr}, func(swim.JoinResult) {})
		}
	}
	h.Drain()
}

// judgeOfDisk returns the judge of Raft's steps for the next start, which knows what was durable before.
func (h *host) judgeOfDisk() *rafttest.Judge {
	if h.judge == nil {
		h.judge = rafttest.NewJudge("")
		h.judge.Violated = func(v *spec.Violation) { h.c.t.Error(v) }
	} else if h.judged != h.logs {
		h.judge.ReplaceDisk()
	}
	h.judged = h.logs
	return h.judge
}

// event runs the next event, and tells whether there was one.
func (c *cluster) event() bool {
	if len(c.events) == 0 {
		return false
	}
	next := c.events[0]
	c.events = c.events[1:]
	next()
	return true
}

// step runs all events, and then lets time pass until the next timer.
func (c *cluster) step() {
	for c.event() {
	}
	next := Never
	for _, h := range c.hosts {
		if !h.down && !h.paused {
			next = min(next, h.NextDeadline())
		}
	}
	c.now = max(c.now, next)
	for _, h := range c.hosts {
		if !h.down && !h.paused && h.NextDeadline() <= c.now {
			h.OnTick()
			h.Drain()
		}
	}
}

// until lets time pass until a condition holds, for at most five minutes.
func (c *cluster) until(what string, so func() bool) {
	c.t.Helper()
	for end := c.now + 5*time.Minute; !so(); c.step() {
		if c.now > end {
			c.t.Fatalf("not so after five minutes: %s\n%s", what, strings.Join(c.hosts[0].lines, "\n"))
		}
	}
}

// pass lets some time pass.
func (c *cluster) pass(d time.Duration) {
	for end := c.now + d; c.now < end; {
		c.step()
	}
}

// boss is the leader of the first datacenter, nil if there is none.
func (c *cluster) boss() *host {
	for _, h := range c.hosts {
		if h.cfg.Datacenter == c.hosts[0].cfg.Datacenter && !h.down && !h.paused && h.server != nil && h.server.leads() {
			return h
		}
	}
	return nil
}

// serfHealth is the state of each node in the catalog.
func (c *cluster) serfHealth() map[string]string {
	states := map[string]string{}
	a, _, err := c.boss().machine.Read(&catalog.StateChecksQuery{State: catalog.HealthAny})
	require.NoError(c.t, err)
	for _, check := range a.Value.([]*catalog.HealthCheck) {
		states[check.Node] = check.Status
	}
	return states
}

func (c *cluster) passing() (names []string) {
	for name, status := range c.serfHealth() {
		if status == catalog.HealthPassing {
			names = append(names, name)
		}
	}
	return names
}

// idOf is the ID of a node in the catalog.
func (c *cluster) idOf(name string) string {
	a, _, err := c.boss().machine.Read(&catalog.NodesQuery{})
	require.NoError(c.t, err)
	for _, n := range a.Value.([]*catalog.Node) {
		if n.Node == name {
			return n.ID
		}
	}
	return ""
}

// ask makes a request at a host and waits for the answer.
func (h *host) ask(req *wire.Request) *wire.Response {
	h.c.t.Helper()
	h.token++
	token := h.token
	h.OnRequest(token, req)
	h.Drain()
	h.c.until("there is an answer", func() bool { return h.answers[token] != nil })
	return h.answers[token]
}

// put writes the name of the key and the time.
func (h *host) put(key string) *wire.Response {
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte(fmt.Sprint(key, h.c.now))}
	return h.ask(&wire.Request{Command: wire.AppendCommand(nil, write)})
}

// crash ends the node at once. Durable writes stay.
func (h *host) crash() { h.down = true }

// resume ends a pause.
func (h *host) resume() {
	for _, f := range h.backlog {
		h.later(f)
	}
	h.paused, h.backlog = false, nil
}

// restart starts a node that has crashed.
func (h *host) restart() { h.boot(h.cfg) }

// leaves takes the node out of the cluster and ends it.
func (h *host) leaves() {
	h.c.t.Helper()
	left := false
	h.Leave(func() { left = true })
	h.Drain()
	h.c.until("it has left", func() bool { return left })
	h.crash()
}

// later gives the node something as an event of its own.
func (h *host) later(f func()) {
	h.c.events = append(h.c.events, func() {
		if h.paused {
			h.backlog = append(h.backlog, f)
		} else if !h.down {
			f()
			h.Drain()
			require.False(h.c.t, h.server != nil && h.server.raft.HasReady(), "Drain left something undone")
		}
	})
}

func (h *host) endpoint(class transport.Class) transport.Addr {
	switch class {
	case transport.Raft, transport.RPC:
		return h.cfg.RPCAddr
	case transport.WANGossip, transport.WANGossipStream:
		return transport.Addr(h.cfg.WAN.Swim.Addr.String())
	}
	return transport.Addr(h.cfg.LAN.Swim.Addr.String())
}

func (h *host) Send(e transport.Envelope) {
	require.LessOrEqual(h.c.t, len(e.Payload), transport.MaxStream, "real connections drop it")
	failure := transport.Refused
	for _, to := range h.c.hosts {
		if to.endpoint(e.Class) != e.To || to.bare && (e.Class == transport.Raft || e.Class == transport.RPC) {
			continue
		}
		if !to.down {
			e.From = h.endpoint(e.Class)
			if h.c.intercept == nil || !h.c.intercept(h, to, e) {
				to.later(func() { to.OnMessage(e) })
			}
			return
		}
		if to.dark {
			failure = transport.Unreachable
		}
	}
	if !e.Class.Datagram() {
		h.later(func() {
			h.OnPeerEvent(transport.Event{Type: failure, Class: e.Class, Peer: e.To, Unsent: [][]byte{e.Payload}})
		})
	}
}

func (h *host) Persist(t PersistTask) {
	h.waiting = append(h.waiting, t)
	h.write()
}

func (h *host) write() {
	if h.stuck || len(h.waiting) == 0 {
		return
	}
	tasks := h.waiting
	h.waiting = nil
	require.NoError(h.c.t, h.log.Write(tasks...))
	life := h.lives
	h.later(func() {
		if h.lives == life {
			h.OnDone(Persisted(tasks[len(tasks)-1].Seq))
		}
	})
}

func (h *host) Apply(t ApplyTask) {
	var d *ApplyDone
	if t.Flush {
		d = Flush(h.machine, t)()
	} else {
		d = ApplyTo(h.machine, t)
		for _, e := range t.Entries {
			h.commands = append(h.commands, e.Data)
		}
	}
	if t.Chunk == nil || !h.state.full {
		require.NoError(h.c.t, d.Err)
	}
	h.later(func() { h.OnDone(d) })
}

func (h *host) Read(t ReadTask) {
	ReadFrom(h.machine, &t)
	switch {
	case t.Internal != 0:
		h.later(func() { h.OnDone(&t) })
	case t.To.Token != 0:
		h.Reply(t.To.Token, t.Response)
	default:
		h.Send(ResponseEnvelope(t.To, t.Response))
	}
}

func (h *host) Fetch(t FetchTask) {
	d := FetchFrom(h.log, h.machine, t)
	h.later(func() { h.OnDone(d) })
}

func (h *host) Tell(told []Told) {
	for _, t := range told {
		if t.To.Token != 0 {
			h.Reply(t.To.Token, t.Response)
		} else {
			h.Send(ResponseEnvelope(t.To, t.Response))
		}
	}
}

func (h *host) Stop(why error) {
	h.stopped = why
	h.later(h.crash)
}

func (h *host) Log(_ Level, component, message string, _ ...any) {
	h.lines = append(h.lines, component+": "+message)
}

func (h *host) said(line string) bool {
	for _, l := range h.lines {
		if strings.Contains(l, line) {
			return true
		}
	}
	return false
}

func (h *host) Clocks() (now, wall time.Duration) {
	return h.c.now - h.slept, h.c.now + h.c.ahead - h.behind
}

func (h *host) Reply(token uint64, resp *wire.Response) { h.answers[token] = resp }
func (h *host) Save(name string, data []byte)           { h.files[name] = string(data) }
func (h *host) SaveKeyring(t KeyringTask)               { h.later(func() { h.OnDone(&KeyringDone{Task: t}) }) }
func (h *host) Trust(transport.Credentials)             {}
func (h *host) Foreign(t ForeignTask) {
	if t.Ask != nil && h.c.testify != nil {
		h.later(func() { h.OnDone(h.c.testify(t.Ask)) })
	}
}

func (h *host) Certify(t CertifyTask) {
	if h.certify != nil {
		h.certify(t)
		return
	}
	h.later(func() { h.OnDone(&CertifyDone{t.Number, &wire.Response{Reply: &wire.Reply{Certificate: "cert"}}}) })
}
func (h *host) Prove(t ProofTask)       { h.proofs = append(h.proofs, t) }
func (h *host) View(ReadView)           {}
func (h *host) Event(e userevent.Event) { h.fired = append(h.fired, e.Name) }
func (h *host) Agent(t AgentTask) {
	if t.MembersChanged {
		h.members++
	}
}
