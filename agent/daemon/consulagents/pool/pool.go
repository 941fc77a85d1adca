// Package pool makes a server a member of the Serf pool of Consul's client agents. It tells the node what it hears
// there, and carries out the node's tasks. What follows for the catalog is the node's to decide.
package pool

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/admission"
	"concord/agent/daemon/consulagents/redirect"
	"concord/agent/node"
	"concord/internal/loglimit"
	"concord/internal/sys/sleep"
	"concord/raft"
	"concord/swim"
	"concord/transport/certs"
	"concord/transport/network"
)

// Server is the agent that is a member.
type Server interface {
	Logger() hclog.Logger
	Certs() *certs.Store
	// Wanted is the key consul_agents; nil: it is not set.
	Wanted() *bool
	// Budgets are the part of the agent's limits that is for Consul's agents.
	Budgets() *admission.ConsulAgents
	// Call runs f on the node's loop.
	Call(ctx context.Context, f func(*node.Node)) error
	// StateAge is for how long the server's state may have been missing a commit.
	StateAge() time.Duration
	// HearsLeader tells whether the server leads, or has contact with a leader.
	HearsLeader(ctx context.Context) bool
	// Dialer opens connections to other agents.
	Dialer() network.Dialer
	// SendDatagram sends from the port of LAN gossip.
	SendDatagram(p []byte, to netip.AddrPort) error
	// Marked are the nodes that the catalog of this server has as those of Consul's agents. Their ports are 0.
	Marked(ctx context.Context) ([]swim.Member, error)
	// RetryJoin looks up the addresses of retry_join.
	RetryJoin(ctx context.Context) []netip.AddrPort
	// Remembered is the last text given to Remember, also before a restart.
	Remembered() string
	Remember(text string) error
}

// Pool is a server's part in the pool.
type Pool struct {
	server Server
	cfg    node.Config
	log    *loglimit.Log
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// joining admits one join at a time. So does a mutex in Serf, but waiting for that would stop a test's virtual time.
	joining chan struct{}

	member  atomic.Pointer[member] // nil: this server stays out
	own     atomic.Pointer[self]
	view    atomic.Pointer[view]
	tasks   chan node.ForeignTask
	changed signal // Serf has news of members
	search  signal // there is a reason to look for the pool at once
	resync  atomic.Bool
	events  seenEvents

	redirects    *redirect.Table
	cutOff       atomic.Bool // this server's state is old, and it hears no leader
	foundFresher atomic.Bool // a server has responded since the last round of seekFresher began

	entering sync.Mutex  // held while this server enters or leaves
	left     bool        // for good
	settled  atomic.Bool // it has met agents, and no live server of others
	refused  time.Time   // when seek last said why this server stays out
	saved    string      // what listen has given to Remember

	resumed   bool        // it was settled before this server's last start
	rehearsal atomic.Bool // it never goes back to false

	mu        sync.Mutex
	hints     map[netip.AddrPort]bool // addresses for the next search
	strangers map[netip.AddrPort]peer // servers of others that Serf was told of, until the next search
	refusal   error                   // of the last search
}

// signal wakes one goroutine.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// view is the pool at one moment.
type view struct {
	agents  []swim.Member // Consul's, in any state
	servers []swim.Member // Concord's that live, this one too, by name
	ips     map[netip.Addr][]swim.Member
	stale   chan struct{} // closed when there is a newer one
}

func (v *view) hasAgents() bool { return slices.ContainsFunc(v.agents, isLive) }

// stateOf is the state that another member's peer has in this pool; 0: it is no member here.
func (v *view) stateOf(o peer) swim.State {
	for _, members := range [][]swim.Member{v.servers, v.agents} {
		if m, found := named(members, o.name); found && m.ID == o.tags[tagID] {
			return m.State
		}
	}
	return 0
}

func isLive(m swim.Member) bool { return m.State.IsLive() }
func isGone(m swim.Member) bool { return !m.State.IsLive() }

