package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// agent keeps the catalog's records of one node in line with the ledger, by anti-entropy: it sends each change at once,
// and compares everything now and then, and after each failure.
type agent struct {
	*play
	link
	number  int
	first   int           // of its instances
	changed chan struct{} // holds a token when one of its checks has changed

	loaded  bool  // its first records are in the catalog
	hasNode bool  // in the catalog
	synced  []int // the version of each instance in the catalog, or absent
}

const (
	absent = -1
	// txnOps is the most that all releases of Consul take in a transaction.
	txnOps = 64
)

func (p *play) newAgent(number int) *agent {
	a := &agent{play: p, number: number, first: p.firstOf(number), changed: make(chan struct{}, 1)}
	a.synced = make([]int, p.firstOf(number+1)-a.first)
	a.route = route{addressOf(number), p.servers[number%len(p.servers)]}
	return a
}

// wake makes the agent look for changes.
func (a *agent) wake() {
	select {
	case a.changed <- struct{}{}:
	default:
	}
}

// run calls inSync each time that the catalog has all that the agent has. It returns after a failure.
func (a *agent) run(ctx context.Context, inSync func()) error {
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
func (a *agent) load(s *stream) error {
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
func (a *agent) compare(s *stream) error {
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
func (a *agent) push(s *stream) error {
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
func (a *agent) sendCoordinate(s *stream) {
	vector := make([]float64, 8)
	for i := range vector {
		vector[i] = rand.Float64() / 1000
	}
	_, err := s.call("Coordinate.Update", map[string]any{"Datacenter": datacenter, "Node": nodeName(a.number),
		"Coord": map[string]any{"Vec": vector, "Error": 0.2, "Height": 1e-5}})
	a.failures.note(err)
}
