package forward

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// A server may respond although it has stopped following the leader. One measure shows that, whatever the cause: the
// age of its state. This file has the rule by which readers leave such a server. source.go applies it to the servers
// that this agent asks, and standin.go to a server's own state.

const (
	// MaxAge is the age of a server's state at which its readers look for a fresher one.
	MaxAge = 5 * time.Second
	// HoldAge is the age from which a stale read waits briefly for the first comparison. An agent with regular reads has
	// made that long before, so it delays none.
	HoldAge = 8 * time.Second
	// UnknownAge is the age of a state that no leader has confirmed since its server started. It may be long.
	UnknownAge = 365 * 24 * time.Hour
	// CurrentAge is the age up to which a server keeps up with its leader.
	CurrentAge = MaxAge / 4
	// fresherBy is how many times younger any other state must be to count as fresher. A server that lags applies large
	// batches, so its age swings widely, and a small factor would move readers back and forth.
	fresherBy = 32
	// comparisonHold is how long reads wait for a comparison, besides the time on the network.
	comparisonHold = 200 * time.Millisecond
	// comparisonInterval is the pause between two comparisons while no server is fresher.
	comparisonInterval = 2 * time.Second
	// ageTimeout is how long a server may take to tell its age, besides the time on the network.
	ageTimeout = 1250 * time.Millisecond
)

// AgeAt is the age of a state that last had all commits at the time fresh, which is 0 if that is unknown.
func AgeAt(now, fresh time.Duration) time.Duration {
	if fresh == 0 {
		return UnknownAge
	}
	return now - fresh
}

// MayMove reports whether a request is a stale read that any server can serve in the place of another.
func MayMove(req *wire.Request) bool {
	r := req.Read
	if r == nil || r.Consistency != wire.Stale || r.Pinned || req.At != "" {
		return false
	}
	if _, public := r.Query.(*catalog.RootsQuery); req.Trusted && !public { // trust is not sent
		return false
	}
	_, snapshot := r.Query.(*catalog.SnapshotQuery)
	_, from := catalog.PageOf(r.Query)
	return !snapshot && from == ""
}

// suspicion is what an agent knows about a state that has reached MaxAge.
type suspicion struct {
	old       bool
	holdUntil time.Duration // until when reads wait for the first comparison
}

func (s *suspicion) begin(holdUntil time.Duration) {
	if !s.old {
		s.old, s.holdUntil = true, holdUntil
	}
}

// holdForComparison holds a stale read until the first comparison has ended, and reports whether it did. It never
// makes the read fail, so rpc_hold_timeout does not apply.
func (f *Forwarder) holdForComparison(c *Call, s *suspicion, age time.Duration) bool {
	if wait := s.holdUntil - f.now; age < HoldAge || wait <= 0 || f.now+2*wait >= c.Deadline {
		return false
	}
	f.renewHold(c)
	f.enter(c, held, c.Deadline)
	f.held.add(c)
	f.wakeBy(s.holdUntil)
	return true
}

// endHold lets the reads go on that wait for a comparison.
func (f *Forwarder) endHold(s *suspicion) {
	if f.now < s.holdUntil {
		f.WakeSoon()
	}
	s.holdUntil = 0
}

// comparison collects the ages of the other servers of a datacenter.
type comparison struct {
	age     time.Duration // of the state that they are compared with
	servers []transport.Addr
	fresher map[transport.Addr]bool
	against int // the servers that lag too, or have yet to respond
	pending int
	done    func(fresher []transport.Addr) // nil once it was called
}

// compare finds the servers that are fresher than a state of some age, and keeps their order. It finds none unless
// they outnumber those that follow a leader and lag too. If most lag, the cause is load, and the readers of all would
// only overwhelm the rest.
func (f *Forwarder) compare(age time.Duration, datacenter string, servers []transport.Addr,
	done func(fresher []transport.Addr)) {
	k := &comparison{age: age, servers: servers, fresher: map[transport.Addr]bool{}, against: len(servers),
		pending: len(servers), done: done}
	k.decide()
	for _, server := range servers {
		if server == f.Addr {
			k.count(server, f.ownAge(), false)
			continue
		}
		f.askAge(server, datacenter, []string{datacenter}, func(resp *wire.Response) {
			if !responded(resp) {
				f.noteSilent(server)
			}
			age, known := ageIn(resp)
			k.count(server, age, known && resp.KnownLeader)
		})
	}
}

// noteSilent makes a client agent ask a server last. Even one without a leader is better, because it serves stale reads.
func (f *Forwarder) noteSilent(server transport.Addr) {
	if !f.isServer() {
		f.host.Local.Lost(server)
		f.host.Local.Failed(server)
	}
}

func (k *comparison) count(server transport.Addr, age time.Duration, follows bool) {
	if k.pending--; age <= max(CurrentAge, k.age/fresherBy) {
		k.fresher[server] = true
	}
	if k.fresher[server] || !follows {
		k.against--
	}
	k.decide()
}

// decide ends a comparison as soon as further responses cannot change whether readers move.
func (k *comparison) decide() {
	move, done := len(k.fresher) > k.against, k.done
	if done != nil && (move || k.pending == 0) {
		k.done = nil
		done(slices.DeleteFunc(slices.Clone(k.servers), func(a transport.Addr) bool { return !move || !k.fresher[a] }))
	}
}

// askAge asks a server of a datacenter for the age of its state, and of the reads that wait there for some datacenters.
func (f *Forwarder) askAge(server transport.Addr, datacenter string, waiting []string, done func(*wire.Response)) {
	req := &wire.Request{Datacenter: datacenter, Procedure: &wire.WhoAreYou{Waiting: waiting}}
	limit := ageTimeout + f.leeway() + 3*f.host.Clock.RoundTrip(server) // a new connection takes two more round trips
	f.send(&Call{Req: req, Done: done, Deadline: f.now + limit, routine: true}, server)
}

// ageIn reads the response to askAge.
func ageIn(resp *wire.Response) (age time.Duration, known bool) {
	if resp.Code != wire.OK || resp.Reply == nil {
		return UnknownAge, false
	}
	return resp.LastContact, true
}
