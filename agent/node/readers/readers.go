// Package readers shares a server's read workers among its clients. It only decides which read runs when, so the runner
// and the simulator both use it. agent/node/DESIGN.md explains it under "Overload".
package readers

import (
	"cmp"
	"reflect"
	"time"

	"concord/agent/budget/fair"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
)

// Each pool has workers and a queue of its own, so a read never waits for those of another pool.
const (
	own            = iota // node.OwnReads
	forWrites             // node.AgentReads
	lookups               // of other agents
	lists                 // of other agents; one of them can keep a worker for seconds
	watchedLookups        // of blocking queries, which cannot be refused
	watchedLists          // of blocking queries, and of the server itself
	// Pools is their number.
	Pools
)

const (
	// DefaultWorkers is how many reads of each pool run at once.
	DefaultWorkers = 4
	// MaxQueued bounds the reads of other agents that wait in a pool. The node bounds its own.
	MaxQueued = 2048
	// maxCosts bounds the estimates that a pool keeps.
	maxCosts = 4096
	// firstCost is the estimate for a kind of read that a client has not made yet.
	firstCost = time.Millisecond
)

// Scheduler has the reads that wait for a worker. It is not safe for concurrent use.
type Scheduler struct{ pools [Pools]pool }

type pool struct {
	idle  int // workers
	queue fair.Queue[*node.ReadTask]
	costs map[costKey]time.Duration
}

// costKey names reads that are likely to take equally long.
type costKey struct{ agent, address, kind string }

// New returns a Scheduler with some workers in each pool.
func New(workers int) *Scheduler {
	s := &Scheduler{}
	for i := range s.pools {
		s.pools[i] = pool{idle: workers, costs: map[costKey]time.Duration{}}
	}
	return s
}

func poolOf(t *node.ReadTask) int {
	switch heavy := catalog.EffortOf(t.Query) == catalog.Heavy; {
	case t.Queue == node.OwnReads:
		return own
	case t.Queue == node.AgentReads:
		return forWrites
	case t.Internal != 0 && heavy:
		return watchedLists
	case t.Internal != 0:
		return watchedLookups
	case heavy:
		return lists
	}
	return lookups
}

// kindOf tells apart the reads of one caller, which may be all programs of a host. The later pages of lists have a share
// of their own: behind all new lists, they would come after the server has closed theirs.
func kindOf(q catalog.Query) string {
	if _, from := catalog.PageOf(q); from != "" {
		return "later page"
	}
	return reflect.TypeOf(q).String()
}

func keyOf(t *node.ReadTask) costKey { return costKey{t.For.Agent, t.For.Address, kindOf(t.Query)} }

// Add takes a read, and tells whether a worker is to start it now. Otherwise Done returns it later. A full queue refuses
// the newest read of a caller that has most. The driver sends the Response of that read.
func (s *Scheduler) Add(t *node.ReadTask) (start bool, refused *node.ReadTask) {
	p := &s.pools[poolOf(t)]
	if p.idle > 0 {
		p.idle--
		return true, nil
	}
	key := keyOf(t)
	cost := cmp.Or(p.costs[key], firstCost)
	p.queue.Push(fair.Caller{key.agent, key.address, t.For.Token, key.kind}, t, 1+int(cost/time.Microsecond))
	if t.Internal == 0 && p.queue.Len() > MaxQueued {
		refused = p.queue.Shed()
		refused.Response = &wire.Response{Code: wire.Busy, Err: "too many reads are queued, try again"}
	}
	return false, refused
}

// Done notes for how long a read has kept its worker, and returns the next one for that worker; nil: there is none.
func (s *Scheduler) Done(t *node.ReadTask, took time.Duration) *node.ReadTask {
	p := &s.pools[poolOf(t)]
	if p.queue.Len() == 0 {
		p.idle++
		return nil
	}
	p.learn(keyOf(t), took)
	return p.queue.Pop()
}

// learn moves an estimate towards a measurement. It at most doubles, because the worker may have waited for a processor.
func (p *pool) learn(key costKey, took time.Duration) {
	if len(p.costs) >= maxCosts {
		clear(p.costs)
	}
	old := cmp.Or(p.costs[key], firstCost)
	p.costs[key] = max(time.Microsecond, min(2*old, (old+took)/2))
}
