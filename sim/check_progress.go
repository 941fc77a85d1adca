package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// What liveness mode demands.
const (
	// maxLeaderless is how long the core may be without a leader.
	maxLeaderless = 30 * second
	// maxElections bounds the leaders that are elected once the core has had maxLeaderless to find one.
	maxElections = 1
	// maxGap is how long an operation may keep failing at a host that has a path to the leader.
	maxGap = 15 * second
	// maxUnhealthy is how long such a host may take until its serfHealth passes.
	maxUnhealthy = 90 * second
	// maxAmplification bounds the bytes that a follower is sent, in percent of the bytes written.
	maxAmplification = 125
	// backlogBytes is allowed on top of that, for what a follower missed before.
	backlogBytes = 512 << 10
	// largeMessage is the least size of a message of Raft that counts as replication.
	largeMessage = 4 << 10
)

// progress watches the hosts of the core.
type progress struct {
	w         *World
	began     time.Duration
	hosts     []*Host
	probes    []*probe
	leader    *Host
	led       time.Duration           // when there last was one that reached a quorum
	elections uint64                  // until maxLeaderless had passed
	unhealthy map[*Host]time.Duration // since when; a host that passes at the end is removed
}

// demandProgress runs for Options.Liveness, and then until each host has been healthy.
func (w *World) demandProgress(hosts []*Host) {
	p := &progress{w: w, began: w.Now(), led: w.Now(), hosts: hosts, unhealthy: map[*Host]time.Duration{}}
	actors := newBulkWriters(w)
	for _, h := range hosts {
		p.unhealthy[h], h.replicated = w.Now(), 0
		probes := newProbes(h)
		if w.Options.StrandedReaders && !h.server {
			probes = slices.DeleteFunc(probes, func(x *probe) bool { return x.what != "default read" })
		} else if w.Options.Quiet {
			first := w.rng.Fork("probes/"+h.name).IntN(2*len(probes)) - len(probes) // more often than not, writes
			probes = probes[max(0, first):][:1]
		}
		for _, x := range probes {
			p.probes, actors = append(p.probes, x), append(actors, x)
		}
	}
	for _, a := range actors {
		a.start()
	}
	for w.failure == nil && (w.Now() < p.began+w.Options.Liveness || p.awaitsHealth()) {
		w.RunUntil(w.Now() + 500*ms)
		p.checkLeader()
		p.checkProbes()
		p.checkHealth()
		p.checkReplication()
	}
	for _, a := range actors {
		a.stop()
	}
	for _, h := range hosts {
		h.chunks = nil
	}
}

func (p *progress) checkLeader() {
	w := p.w
	if p.leader = w.leader(); p.leader != nil && p.leader.state != hostUp {
		p.leader = nil
	}
	if p.leader != nil && w.reachesQuorum(p.leader) {
		p.led = w.Now()
	}
	if w.Now() <= p.began+maxLeaderless {
		p.elections = w.stats.Elections
	}
	if w.Now() > p.led+maxLeaderless {
		w.fail("progress", "a connected majority has had no leader for %v", maxLeaderless)
	}
	if n := w.stats.Elections - p.elections; n > maxElections {
		w.fail("stable leader", "a connected majority has elected %d more leaders", n)
	}
}

// reachesQuorum tells whether a leader has links to enough running voters to commit. One that has not is of no use, and
// must not keep the core from electing another.
func (w *World) reachesQuorum(leader *Host) bool {
	st, _ := leader.node.RaftStatus()
	voters := st.Config.VoterIDs()
	linked := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool {
		h := w.server(id)
		return h == nil || h.state != hostUp || !w.net.Connected(leader.linkTo(h))
	})
	return w.Options.Quorums.Commits(voters, linked)
}

// hasPath tells whether a host reaches the leader: directly, or through a server of the core.
func (p *progress) hasPath(h *Host) bool {
	linked := func(a, b *Host) bool { return p.w.net.Connected(a.linkTo(b)) }
	if p.leader == nil || h.state != hostUp {
		return false
	}
	return linked(h, p.leader) || slices.ContainsFunc(p.hosts, func(s *Host) bool {
		return s.server && linked(h, s) && linked(s, p.leader)
	})
}

func (p *progress) checkProbes() {
	w := p.w
	limit := maxGap + 2*(w.Options.probeTimeout()-clientTimeout)
	for _, x := range p.probes {
		if !p.hasPath(x.host) {
			x.succeeded = w.Now()
		}
		if w.Now() > x.succeeded+limit {
			w.fail("progress", "no %s has succeeded at %s for %v, though it has a path to the leader %s; last: %s",
				x.what, x.host.name, limit, p.leader.name, x.outcome)
		}
	}
}

