package identity

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/internal/tick"
	"concord/swim"
	"concord/transport"
)

const (
	// AskTimeout bounds a request to a server. It is also the time between two requests to one server.
	AskTimeout = 2 * time.Second
	// Patience is how long a cluster may be silent, or have no leader, before its agents take it for lost.
	Patience = 15 * time.Second
	// briefOutage is how long all servers may be silent before a client agent follows their successor.
	briefOutage = 3 * AskTimeout
	// maxKnown bounds each list of clusters or of their servers, which strangers can invent.
	maxKnown = 16

	never = tick.Never
)

// Server is what gossip says about a server.
type Server struct {
	ID, Name string
	State    swim.State
	Addr     transport.Addr // of its server port
	Gossip   netip.AddrPort
	// Via is the address that this agent has dialled, if the claim came in the reply from there.
	Via netip.AddrPort
	// Cluster is empty if it has none yet. Restored is as in Affiliation, and Replaces as in Config.
	Cluster, Replaces clusterid.ID
	Restored          string
}

// Config describes an agent.
type Config struct {
	Name      string
	Server    bool
	RetryJoin []string
	// Replaces is the cluster that an operator has given up in favour of this server's, or clusterid.Any.
	Replaces clusterid.ID
}

// Host is the rest of the agent.
type Host interface {
	// Servers lists the servers of the agent's cluster, and those in its pool that have none.
	Servers() []Server
	// Leaderless is how long this server has had no leader; tick.Never: since its start.
	Leaderless() time.Duration

	// Ask requests a server's cluster at its server port. If that server responds, the host calls OnResponse.
	Ask(Server)
	// Contact begins a push/pull with an address, and Expel forgets the member there.
	Contact(netip.AddrPort)
	Expel(netip.AddrPort)
	// Changed tells of a new Cluster or Pool; with otherPool, of one that has another root than before.
	Changed(otherPool bool)
	// Moved tells that the agent has changed clusters, for the sake of a member.
	Moved(from clusterid.ID, to Server, why string)
	// Met tells of a server of another cluster that the agent refuses.
	Met(Other)
	Save([]byte)
	Stop(why error, successor Server)
}

// Agent is the identity of one agent. The host may read its fields, and set Replaces.
type Agent struct {
	Config
	Affiliation
	// Heard is the cluster from which a server without a log has taken its last Raft message.
	Heard clusterid.ID
	// Named is what retry_join resolves to; nil: the host has not set it yet.
	Named []netip.AddrPort
	// Claimed are the server ports of other clusters in its pool, which it has tried to verify.
	Claimed []transport.Addr

	host    Host
	state   state
	written string // the last argument of Save
	former  former
	invited []netip.AddrPort // whose cluster an operator wants this agent to move to
	others  []Other
	asked   map[string]time.Duration

	now       time.Duration
	alone     time.Duration // since when gossip has no live server of the cluster; never: it has one
	doubted   time.Duration // since when the agent polls its servers
	responded time.Duration // when one of them last responded

	confirmAt, pollAt, recheckAt time.Duration
}

// New returns an agent as it starts. A server believes its log, which is of the cluster logged. Without one it keeps
// only its pool, because the addresses that it remembers may be another cluster's by now.
func New(cfg Config, saved Affiliation, logged clusterid.ID, host Host, now time.Duration) (*Agent, error) {
	if logged != "" && logged == saved.Cluster && saved.ReplacedBy != "" {
		return nil, &ReplacedError{logged, saved.ReplacedBy}
	}
	own := ""
	if saved.Cluster != "" { // this very directory has had the data, so no volume of that name is missing
		own = cfg.Name
	}
	a := &Agent{Config: cfg, Affiliation: saved, host: host, former: newFormer(saved.Servers, own), now: now,
		asked: map[string]time.Duration{}, alone: now, responded: now - Patience,
		confirmAt: never, pollAt: never, recheckAt: never}
	if a.Pool, a.ReplacedBy = cmp.Or(logged, saved.Cluster, saved.Pool), ""; logged != "" {
		a.Cluster, a.state = logged, holder
	} else if cfg.Server {
		a.Cluster, a.Restored, a.Primary = "", "", wire.Primary{}
	}
	return a, nil
}

// HasData tells whether this is a server with a cluster, which it can never change.
func (a *Agent) HasData() bool { return a.state >= holder }

