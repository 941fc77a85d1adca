// Package node composes one machine of a cluster out of the pure cores: gossip and, on a server, Raft and the catalog.
// It is single-threaded and does no I/O. A driver calls the On methods one at a time, and carries out the calls of the
// node's Env. agent/node/runner does so with real sockets and disks, sim with virtual ones.
//
// Inputs only queue; Drain turns them into effects. A driver with several inputs at hand gives the node all of them
// before it drains. That batches proposals, packets and log writes. DESIGN.md has more.
package node

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"concord/agent/node/clock"
	"concord/agent/node/duty"
	"concord/agent/node/forward"
	"concord/agent/node/lists"
	"concord/agent/node/local"
	"concord/agent/node/machine"
	"concord/agent/node/route"
	"concord/agent/wire"
	"concord/catalog/userevent"
	"concord/internal/invariant"
	"concord/internal/loglimit"
	"concord/internal/prng"
	"concord/internal/tick"
	"concord/raft"
	"concord/store/raftlog/wal"
	"concord/transport"
)

// Disk is what a server has on its disks at start.
type Disk struct {
	Raft    raft.InitialState
	Applied machine.Applied
	// Receipts are those of its state. The node only looks into them.
	Receipts *machine.Receipts
	// Mark, LostLastBatch and LogDamage are those of its log.
	Mark          wal.Mark
	LostLastBatch bool
	LogDamage     func() error
	// StateAhead tells that the log ended before the state.
	StateAhead bool
	// Promise is the bootstrap promise that it gave before, if any.
	Promise string
	// InitialTokens are the fingerprints of the initial management tokens that its state has had.
	InitialTokens []string
	// StateDamage is Machine.Damage.
	StateDamage func() error
}

// Node is a server or a client agent.
type Node struct {
	cfg        Config
	env        Env
	rng        *prng.Rand
	now        time.Duration
	wall       time.Duration // the wall clock, read with now
	clock      clock.Clock
	jumps      jumps
	due        time.Duration // when the next timer fires
	lan        *pool
	wan        *pool   // nil: not a server, or it has none
	pools      []*pool // those that there are
	roster     roster
	origins    origins
	identity   *affiliation
	federation datacenters
	flood      flood
	local      *local.State
	routes     routes
	epochs     epochs
	calls      *forward.Forwarder
	lists      *lists.Copies // only a client agent has any
	coordinate coordinateSender
	server     *server // nil: a client agent
	leave      leaving
	seen       userevent.Seen   // user events
	lines      loglimit.Limiter // of the log
	foreign    bool             // the input under way is another machine's
	keys       Keys

	toldMembers uint64 // how many changes of members clients were told of
	toldBlocker string // the Blocker that was logged last
}

