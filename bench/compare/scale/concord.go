package scale

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"concord/agent/node"
	"concord/agent/node/blocking"
	"concord/agent/node/local"
	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
	"concord/internal/sys/turnstile"
	"concord/internal/version"
	"concord/swim"
	"concord/swim/coordinate"
	"concord/transport"
	"concord/transport/network"
	"concord/transport/tcp"
)

// concordFleet is client agents of Concord. Each has the node, the event loop and the transport of a real one.
type concordFleet struct {
	*play
	agents  []*concordAgent
	crowded bool
}

type concordAgent struct {
	*host
	runner  *runner.Runner
	socket  *tcp.Transport
	seed    netip.AddrPort // which it joins
	servers int            // how many it finds there
}

// ownAddress dials from the address of an agent. On a busy machine, network.Bound would fall back to that of the servers.
type ownAddress struct {
	network.Network
	from netip.Addr
}

func (n ownAddress) Dial(ctx context.Context, protocol, address string, o network.Options) (net.Conn, error) {
	o.From = n.from
	return n.Network.Dial(ctx, protocol, address, o)
}

// newConcordFleet starts agents that have not joined yet. They end with ctx.
func newConcordFleet(ctx context.Context, p *play, all pool, crowded bool) (*concordFleet, error) {
	f := &concordFleet{play: p, crowded: crowded}
	log := hclog.New(&hclog.LoggerOptions{Level: hclog.Error, Output: &p.failures, DisableTime: true})
	for i, h := range p.hosts {
		gossip, server := all, all.servers[i%len(all.servers)]
		a := &concordAgent{host: h, seed: server.Addr}
		if err := a.open(log); err != nil {
			return nil, err
		}
		var socket runner.Socket = a.socket
		if crowded {
			socket, gossip.servers = oneLane{a.socket}, []*swim.Update{server}
		}
		a.servers = len(gossip.servers)
		a.runner.Attach(socket, transport.RPC)
		a.runner.Attach(&gossip, transport.Gossip, transport.GossipStream)
		a.runner.Start()
		p.running.Add(1)
		context.AfterFunc(ctx, func() {
			defer p.running.Done()
			p.failures.note(errors.Join(a.socket.Close(), a.runner.Stop()))
		})
		f.agents = append(f.agents, a)
	}
	return f, nil
}

// startAgents first lets one agent register the instances of all, which is several times faster. The others then find
// their records in the catalog.
func (f *concordFleet) startAgents(ctx context.Context) (left func() int) {
	var registered atomic.Int64
	loaded := make(chan struct{})
	f.running.Go(func() {
		defer close(loaded)
		f.failures.note(f.agents[0].join(ctx))
		var loading errgroup.Group
		loading.SetLimit(4 * starting)
		for _, a := range f.agents {
			loading.Go(func() error { defer registered.Add(1); return a.registerThrough(ctx, f.agents[0].runner) })
		}
		f.failures.note(loading.Wait())
	})
	unready := f.start(ctx, f.Agents, func(i int, ready func()) error {
		<-loaded
		return f.agents[i].run(ctx, ready)
	})
	return func() int { return divideUp(f.Agents-int(registered.Load())+unready(), 2) }
}

func (f *concordFleet) startWatchers(ctx context.Context) (left func() int, _ error) {
	// Real agents have their own processors. If thousands were runnable here, each write would miss its deadline before it
	// has left. So watchers ask again only as fast as this process can, and their wait counts as delay.
	turns := turnstile.New(1)
	return f.start(ctx, f.Watchers, func(i int, ready func()) error {
		return f.agents[i%f.Agents].watch(ctx, f.newWatcher(i), turns, ready)
	}), nil
}

func (f *concordFleet) received() (bytes uint64) {
	const frameHeader = 4
	for _, a := range f.agents {
		s := a.socket.Stats()
		bytes += s.ReceivedBytes + frameHeader*s.Received
	}
	return bytes
}

// noRun is a time that no run lasts.
const noRun = 1000 * time.Hour

func (a *concordAgent) open(log hclog.Logger) (err error) {
	n := nodeRecord(a.number)
	cfg := node.Config{ID: n.ID, Name: n.Node, Datacenter: datacenter, Address: n.Address, Meta: n.NodeMeta,
		RPCAddr: transport.Addr("node:" + n.ID), Build: version.Version, RequestTimeout: node.DefaultRPCTimeout}
	cfg.LAN.Swim = swim.Config{Addr: gossipAddressOf(a.number), Without: swim.Guards, GossipNodes: swim.None,
		ProbeInterval: noRun, GossipInterval: noRun, PushPullInterval: noRun, ReconnectInterval: noRun,
		EventBuffer: 1, QueryBuffer: 1}
	// After two changes only the output differs, and the watchers must see that too.
	cfg.Agent.CheckUpdateInterval = -1
	a.runner, err = runner.New(cfg, runner.Options{Host: a, Log: log, Seed: uint64(a.number), Restore: a.define})
	if err != nil {
		return err
	}
	a.socket, err = tcp.New(tcp.Config{Advertise: cfg.RPCAddr, Network: ownAddress{network.Or(nil), addressOf(a.number)}})
	return err
}

// Carry runs no checks and saves no definitions, because the ledger has the results.
func (*concordAgent) Carry(node.AgentTask) {}