func (p *progress) checkHealth() {
	w := p.w
	for _, h := range p.hosts {
		since, waits := p.unhealthy[h]
		switch {
		case !waits:
		case !p.hasPath(h):
			p.unhealthy[h] = w.Now()
		case w.health(h) == "passing":
			if p.unhealthy[h] = w.Now(); w.Now() >= p.began+w.Options.Liveness {
				delete(p.unhealthy, h)
			}
		case w.Now() > since+maxUnhealthy:
			w.fail("reachable is healthy", "serfHealth of %s is %q after %v with a path to the leader %s", h.name,
				w.health(h), maxUnhealthy, p.leader.name)
		}
	}
}

func (p *progress) awaitsHealth() bool {
	return !p.w.waives("reachable is healthy") && slices.ContainsFunc(p.hosts, func(h *Host) bool {
		_, waits := p.unhealthy[h]
		return waits && p.hasPath(h)
	})
}

// countReplication notes a large message of Raft that is sent to a host.
func (h *Host) countReplication(payload []byte) {
	if h.replicated += len(payload); h.chunks == nil {
		return
	}
	if m, err := wire.DecodeRaft(payload); err == nil && m.Type == raft.MsgSnapshot {
		h.w.cover("a large chunk of a snapshot in liveness mode")
		id := fmt.Sprintf("the chunk at %q of snapshot %d in term %d", m.Cursor, m.Snapshot.Index, m.Term)
		if h.chunks[id]++; h.chunks[id] > 1 {
			h.w.fail("replication cost", "%s was sent %s twice, though its link loses nothing", h.name, id)
		}
	}
}

func (p *progress) checkReplication() {
	w := p.w
	for _, h := range p.hosts {
		if w.Options.Bulk > 0 && h.chunks == nil && w.Now() > p.began+maxGap { // broken connections are replaced by now
			h.chunks = map[string]int{}
		}
		if w.Options.Bulk > 0 && h.replicated > w.bulkBytes*maxAmplification/100+backlogBytes {
			w.fail("replication cost", "%s was sent %d KiB for %d KiB written", h.name, h.replicated>>10, w.bulkBytes>>10)
		}
	}
}

// probe repeats one kind of operation at a host. Like an HTTP client with a timeout, it cancels a slow one.
type probe struct {
	loop
	host      *Host
	what      string
	request   func() *wire.Request
	done      func(*wire.Response)
	succeeded time.Duration
	outcome   string // of the last failure
}

const clientTimeout = 3 * second

// probeTimeout is clientTimeout, and what a slow network adds.
func (o Options) probeTimeout() time.Duration {
	return clientTimeout + 8*o.Network.Far + o.queueTime() + time.Duration(o.Network.LossPercent)*250*ms
}

func newProbes(h *Host) (all []*probe) {
	add := func(what string, request func() *wire.Request, done func(*wire.Response)) {
		x := &probe{host: h, what: what, request: request, done: done, succeeded: h.w.Now()}
		x.loop = h.w.newLoop("probe", "probe/"+h.name+"/"+what, second, 2*second, x.next)
		x.steady = true
		all = append(all, x)
	}
	key, index := "probe/"+h.name, uint64(1)
	get := func(r wire.Read) *wire.Request {
		r.Query = &catalog.KVGetQuery{Key: key}
		return &wire.Request{Read: &r}
	}
	add("write", func() *wire.Request { return set(key, "probe at "+h.w.Now().String()) }, nil)
	add("default read", func() *wire.Request { return get(wire.Read{}) }, nil)
	add("consistent read", func() *wire.Request { return get(wire.Read{Consistency: wire.Consistent}) }, nil)
	add("blocking read", func() *wire.Request { return get(wire.Read{MinIndex: index, Wait: second}) },
		func(resp *wire.Response) { index = resp.Answer.Index })
	session := ""
	add("session renewal", func() *wire.Request {
		if session != "" {
			return &wire.Request{Procedure: &wire.RenewSession{ID: session}}
		}
		id := fmt.Sprintf("%08d-0001-4000-8000-%012d", h.index, h.w.Now()/ms)
		session = id
		return command(&catalog.CreateSession{Session: catalog.Session{ID: id, Node: sessionNode, TTL: "5s",
			Behavior: catalog.BehaviorRelease}})
	}, func(resp *wire.Response) {
		if resp.Answer != nil && len(resp.Answer.Value.([]*catalog.Session)) == 0 {
			session = ""
		}
	})
	return all
}

func (x *probe) next() {
	if x.host.state != hostUp {
		x.later()
		return
	}
	answered := false
	cancel := x.host.request(x.request(), func(resp *wire.Response) {
		if answered {
			return
		}
		if answered = true; resp.Code != wire.OK {
			x.outcome = resp.Err
		} else if x.succeeded = x.w.Now(); x.done != nil {
			x.done(resp)
		}
		x.later()
	})
	x.w.After(x.w.Options.probeTimeout(), x.event, -1, func() {
		if !answered {
			answered, x.outcome = true, "timeout"
			cancel()
			x.later()
		}
	})
}
