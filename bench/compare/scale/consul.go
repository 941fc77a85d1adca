package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"concord/bench/cluster"
)

// consulFleet imitates client agents of Consul, which the servers of both products serve.
type consulFleet struct {
	*play
	agents   []*consulAgent
	watching int // so many of the first agents have the watchers
	bytes    atomic.Uint64
}

func newConsulFleet(p *play, servers []*cluster.Process, watching int) *consulFleet {
	f := &consulFleet{play: p, watching: watching}
	for i, h := range p.hosts {
		a := &consulAgent{host: h}
		a.route = route{addressOf(i), servers[i%len(servers)].RPC, &f.bytes}
		f.agents = append(f.agents, a)
	}
	return f
}

func (f *consulFleet) received() uint64 { return f.bytes.Load() }

func (f *consulFleet) startAgents(ctx context.Context) (left func() int) {
	return f.start(ctx, f.Agents, func(i int, ready func()) error { return f.agents[i].run(ctx, ready) })
}

func (f *consulFleet) startWatchers(ctx context.Context) (left func() int, err error) {
	watchers := make([]*watcher, f.Watchers)
	for i := range watchers {
		watchers[i] = f.newWatcher(i)
	}
	if f.Blocking {
		return f.start(ctx, f.Watchers, func(i int, ready func()) error {
			return watchers[i].block(ctx, &f.agents[i%f.watching].link, ready)
		}), nil
	}
	conns := make([]*grpc.ClientConn, f.watching)
	for i := range conns {
		if conns[i], err = f.agents[i].subscriptions(f.Estate); err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conns[i].Close() })
	}
	return f.start(ctx, f.Watchers, func(i int, ready func()) error {
		return watchers[i].subscribe(ctx, conns[i%f.watching], ready)
	}), nil
}

// consulAgent keeps the catalog's records of one node in line with the ledger, by anti-entropy: it sends each change at
// once, and compares everything now and then, and after each failure.
type consulAgent struct {
	*host
	link

	loaded  bool // its first records are in the catalog
	hasNode bool // in the catalog
}

const (
	absent = -1
	// txnOps is the most that all releases of Consul take in a transaction.
	txnOps = 64
)

// run calls inSync each time that the catalog has all that the agent has. It returns after a failure.
func (a *consulAgent) run(ctx context.Context, inSync func()) error {
	s, err := a.open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	// The first times are random, as in a cluster that has run for long.
	fullSync, coordinate := time.After(rand.N(a.fullSyncInterval())), time.After(rand.N(a.coordinateInterval()))
	begin := a.compare
	if !a.loaded {
		begin = a.load
	}
	for err = begin(s); err == nil; {
		if err = a.push(s); err != nil {
			break
		}
		inSync()
		select {
		case <-a.changed:
		case <-fullSync:
			fullSync, err = time.After(a.fullSyncInterval()), a.compare(s)
		case <-coordinate:
			coordinate = time.After(a.coordinateInterval())
			a.sendCoordinate(s)
		case <-s.ended:
			return errClosed
		}
	}
	return err
}

// load registers the node and its instances in transactions, before any check has changed. A real agent registers them
// one by one, which takes longer.
func (a *consulAgent) load(s *stream) error {
	type record = map[string]any
	n := nodeRecord(a.number)
	ops := []record{{"Node": record{"Verb": "set", "Node": record{"ID": n.ID, "Node": n.Node, "Address": n.Address,
		"Datacenter": datacenter, "TaggedAddresses": n.TaggedAddresses, "Meta": n.NodeMeta}}}}
	for i := range a.synced {
		r := a.instanceRecord(a.first+i, 0)
		ops = append(ops, record{"Service": record{"Verb": "set", "Node": n.Node, "Service": r.Service}},
			record{"Check": record{"Verb": "set", "Check": r.Check}})
	}
	for some := range slices.Chunk(ops, txnOps) {
		var reply struct{ Errors []struct{ What string } }
		if _, err := s.call("Txn.Apply", record{"Datacenter": datacenter, "Ops": some}, &reply); err != nil {
			return err
		}
		if len(reply.Errors) > 0 {
			return fmt.Errorf("Txn.Apply: %s", reply.Errors[0].What)
		}
	}
	a.loaded, a.hasNode = true, true
	return nil
}

// compare reads what the catalog has of the node.
func (a *consulAgent) compare(s *stream) error {
	q := query{Datacenter: datacenter, Node: nodeName(a.number), AllowStale: true}
	var list struct {
		NodeServices struct{ Node *struct{} }
	}
	if _, err := s.call("Catalog.NodeServiceList", q, &list); err != nil {
		return err
	}
	checks, err := s.call("Health.NodeChecks", q)
	if err != nil {
		return err
	}
	a.hasNode = list.NodeServices.Node != nil
	for i := range a.synced {
		a.synced[i] = absent
	}
	for instance, version := range outputs(checks) {
		a.synced[instance-a.first] = version
		a.ledger.stored(instance, version)
	}
	return nil
}

// push registers what the catalog lacks.
func (a *consulAgent) push(s *stream) error {
	if !a.hasNode {
		if _, err := s.call("Catalog.Register", nodeRecord(a.number)); err != nil {
			return err
		}
		a.hasNode = true
	}
	for i, synced := range a.synced {
		instance := a.first + i
		if version := a.ledger.version(instance); version != synced {
			if _, err := s.call("Catalog.Register", a.instanceRecord(instance, version)); err != nil {
				return err
			}
			a.synced[i] = version
			a.ledger.stored(instance, version)
		}
	}
	return nil
}

// sendCoordinate does not repeat a call that fails, as real agents do not.
func (a *consulAgent) sendCoordinate(s *stream) {
	_, err := s.call("Coordinate.Update", map[string]any{"Datacenter": datacenter, "Node": nodeName(a.number),
		"Coord": map[string]any{"Vec": randomVector(), "Error": 0.2, "Height": 1e-5}})
	a.failures.note(err)
}
