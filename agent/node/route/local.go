// Package route chooses the server that a node sends a request to: Local among those of its own datacenter, Remote
// among those of others. Each is told which servers there are, and which of them did not answer. Prober
// corrects what gossip says about them.
package route

import (
	"maps"
	"slices"
	"time"

	"concord/internal/prng"
	"concord/internal/tick"
	"concord/transport"
)

// Server is a server as gossip shows it.
type Server struct {
	Name, Datacenter string
	Addr             transport.Addr
	Live             bool
	Level            uint8 // the format level of its release
	ID, Cluster      string
}

// Local has the servers that a client agent may ask, in a shuffled order. A server that fails goes to the end. The
// order is shuffled again now and then, so that the load spreads over servers that come and go.
type Local struct {
	rng     *prng.Rand
	levels  map[transport.Addr]uint8 // of the live servers
	order   []transport.Addr         // the first is asked
	shuffle time.Duration            // when to shuffle next
	mixed   bool                     // the live servers run different releases
	alone   time.Duration            // since when it knows no server; without meaning while it knows one
	lost    map[transport.Addr]bool  // the connection failed, and no response has come since
	probed  time.Duration
}

// rebalanceInterval is how long a client agent stays with its server, without the jitter; Consul's is 2 to 3 minutes.
const rebalanceInterval = 2 * time.Minute

// probeInterval is the least time between two tests of a lost link.
const probeInterval = 2 * time.Second

// NewLocal knows no server yet.
func NewLocal(rng *prng.Rand, now time.Duration) *Local {
	return &Local{rng: rng, alone: now, lost: map[transport.Addr]bool{}}
}

// Update takes over the present servers. Known ones keep their order, and new ones go to random places.
func (l *Local) Update(now time.Duration, servers []Server) {
	before := len(l.order)
	live, levels := map[transport.Addr]bool{}, map[transport.Addr]uint8{}
	for _, s := range servers {
		if s.Live {
			live[s.Addr], levels[s.Addr] = true, s.Level
		}
	}
	l.order = slices.DeleteFunc(l.order, func(a transport.Addr) bool { return !live[a] })
	if len(l.order) == 0 && before > 0 {
		l.alone = now
	}
	for _, s := range servers {
		if live[s.Addr] && !l.Has(s.Addr) {
			l.order = slices.Insert(l.order, l.rng.IntN(len(l.order)+1), s.Addr)
		}
	}
	l.levels = levels
	maps.DeleteFunc(l.lost, func(a transport.Addr, _ bool) bool { return !live[a] })
	l.mixed = slices.ContainsFunc(l.order, func(a transport.Addr) bool { return levels[a] != levels[l.order[0]] })
}

// Len is the number of live servers.
func (l *Local) Len() int { return len(l.order) }

// All are the live servers.
func (l *Local) All() []transport.Addr { return slices.Clone(l.order) }

// Has tells whether a live server has the address.
func (l *Local) Has(a transport.Addr) bool {
	_, live := l.levels[a]
	return live
}

// LevelOf is the format level of a live server; 0: there is none.
func (l *Local) LevelOf(a transport.Addr) uint8 { return l.levels[a] }

// WaitUntil is when calls stop waiting for a server. An agent without any waits only once, and not for each call: so
// resolvers and programs can ask another agent at once.
func (l *Local) WaitUntil(hold time.Duration) time.Duration {
	if len(l.order) > 0 {
		return tick.Never
	}
	return l.alone + hold
}

// Pick returns the server to ask, "" if none is known.
func (l *Local) Pick(now time.Duration) transport.Addr {
	if len(l.order) == 0 {
		return ""
	}
	if now >= l.shuffle {
		if l.shuffle != 0 {
			l.rng.Shuffle(len(l.order), func(i, j int) { l.order[i], l.order[j] = l.order[j], l.order[i] })
		}
		l.shuffle = now + l.rng.Duration(rebalanceInterval, rebalanceInterval*3/2)
	}
	return l.order[0]
}

// PickAmong is Pick, but prefers the servers that pass a test. Other calls stay with the first server, so that the load
// does not gather on the first one that is upgraded.
func (l *Local) PickAmong(now time.Duration, able func(transport.Addr) bool) transport.Addr {
	first := l.Pick(now)
	if i := slices.IndexFunc(l.order, able); i >= 0 {
		return l.order[i]
	}
	return first
}

// Failed moves a server that did not answer behind the others, but not behind those whose links are lost. While the
// releases differ, PickAmong may have chosen another one than the first.
func (l *Local) Failed(a transport.Addr) {
	if i := slices.Index(l.order, a); len(l.order) > 1 && (i == 0 || i > 0 && l.mixed) {
		l.order = append(slices.Delete(l.order, i, i+1), a)
		l.putLostLast()
	}
}

func (l *Local) putLostLast() { l.order = append(l.where(false), l.where(true)...) }

func (l *Local) where(lost bool) []transport.Addr {
	return slices.DeleteFunc(slices.Clone(l.order), func(a transport.Addr) bool { return l.lost[a] != lost })
}

// Lost notes that the connection to a server has failed.
func (l *Local) Lost(a transport.Addr) {
	if l.Has(a) {
		l.lost[a] = true
	}
}

// IsLost tells whether the connection to a server has failed, and no response has come since.
func (l *Local) IsLost(a transport.Addr) bool { return l.lost[a] }

// Responded notes that the link to a server works. The server then goes before those whose links are lost.
func (l *Local) Responded(a transport.Addr) {
	if l.lost[a] {
		delete(l.lost, a)
		l.putLostLast()
	}
}

// Probes returns the lost links to test now, because a server with a working link has failed.
func (l *Local) Probes(now time.Duration, failed transport.Addr) []transport.Addr {
	if len(l.lost) == 0 || l.lost[failed] || now < l.probed+probeInterval {
		return nil
	}
	l.probed = now
	return l.where(true)
}

// Prefer moves a server to the front that has answered after all.
func (l *Local) Prefer(a transport.Addr) {
	if i := slices.Index(l.order, a); i > 0 {
		l.order = slices.Concat(l.order[i:], l.order[:i])
	}
}
