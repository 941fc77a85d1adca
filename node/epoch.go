package node

import (
	"cmp"
	"sync/atomic"
	"time"

	"concord/catalog"
	"concord/wire"
)

// epochs are those of the datacenters whose answers pass through this node. Indexes start low again in a cluster that
// was rebuilt, so a blocking read with an index of the former one would miss changes until its timeout. The node ends
// such reads early, for all its callers alike: caches, proxies, watches and HTTP clients.
type epochs struct {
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

// noteEpoch sees each response of another node. A server does not outlive its own cluster, so it only notes others.
func (n *Node) noteEpoch(req *wire.Request, resp *wire.Response) {
	a, home := resp.Answer, !n.forOtherDatacenter(req)
	if a == nil || !a.Epoch.Known() || home && n.server != nil {
		return
	}
	dc := cmp.Or(req.Datacenter, n.cfg.Datacenter)
	s := n.epochs.seen[dc]
	if s == nil {
		if n.epochs.seen == nil {
			n.epochs.seen = map[string]*seenEpoch{}
		}
		s = &seenEpoch{}
		n.epochs.seen[dc] = s
	}
	if replaced := a.Epoch.Replaces(s.Epoch); replaced || !s.Known() {
		if s.Cluster != a.Epoch.Cluster {
			s.high, s.formerHigh = 0, max(s.high, s.formerHigh)
		}
		e := a.Epoch
		if s.Epoch = e; home {
			n.epochs.own.Store(&e)
		}
		if replaced && home {
			n.log(Info, "agent", "the servers' state was replaced: syncing services and checks again")
			n.local.ServerUp(n.now)
		}
	}
	s.high = max(s.high, a.Index, resp.Applied)
}

// inEpoch returns a blocking read with the cluster that its index is of, as far as this node knows.
func (n *Node) inEpoch(req *wire.Request) *wire.Request {
	if req.Read == nil || req.Read.MinIndex == 0 || req.Read.Cluster != 0 {
		return req
	}
	s := n.epochs.seen[cmp.Or(req.Datacenter, n.cfg.Datacenter)]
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