const (
	// maxTasks bounds the tasks of the node that wait.
	maxTasks = 1024
	// gather is how long news of members waits for more.
	gather = 50 * time.Millisecond
	// refresh is the time between two looks without news. Serf has none for a member that begins to leave.
	refresh = 5 * time.Second
	// joinTime is how long a caller may take to show up in the pool: it may have joined at another server just now.
	joinTime = 3 * time.Second
)

// Open makes the server a member, and begins to look for the others.
func Open(ctx context.Context, s Server, redirects *redirect.Table) (*Pool, error) {
	p := &Pool{server: s, log: loglimit.New(s.Logger()), tasks: make(chan node.ForeignTask, maxTasks),
		changed: make(signal, 1), search: make(signal, 1), hints: map[netip.AddrPort]bool{},
		strangers: map[netip.AddrPort]peer{}, joining: make(chan struct{}, 1)}
	p.ctx, p.cancel = context.WithCancel(ctx)
	p.view.Store(&view{stale: make(chan struct{})})
	p.redirects = redirects
	p.saved = s.Remembered()
	p.resumed = p.saved != savedRehearsal && strings.TrimSpace(p.saved) != ""
	p.rehearsal.Store(p.saved == savedRehearsal && s.Wanted() == nil)
	err := s.Call(p.ctx, func(n *node.Node) {
		p.cfg = n.Config()
		p.followRehearsal(n.Members())
		p.own.Store(p.selfOf(n))
		role, _ := n.Role()
		p.resync.Store(role == raft.Leader)
	})
	if err == nil {
		err = p.enter()
	}
	if err != nil {
		p.cancel()
		return nil, err
	}
	p.wg.Go(p.listen)
	p.wg.Go(p.work)
	p.wg.Go(p.seek)
	p.wg.Go(p.seekFresher)
	return p, nil
}

// Close ends the membership without a word, as a crash would.
func (p *Pool) Close() {
	p.cancel()
	p.withdraw(false, true)
	p.wg.Wait()
	p.server.Call(context.WithoutCancel(p.ctx), func(n *node.Node) { // it fails only if the node has ended
		n.LoseForeign()
		n.SetRehearsal(false)
	})
}

// Leave tells the agents to use other servers.
func (p *Pool) Leave() { p.withdraw(true, true) }

// enter makes this server a member, unless it is one, has left, or is part of a rehearsal.
func (p *Pool) enter() error {
	p.entering.Lock()
	defer p.entering.Unlock()
	if p.left || p.Rehearsal() || p.member.Load() != nil {
		return nil
	}
	m, err := p.newMember()
	if err == nil {
		p.member.Store(m)
		p.changed.raise()
	}
	return err
}

func (p *Pool) withdraw(tell, forGood bool) {
	p.entering.Lock()
	defer p.entering.Unlock()
	p.left = p.left || forGood
	if m := p.member.Load(); m != nil {
		if tell && m.NumNodes() > 1 {
			m.Leave() // it logs what fails, and the others then find out by themselves
		}
		p.member.Store(nil)
		m.close()
		p.changed.raise()
	}
}

// Packet takes a datagram, and does not keep its bytes.
func (p *Pool) Packet(datagram []byte, from netip.AddrPort) {
	if m := p.member.Load(); m != nil {
		m.port.packet(datagram, from)
	}
}

// Stream serves a connection to the port of gossip.
func (p *Pool) Stream(c net.Conn) {
	m := p.member.Load()
	if m == nil {
		return
	}
	screen := p.screen
	if m.ring != nil && !p.cfg.LAN.AcceptPlaintext {
		screen = func(c net.Conn) (net.Conn, error) { return c, nil }
	}
	memory := admission.NewConnMemory(p.server.Budgets().GossipMemory, c)
	if err := cmp.Or(m.port.stream(memory.Metered(c, admission.AllBytes), screen), memory.Close()); err != nil {
		p.log.Warn("agent.consul_agents: refused a gossip connection", "from", c.RemoteAddr().String(), "error", err)
	}
}

// Mixed names a live server of another cluster in the pool; nil: the last search has found none.
func (p *Pool) Mixed() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusal
}

// Refusal tells why this server stays out of the pool; nil: it does not.
func (p *Pool) Refusal() error {
	switch {
	case p.Rehearsal():
		return errRehearsal
	case p.member.Load() != nil:
		return nil
	}
	return p.Mixed()
}