// SetCluster makes the agent a member of a cluster. For a server, that is the one in its Raft configuration.
func (a *Agent) SetCluster(id clusterid.ID) { a.enter(id, id) }

// SetPool puts an agent that is in no pool into that of a cluster.
func (a *Agent) SetPool(id clusterid.ID) { a.enter("", id) }

func (a *Agent) enter(cluster, pool clusterid.ID) {
	otherPool := a.Pool != "" && a.Pool.Root() != pool.Root()
	if otherPool {
		a.Affiliation, a.former, a.Heard, a.others = Affiliation{}, former{}, "", nil
	}
	if a.Server && cluster != "" && !a.HasData() {
		a.state, a.pollAt = holder, never
	}
	if a.Cluster, a.Pool = cluster, pool; cluster != "" {
		a.confirmAt, a.Claimed = never, nil
		a.others = slices.DeleteFunc(a.others, func(o Other) bool { return o.Cluster.Matches(cluster) })
	}
	a.host.Changed(otherPool)
	a.save()
}

// OnServers notes that gossip has changed. It saves which servers the cluster has.
func (a *Agent) OnServers(now time.Duration, leaving bool) {
	a.now = now
	live := a.liveServer()
	if live.ID == "" {
		a.alone = min(a.alone, now)
		return
	}
	if a.alone = never; a.Pool == "" {
		a.SetPool(live.Cluster)
	}
	if !a.Server && !a.Cluster.Named() {
		a.confirmAt = min(a.confirmAt, now)
	}
	a.Servers, a.Addresses, a.Left = nil, nil, a.Left && leaving
	for _, v := range a.host.Servers() {
		if v.Cluster == "" {
			continue
		}
		if a.Servers = append(a.Servers, v.Name); len(a.RetryJoin) > 0 {
			a.Addresses, a.Digest = append(a.Addresses, v.Gossip), cmp.Or(a.Digest, digestOf(a.RetryJoin))
		}
		if v.Restored != "" && !a.HasData() {
			a.Origins = remember(a.Origins, v.Restored)
		}
	}
	slices.Sort(a.Servers)
	a.save()
}

// liveServer is a live server of the agent's cluster, a different one each second; the zero value if there is none.
func (a *Agent) liveServer() Server {
	live := slices.DeleteFunc(a.host.Servers(), func(s Server) bool {
		return s.Cluster == "" || !s.State.IsLive() ||
			slices.ContainsFunc(a.Others(a.now), func(o Other) bool { return o.ID == s.ID && o.Addr == s.Addr })
	})
	if len(live) == 0 {
		return Server{}
	}
	return live[int(a.now/time.Second)%len(live)]
}

// OnRestore notes that this server's cluster has restored a snapshot of the cluster origin.
func (a *Agent) OnRestore(origin clusterid.ID) {
	if origin != "" && origin.Root() != a.Pool.Root() {
		a.Restored = origin.Root()
		a.save()
	}
}

// OnLeave notes that the agent leaves its pool.
func (a *Agent) OnLeave() {
	a.Left = !a.Server
	a.save()
}

// NextDeadline is when Tick is due.
func (a *Agent) NextDeadline() time.Duration { return min(a.confirmAt, a.pollAt, a.recheckAt) }

// Tick fires the timers that are due.
func (a *Agent) Tick(now time.Duration) {
	a.now = now
	// Any member can put a tag into gossip, but with TLS only a server can tell a new client agent its cluster.
	if a.confirmAt <= now {
		a.confirmAt = never
		if s := a.liveServer(); s.ID != "" {
			a.confirmAt = now + AskTimeout
			a.host.Ask(s)
		}
	}
	if a.recheckAt <= now {
		a.recheck()
	}
	if a.pollAt <= now {
		a.pollAt = never
		a.step(polled, nil)
	}
}

// TakesLog tells whether a server without a log listens to Raft of a cluster. Once it has heard a successor, it ignores
// the replaced servers: it would pass the terms of each side on to the other.
func (a *Agent) TakesLog(id clusterid.ID) bool {
	if a.Pool != "" && a.Pool.Root() != id.Root() || a.Heard.Replaces(id) {
		return false
	}
	a.Heard = id
	return true
}

// remember adds an item to a bounded list, which drops its oldest.
func remember[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list[max(0, len(list)+1-maxKnown):], item)
}