// New returns a node that has done nothing yet. Only a server uses disk.
func New(cfg Config, env Env, rng *prng.Rand, disk Disk) (*Node, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, env: env, rng: rng, roster: newRoster(), lists: lists.New(lists.MaxBytes)}
	n.now, n.wall = env.Clocks()
	n.clock = clock.New(rng.Fork("clock"))
	cfg.LAN.Swim.Refuse, cfg.WAN.Swim.Refuse = n.refuseFromLAN, n.refuseFromWAN
	cfg.LAN.Swim.ShareResults, cfg.WAN.Swim.ShareResults = true, true
	cfg.WAN.Swim.IDScope = datacenterOfWANName
	cfg.LAN.Swim.CutOff, cfg.WAN.Swim.CutOff = n.SeeksServers, n.SeeksDatacenters
	cfg.LAN.Swim.Keeper, cfg.LAN.Swim.Witnesses = hasToKnow, n.witnesses
	if cfg.Server && cfg.LAN.Swim.ProveEarly == nil { // a study may have set it
		cfg.LAN.Swim.ProveEarly = n.provesEarly
	}
	var err error
	if n.identity, err = newAffiliation(n, &disk); err != nil {
		return nil, err
	}
	n.federation.n = n
	// From its first word on, so that no other cluster takes it for a new agent.
	cfg.LAN.Swim.Tags = n.identity.tags(cfg.LAN.Swim.Tags, true)
	cfg.WAN.Swim.Tags = n.identity.tags(cfg.WAN.Swim.Tags, false)
	cfg.LAN.Admit, cfg.WAN.Admit = n.admitLAN, n.admitWAN
	if n.lan, err = newLAN(cfg.LAN, env, n.log, rng, n.now); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	n.lan.SetID(n.identity.Pool.Pool())
	n.lan.AskFirst(n.identity.Pool == "")
	n.pools = []*pool{n.lan}
	if cfg.hasWAN() {
		if n.wan, err = newWAN(cfg.WAN, env, n.log, rng, n.now); err != nil {
			return nil, fmt.Errorf("WAN gossip: %w", err)
		}
		n.wan.SetID(n.Cluster().Pool())
		n.pools = append(n.pools, n.wan)
	}
	n.roster.cfg, n.roster.lan, n.roster.log, n.roster.isServer = &n.cfg, n.lan, n.log, n.isServer
	n.keys = Keys{lan: n.lan, wan: n.wan}
	n.flood = flood{cfg: &n.cfg, lan: n.lan, wan: n.wan, rng: rng, asked: map[netip.AddrPort]bool{}, at: never}
	n.origins = origins{cfg: &n.cfg, lan: n.lan, wan: n.wan, roster: &n.roster}
	n.epochs.cfg = &n.cfg
	if err := cfg.Agent.WithDefaults().Validate(); err != nil {
		return nil, err
	}
	n.local = local.New(cfg.Agent.WithDefaults(), rng.Fork("agent"), n.now)
	n.routes = routes{local: route.NewLocal(rng.Fork("router"), n.now), remote: route.NewRemote(rng.Fork("datacenters")),
		prober: route.NewProber(), probed: n.lan, cfg: &n.cfg, now: func() time.Duration { return n.now }, log: n.log,
		reports: n.roster.reports}
	n.calls = newCalls(n, rng.Fork("calls"))
	n.routes.calls = n.calls
	if cfg.Server {
		if n.server, err = newServer(n, disk); err != nil {
			return nil, err
		}
		n.routes.probed, n.routes.primaryFound = n.wan, n.server.led.OnPrimaryFound
	}
	n.identity.checkReplaces()
	n.keys.publish(env)
	n.gossipChanged(n.lan)
	n.coordinate = coordinateSender{cfg: cfg.Coordinates, lan: n.lan, rng: rng}
	n.coordinate.schedule(n.now)
	return n, nil
}

// Config returns the node's configuration, with defaults filled in.
func (n *Node) Config() Config { return n.cfg }

// NextDeadline is when OnTick is due at the latest.
func (n *Node) NextDeadline() time.Duration {
	next := min(n.lan.nextDeadline(), n.wan.nextDeadline(), n.flood.at, n.local.NextDeadline(),
		n.calls.NextDeadline(), n.leave.deadline(), n.coordinate.at, n.identity.NextDeadline(),
		n.routes.prober.NextDeadline(), n.lists.NextDeadline())
	if n.server != nil {
		next = min(next, n.server.nextDeadline())
	}
	n.due = max(n.now, next)
	return next
}

// OnTick fires the timers that are due.
func (n *Node) OnTick() {
	n.begin()
	for _, p := range n.pools {
		if p.NextDeadline() <= n.now {
			p.Tick(n.now)
		}
	}
	if n.local.NextDeadline() <= n.now {
		n.local.Tick(n.now)
	}
	n.calls.Tick()
	n.lists.Tick(n.now)
	n.routes.tick()
	n.leaveTick()
	n.flood.tick(n.now, n.leave.phase != staying)
	n.identity.Tick(n.now)
	n.coordinateTick()
	if n.server != nil {
		n.server.tick()
	}
}