// define gives the agent its instances. It holds them back until it is this agent's turn to start.
func (a *concordAgent) define(now time.Duration, s *local.State) (err error) {
	s.Pause()
	for i := range a.synced {
		r := a.instanceRecord(a.first+i, 0)
		check := local.CheckDefinition{HTTP: "http://" + r.Address + "/health", Interval: 10 * time.Second}
		err = errors.Join(err, s.AddService(now, local.ServiceDefinition{ID: r.Service.ID, Name: r.Service.Service,
			Tags: r.Service.Tags, Meta: r.Service.Meta, Port: r.Service.Port, Checks: []local.CheckDefinition{check}}),
			s.UpdateCheck(now, r.Check.CheckID, r.Check.Status, r.Check.Output))
	}
	return err
}

func (a *concordAgent) registerThrough(ctx context.Context, other *runner.Runner) error {
	var commands [][]byte
	err := a.withState(ctx, func(_ time.Duration, s *local.State) {
		n := nodeRecord(a.number)
		for _, c := range s.Checks() {
			instance, _ := s.Service(c.Check.ServiceID)
			commands = append(commands, wire.AppendCommand(nil, &catalog.Register{ID: n.ID, Node: n.Node, Address: n.Address,
				Datacenter: datacenter, TaggedAddresses: n.TaggedAddresses, NodeMeta: n.NodeMeta, Service: &instance.Service,
				Check: &c.Check}))
		}
	})
	for _, command := range commands {
		err = errors.Join(err, node.ResponseError(other.Do(ctx, &wire.Request{Command: command})))
	}
	return err
}

func (a *concordAgent) withState(ctx context.Context, f func(time.Duration, *local.State)) error {
	return a.runner.Call(ctx, func(n *node.Node) { n.WithAgent(f) })
}

// run joins, calls ready when the catalog has all instances, and then reports the results of the checks.
func (a *concordAgent) run(ctx context.Context, ready func()) error {
	err := a.join(ctx)
	if err != nil {
		return err
	}
	ready()
	// In a cluster that has run for long, full syncs are spread evenly. A new agent would have none for a minute.
	var fullSync <-chan time.Time
	if wait := rand.N(a.fullSyncInterval()); wait < time.Minute {
		fullSync = time.After(wait)
	}
	for position := time.After(rand.N(a.coordinateInterval())); err == nil; {
		select {
		case <-a.changed:
			err = a.withState(ctx, a.report)
		case <-fullSync:
			err = a.withState(ctx, func(now time.Duration, s *local.State) { s.ServerUp(now) })
		case <-position:
			position = time.After(a.coordinateInterval())
			a.running.Go(func() { a.sendCoordinate(ctx) })
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

func (a *concordAgent) join(ctx context.Context) error {
	err := a.runner.Call(ctx, func(n *node.Node) {
		n.Join([]netip.AddrPort{a.seed}, func(r swim.JoinResult) { a.failures.note(r.Err) })
	})
	for alone := true; alone && err == nil; {
		sleep.For(ctx, pollInterval)
		err = a.runner.Call(ctx, func(n *node.Node) {
			if alone = len(n.KnownServers()) < a.servers; !alone {
				n.WithAgent(func(now time.Duration, s *local.State) {
					s.SetClusterSize(a.Agents) // which its pauses grow with, and which gossip would tell
					s.Resume(now)
				})
			}
		})
	}
	return errors.Join(err, a.awaitSync(ctx))
}

// awaitSync returns when the catalog has had each check of the agent.
func (a *concordAgent) awaitSync(ctx context.Context) error {
	for next, end := a.first, a.first+len(a.synced); ; {
		err := a.withState(ctx, func(_ time.Duration, s *local.State) {
			for next < end && inSync(s, next) {
				next++
			}
		})
		if err != nil || next == end {
			return err
		}
		if !sleep.For(ctx, 5*pollInterval) {
			return ctx.Err()
		}
	}
}

func inSync(s *local.State, instance int) bool {
	c, _ := s.Check(checkID(instance))
	return c.InSync
}

// report gives the agent the new results of its checks.
func (a *concordAgent) report(now time.Duration, s *local.State) {
	for i, reported := range a.synced {
		instance := a.first + i
		version := a.ledger.version(instance)
		if version == reported {
			continue
		}
		a.synced[i] = version
		s.Note("")
		a.failures.note(s.UpdateCheck(now, checkID(instance), statusOf(version), output(instance, version)))
		s.Await(func() {
			if inSync(s, instance) {
				a.ledger.stored(instance, version)
			}
		})
	}
}

// sendCoordinate stands in for the node, whose coordinate does not move without gossip.
func (a *concordAgent) sendCoordinate(ctx context.Context) {
	c := &catalog.Coordinate{Node: nodeName(a.number), Coord: coordinate.New()}
	copy(c.Coord.Vec[:], randomVector())
	a.failures.note(node.ResponseError(a.runner.Do(ctx, &wire.Request{Procedure: &wire.CoordinateUpdate{Coordinate: c}})))
}

// watch follows a service with stale blocking queries until ctx ends.
func (a *concordAgent) watch(ctx context.Context, w *watcher, turns turnstile.Turnstile, complete func()) error {
	q := blocking.Query{Do: a.runner.Do, Retry: a.retryStagger(), Read: wire.Read{Consistency: wire.Stale,
		Wait: 5 * time.Minute, Query: &catalog.HealthServiceQuery{Service: serviceName(w.service)}}}
	var last []*catalog.CheckServiceNode
	for resp := range q.Responses(ctx) {
		if resp.Code != wire.OK {
			a.failures.note(resp.AsError())
			continue
		}
		list, _ := resp.Answer.Value.([]*catalog.CheckServiceNode)
		for i, instance := range list {
			if i < len(last) && instance == last[i] {
				continue
			}
			for _, c := range instance.Checks {
				w.read([]byte(c.Output), complete)
			}
		}
		last = list
		turns.Pass()
	}
	return ctx.Err()
}
