package route

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"concord/internal/prng"
	"concord/transport"
)

// Remote has the live servers of the other datacenters, as the WAN pool shows them.
type Remote struct {
	rng      *prng.Rand
	servers  map[string][]candidate
	homes    map[transport.Addr]string  // the datacenter of each
	failures map[transport.Addr]failure // of servers that others go before
	count    uint64                     // of failures
	lost     map[transport.Addr]bool    // the connection failed, and no response has come since
	probed   map[string]time.Duration   // by datacenter
}

// failure is the last failure of a server.
type failure struct {
	until time.Duration // others go first
	seq   uint64
}

// candidate is a server of another datacenter.
type candidate struct {
	name string // in the WAN pool
	addr transport.Addr
	// chance orders servers at the same distance, differently at each node, so that they share the load.
	chance uint64
	level  uint8
}

const (
	// avoidFor is how long a server that did not answer comes after the others of its datacenter.
	avoidFor = 30 * time.Second
	// distanceGrain is the smallest difference between two distances that counts, because coordinates are not more
	// exact.
	distanceGrain = time.Millisecond
)

// NewRemote knows no server yet.
func NewRemote(rng *prng.Rand) *Remote {
	return &Remote{rng: rng, servers: map[string][]candidate{}, failures: map[transport.Addr]failure{},
		lost: map[transport.Addr]bool{}, probed: map[string]time.Duration{}}
}

// Update takes over the servers of the WAN pool.
func (r *Remote) Update(own string, servers []Server) {
	chances := map[transport.Addr]uint64{}
	for _, list := range r.servers {
		for _, c := range list {
			chances[c.addr] = c.chance
		}
	}
	clear(r.servers)
	r.homes = map[transport.Addr]string{}
	for _, s := range servers {
		dc := s.Datacenter
		if dc == own || !s.Live {
			continue
		}
		chance, known := chances[s.Addr]
		if !known {
			chance = r.rng.Uint64()
		}
		r.homes[s.Addr] = dc
		r.servers[dc] = append(r.servers[dc], candidate{name: s.Name, addr: s.Addr, chance: chance, level: s.Level})
	}
	maps.DeleteFunc(r.failures, func(a transport.Addr, _ failure) bool { return r.homes[a] == "" })
	maps.DeleteFunc(r.lost, func(a transport.Addr, _ bool) bool { return r.homes[a] == "" })
	maps.DeleteFunc(r.probed, func(dc string, _ time.Duration) bool { return r.Count(dc) == 0 })
}

// Count is how many live servers a datacenter has.
func (r *Remote) Count(dc string) int { return len(r.servers[dc]) }

// All are the live servers of a datacenter.
func (r *Remote) All(dc string) (all []transport.Addr) {
	for _, c := range r.servers[dc] {
		all = append(all, c.addr)
	}
	return all
}

// DatacenterOf names the datacenter of a live server; empty: there is none.
func (r *Remote) DatacenterOf(a transport.Addr) string { return r.homes[a] }

// LevelOf is the format level of a live server; 0: there is none.
func (r *Remote) LevelOf(a transport.Addr) uint8 {
	for _, c := range r.servers[r.homes[a]] {
		if c.addr == a {
			return c.level
		}
	}
	return 0
}

// Failed puts a server behind the others of its datacenter for a while.
func (r *Remote) Failed(now time.Duration, a transport.Addr) {
	for _, list := range r.servers {
		if slices.ContainsFunc(list, func(c candidate) bool { return c.addr == a }) {
			r.count++
			r.failures[a] = failure{now + avoidFor, r.count}
		}
	}
}

// Lost notes that the connection to a server has failed. Failed must have been called before.
func (r *Remote) Lost(a transport.Addr) {
	if _, known := r.failures[a]; known {
		r.lost[a] = true
	}
}

// Responded notes that the link to a server works.
func (r *Remote) Responded(a transport.Addr) { delete(r.lost, a) }

// Unreachable tells whether the links to all live servers of a datacenter are lost.
func (r *Remote) Unreachable(dc string) bool {
	return !slices.ContainsFunc(r.servers[dc], func(c candidate) bool { return !r.lost[c.addr] })
}

// Probes returns the servers of a datacenter whose links are to be tested now. Once one link is lost, that is all of
// them.
func (r *Remote) Probes(now time.Duration, dc string) (all []transport.Addr) {
	isLost := func(c candidate) bool { return r.lost[c.addr] }
	if now < r.probed[dc]+probeInterval || !slices.ContainsFunc(r.servers[dc], isLost) {
		return nil
	}
	r.probed[dc] = now
	return r.All(dc)
}

// Pick returns the server of a datacenter to ask, "" if none is known to be alive. Servers that are able to read the
// request come first. Among these it is the nearest one that has not failed recently; otherwise the one that failed
// longest ago.
func (r *Remote) Pick(now time.Duration, dc string, distance func(name string) time.Duration,
	able func(transport.Addr) bool) transport.Addr {
	list := r.servers[dc]
	if len(list) == 0 {
		return ""
	}
	unable := func(c candidate) int {
		if able(c.addr) {
			return 0
		}
		return 1
	}
	failed := func(c candidate) uint64 {
		if f := r.failures[c.addr]; now < f.until {
			return f.seq
		}
		return 0
	}
	return slices.MinFunc(list, func(a, b candidate) int {
		return cmp.Or(unable(a)-unable(b), cmp.Compare(failed(a), failed(b)),
			cmp.Compare(distance(a.name)/distanceGrain, distance(b.name)/distanceGrain), cmp.Compare(a.chance, b.chance))
	}).addr
}