// OnMessage takes an envelope from another node.
func (n *Node) OnMessage(e transport.Envelope) {
	n.begin()
	n.foreign = true
	switch e.Class {
	case transport.Gossip, transport.GossipStream, transport.WANGossip, transport.WANGossipStream:
		if p := n.poolOf(e.Class); p != nil {
			p.receive(n.now, &e)
		}
	case transport.RPC:
		n.onRPC(e)
	case transport.Raft:
		if n.server != nil {
			n.server.onRaft(e)
		}
	}
}

// OnPeerEvent takes an event of a transport about a peer.
func (n *Node) OnPeerEvent(ev transport.Event) {
	n.begin()
	n.foreign = true
	switch ev.Class {
	case transport.GossipStream, transport.WANGossipStream:
		n.gossipUnreachable(n.poolOf(ev.Class), &ev)
	case transport.RPC, transport.Raft:
		n.onPeerLost(ev)
	}
}

// OnDone takes the result of a task that the Env got.
func (n *Node) OnDone(d Done) {
	n.begin()
	d.tell(n)
}

// OnRequest takes a request of a caller on this machine. Env.Reply answers it with the token, which must not be 0.
func (n *Node) OnRequest(token uint64, req *wire.Request) { n.OnRequestAfter(0, token, req) }

// OnRequestAfter is OnRequest for a client that has waited already. That time counts towards its timeouts.
func (n *Node) OnRequestAfter(waited time.Duration, token uint64, req *wire.Request) {
	invariant.Check(token != 0, "a request without a token")
	n.begin()
	if n.server == nil {
		req = n.lists.Ask(n.now, token, req)
	}
	n.start(&call{Origin: Origin{Token: token, Waited: waited}, Req: req})
}

// WithAgent changes the local agent: its services and checks.
func (n *Node) WithAgent(f func(now time.Duration, a *local.State)) {
	n.begin()
	f(n.now, n.local)
}

// stoodStill is how late a timer has to be for the machine to count as paused.
const stoodStill = 250 * time.Millisecond

// begin starts every input.
func (n *Node) begin() {
	now, wall := n.env.Clocks()
	invariant.Check(now >= n.now, "the clock went back from %v to %v", n.now, now)
	n.now, n.wall, n.foreign = now, wall, false
	n.calls.Advance(now, wall)
	if n.due != 0 && now-n.due > stoodStill {
		n.calls.OnResume()
	}
	n.watchClock()
}

// Drain carries out the effects of the inputs since the last call. It ends because each round only goes on while there
// is something to hand to the Env.
func (n *Node) Drain() {
	n.foreign = false
	if n.server != nil {
		defer n.server.publishView()
	}
	for again := true; again; {
		again = n.drainGossip()
		again = n.drainAgent() || again
		if n.server != nil {
			again = n.server.drain() || again
		}
	}
	n.tellMembers()
}

// logger is Node.log, for the parts of a node that do not see the whole.
type logger func(level Level, component, message string, args ...any)

// maxDeletionLines is more than a datacenter has tokens, because each of these lines is the only trace of one.
const maxDeletionLines = 1 << 24

// log writes a line about a component. Strangers can cause most lines, so each kind has a limit, which is lower for
// lines that a message causes directly. The kind is the text before a colon.
func (n *Node) log(level Level, component, message string, args ...any) {
	most := loglimit.Many
	if n.foreign {
		most = loglimit.Few
	}
	if message == duty.DeletingToken {
		most = maxDeletionLines
	}
	kind, _, _ := strings.Cut(message, ":")
	if leftOut, ok := n.lines.Allow(n.now, component+" "+kind, most); ok {
		n.env.Log(level, component, message, loglimit.Args(args, leftOut)...)
	}
}

// Never is the deadline of something that will not happen.
const Never = tick.Never

const never = Never
