package node

import (
	"cmp"
	"sync/atomic"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// epochs are those of the datacenters whose answers pass through this node. Indexes start low again in a cluster that
// was rebuilt, so a blocking read with an index of the former one would miss changes until its timeout. The node ends
// such reads early, for all its callers alike: caches, proxies, watches and HTTP clients.
type epochs struct {
	cfg  *Config
	seen map[string]*seenEpoch // by datacenter
	own  atomic.Pointer[catalog.Epoch]
}

type seenEpoch struct {
	catalog.Epoch
	// The greatest indexes seen of this cluster and of those before it. One between them is probably from before.
	high, formerHigh uint64
}

// formerWait is how long a read blocks whose index seems to be from a former cluster. A client that ignores a lower
// index asks again, and must not spin.
const formerWait = time.Second

// Epoch is the last epoch that a client agent saw of its datacenter. Any goroutine may call it.
func (n *Node) Epoch() catalog.Epoch {
	if e := n.epochs.own.Load(); e != nil {
		return *e
	}
	return catalog.Epoch{}
}

// note takes each response of another node, and reports whether the state of this datacenter was replaced. A server
// does not outlive its own cluster, so it only notes others.
func (es *epochs) note(req *wire.Request, resp *wire.Response) (ownReplaced bool) {
	dc := cmp.Or(req.Datacenter, es.cfg.Datacenter)
	a, home := resp.Answer, dc == es.cfg.Datacenter
	if a == nil || !a.Epoch.Known() || home && es.cfg.Server {
		return false
	}
	s := es.seen[dc]
	if s == nil {
		if es.seen == nil {
			es.seen = map[string]*seenEpoch{}
		}
		s = &seenEpoch{}
		es.seen[dc] = s
	}
	if replaced := a.Epoch.Replaces(s.Epoch); replaced || !s.Known() {
		if s.Cluster != a.Epoch.Cluster {
			s.high, s.formerHigh = 0, max(s.high, s.formerHigh)
		}
		e := a.Epoch
		if s.Epoch = e; home {
			es.own.Store(&e)
		}
		ownReplaced = replaced && home
	}
	s.high = max(s.high, a.Index, resp.Applied)
	return ownReplaced
}

// withCluster returns a blocking read with the cluster that its index is of, as far as this node knows.
func (es *epochs) withCluster(req *wire.Request) *wire.Request {
	if req.Read == nil || req.Read.MinIndex == 0 || req.Read.Cluster != 0 {
		return req
	}
	s := es.seen[cmp.Or(req.Datacenter, es.cfg.Datacenter)]
	if s == nil {
		return req
	}
	named, read := *req, *req.Read
	named.Read, read.Cluster = &read, s.Cluster
	if s.high < read.MinIndex && read.MinIndex <= s.formerHigh {
		read.Wait = min(read.Wait, formerWait)
	}
	return &named
}

// ofOtherCluster tells whether a read waits with the index of another cluster than the one that has the answer.
func ofOtherCluster(r *wire.Read, a *catalog.Answer) bool {
	return r.Cluster != 0 && a.Epoch.Known() && r.Cluster != a.Epoch.Cluster
}