// HasAgents tells whether one of Consul's agents lives.
func (p *Pool) HasAgents() bool { return p.view.Load().hasAgents() }

// Knows tells whether one of Consul's agents has an address. If none has, it waits a moment for one.
func (p *Pool) Knows(ip netip.Addr) bool {
	for end := time.After(joinTime); ; {
		v := p.view.Load()
		if len(v.ips[ip]) > 0 {
			return true
		}
		select {
		case <-v.stale:
		case <-end:
			return false
		case <-p.ctx.Done():
			return false
		}
	}
}

// AgentsAt lists the live agents with an address.
func (p *Pool) AgentsAt(ip netip.Addr) []swim.Member {
	return slices.DeleteFunc(slices.Clone(p.view.Load().ips[ip]), func(m swim.Member) bool { return !isLive(m) })
}

// ForceLeave turns a failed agent into one that has left. It returns false if the pool has no agent of that name.
func (p *Pool) ForceLeave(name string, prune bool) (bool, error) {
	m := p.member.Load()
	if m == nil || !slices.ContainsFunc(p.view.Load().agents, func(a swim.Member) bool { return a.Name == name }) {
		return false, nil
	}
	if prune {
		return true, m.RemoveFailedNodePrune(name)
	}
	return true, m.RemoveFailedNode(name)
}

// Take takes a task of the node, and does not wait.
func (p *Pool) Take(t node.ForeignTask) {
	select {
	case p.tasks <- t:
	default:
		p.log.Warn("agent.consul_agents: dropped an event or query: the queue is full")
	}
}

// work carries out the tasks of the node.
func (p *Pool) work() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case t := <-p.tasks:
			switch {
			case t.Look:
				p.search.raise()
			case t.Resync:
				p.resync.Store(true)
				p.changed.raise()
			case t.Event != nil:
				p.relay(t.Event)
			default: // the node asks again only after an answer, or a long time
				p.wg.Go(func() {
					answer := p.testify(t.Ask)
					p.server.Call(p.ctx, func(n *node.Node) { n.OnDone(answer) }) // it fails only at the end
				})
			}
		}
	}
}

// listen keeps the node and the pool up to date about each other.
func (p *Pool) listen() {
	var told []swim.Member
	heard := false
	warn := sync.OnceFunc(func() {
		p.server.Logger().Warn("agent.consul_agents: refused to serve Consul agents", "error", errRehearsal)
	})
	for tick := time.Tick(refresh); ; {
		select {
		case <-p.ctx.Done():
			return
		case <-tick:
		case <-p.changed:
			sleep.For(p.ctx, gather)
		}
		m := p.member.Load()
		v, old := m.look(), p.own.Load()
		close(p.view.Swap(v).stale)
		rehearsal := p.Rehearsal()
		if rehearsal {
			p.save(savedRehearsal)
			warn()
		}
		if p.server.Call(p.ctx, func(n *node.Node) {
			if m == nil {
				n.LoseForeign()
			} else if !heard || !slices.EqualFunc(told, v.agents, sameMember) {
				n.HearForeign(v.agents)
			}
			n.SetRehearsal(rehearsal)
			p.own.Store(p.selfOf(n))
		}) != nil {
			return
		}
		if told, heard = v.agents, m != nil; m == nil {
			continue
		}
		if own := p.own.Load(); own.cluster() != old.cluster() {
			m.SetTags(own.tags) // after an error they spread with the next push/pull
		}
		if v.hasAgents() {
			p.heardAgents(m, v)
		}
	}
}

// heardAgents does what has to wait for agents.
func (p *Pool) heardAgents(m *member, v *view) {
	if p.settled.Load() {
		p.remember(v)
	} else {
		p.search.raise()
	}
	if p.resync.Swap(false) {
		p.fire(m, newLeaderEvent, []byte(p.cfg.Name))
	}
}

func sameMember(a, b swim.Member) bool {
	return a.Name == b.Name && a.State == b.State && a.Addr == b.Addr && maps.Equal(a.Tags, b.Tags)
}
