package identity

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/agent/node/clusterid"
)

// Other is a server of another cluster with this datacenter's name.
type Other struct {
	Server
	// Related tells that both clusters have one origin.
	Related bool

	verified bool          // it has named its cluster at its server port
	at       time.Duration // of the last meeting
}

const (
	// OthersFor is how long a meeting counts. Servers of this agent's pool are asked again and again instead.
	OthersFor       = 2 * time.Minute
	recheckInterval = 5 * time.Second
)

// Others lists the servers that the agent has refused lately.
func (a *Agent) Others(now time.Duration) []Other {
	return slices.DeleteFunc(slices.Clone(a.others), func(o Other) bool { return now-o.at >= OthersFor })
}

// OnClaim takes the claim of a server of another cluster. Gossip proves nothing, so a server of this agent's pool is
// asked itself. One of another pool may have other certificates, and counts only if it responds at retry_join.
func (a *Agent) OnClaim(now time.Duration, s Server) {
	a.now = now
	maps.DeleteFunc(a.asked, func(_ string, at time.Duration) bool { return now-at >= AskTimeout })
	claim := string(s.Addr) + " " + string(s.Cluster) + " " + s.Via.String()
	if _, asked := a.asked[claim]; asked || s.Cluster == "" || !s.State.IsLive() || len(a.asked) >= maxKnown {
		return
	}
	if a.asked[claim] = now; s.Cluster.Root() == a.Pool.Root() {
		a.Claimed = remember(a.Claimed, s.Addr)
		a.host.Ask(s)
		return
	}
	a.meet(Other{Server: s})
}

// OnReply takes the push/pull of a member of another cluster, from the address that this agent has dialled. The member
// has no ID unless it is a server with data. It tells whether the agent has moved there.
func (a *Agent) OnReply(now time.Duration, s Server, pool clusterid.ID) (moved bool) {
	before := a.Pool
	if a.now = now; pool.Named() && a.isTold(s.Via) {
		s.Cluster = pool
		a.step(told, &Other{Server: s})
	}
	return a.Pool != before
}

// OnOwnReply notes that a member of the agent's own cluster has responded at an address.
func (a *Agent) OnOwnReply(at netip.AddrPort) {
	if slices.Contains(a.Named, at) {
		named := slices.DeleteFunc(a.Seeds, func(seed netip.AddrPort) bool { return !slices.Contains(a.Named, seed) })
		a.Seeds, a.Digest = remember(named, at), digestOf(a.RetryJoin)
		a.save()
	}
}

// OnResponse takes a server's response to Ask: its cluster, and whether it has a leader.
func (a *Agent) OnResponse(now time.Duration, s Server, id clusterid.ID, hasLeader bool) {
	a.now = now
	switch own := a.Cluster; {
	case !a.Server && a.Pool == "" && id.Named(): // gossip has not brought the ID yet
		a.SetCluster(id)
	case id == "" || id.Root() != a.Pool.Root():
	case !own.Matches(id):
		s.Cluster, s.Via = id, cmp.Or(s.Via, s.Gossip)
		a.meet(Other{Server: s, verified: true})
	case !a.Server && !own.Named() && id.Named():
		a.SetCluster(id)
	default:
		if a.responded = now; hasLeader {
			a.step(led, nil)
		}
	}
}

// OnServed takes the cluster of a server that has served a request which named none. It tells whether this is a client
// agent that has thereby learned its cluster.
func (a *Agent) OnServed(id clusterid.ID) bool {
	if a.Server || a.Cluster != "" || !id.Named() || len(id) >= clusterid.MaxLength ||
		a.Pool != "" && a.Pool.Root() != id.Root() {
		return false
	}
	a.SetCluster(id)
	return true
}

// Refuses tells whether the server with an ID was of another cluster lately.
func (a *Agent) Refuses(now time.Duration, id string) bool {
	return slices.ContainsFunc(a.Others(now), func(o Other) bool { return o.ID == id })
}

// HasChangedClusters tells whether the server with an ID and a gossip address has itself named another cluster.
func (a *Agent) HasChangedClusters(id string, at netip.AddrPort) bool {
	return slices.ContainsFunc(a.others, func(o Other) bool { return o.verified && o.ID == id && o.Gossip == at })
}

// meet records a server of another cluster, and lets the table decide.
func (a *Agent) meet(o Other) {
	inPool := o.Cluster.Root() == a.Pool.Root()
	if inPool && a.Cluster.Matches(o.Cluster) {
		return
	}
	o.at, o.Related = a.now, inPool
	for _, p := range a.others {
		if p.ID == o.ID && p.Cluster == o.Cluster {
			if o.Related = o.Related || p.Related; p.Via.IsValid() && !o.Via.IsValid() {
				return // hearsay must not replace what the server has said itself
			}
		}
	}
	a.others = remember(slices.DeleteFunc(a.others, func(p Other) bool { return p.ID == o.ID }), o)
	if o.verified {
		a.recheckAt = min(a.recheckAt, a.now+recheckInterval)
		a.host.Expel(o.Gossip) // what it was before
	}
	if a.liveServer().ID == "" {
		a.alone = min(a.alone, a.now)
	}
	if o.Via.IsValid() && o.Cluster.Named() { // a recovery counts once it has had a leader
		a.step(met, &o)
	}
	if a.state != fenced {
		a.host.Met(o)
	}
}

// recheck asks the other servers in this agent's pool again, and forgets those that did not respond.
func (a *Agent) recheck() {
	a.recheckAt = never
	a.others = slices.DeleteFunc(a.others, func(o Other) bool { return o.verified && a.now-o.at > 2*recheckInterval })
	for _, o := range slices.Clone(a.others) {
		if o.verified {
			a.recheckAt = a.now + recheckInterval
			a.host.Ask(o.Server)
		}
	}
}
