// Package balance chooses the instance that serves a connection or request, and gives up for a while those that fail.
package balance

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Endpoint is an instance.
type Endpoint struct {
	Address string // host:port, or the path of a socket
	Weight  int    // its part of the connections; less than 1: 1
}

// Policy says who gets the next connection.
type Policy uint8

// Policies. Hash gives equal keys the same instance, as long as it serves.
const (
	RoundRobin Policy = iota
	Random
	LeastRequest
	Hash
)

// Settings say when the pool gives an instance up.
type Settings struct {
	Policy  Policy
	Choices int // for LeastRequest: how many instances are compared
	// Failures in a row, after which an instance gets nothing for a while. 0: it is never given up for failures.
	Failures int
	// Enforcing is how many of 100 instances with that many failures are really given up.
	Enforcing int
	// Outages and EnforcingOutages are the same for the failures that are Out.
	Outages, EnforcingOutages int
	// MaxGivenUp bounds how many of 100 instances are given up because they fail. One always may be.
	MaxGivenUp int
	// Pause is how long the first pause takes. The next ones are longer.
	Pause time.Duration
}

// Usual are Envoy's settings.
var Usual = Settings{Choices: 2, Failures: 5, Enforcing: 100, Outages: 5, MaxGivenUp: 10, Pause: 30 * time.Second}

const (
	// unreachablePause is the first pause of an instance that refuses connections, or does not answer. It doubles.
	unreachablePause = time.Second
	maxPause         = 5 * time.Minute
)

// Pool has the instances of a target.
type Pool struct {
	mu       sync.Mutex
	settings Settings
	members  []*Member
}

// Member is an instance in a pool.
type Member struct {
	pool     *Pool
	Endpoint Endpoint
	credit   int // for RoundRobin: the one with most is next
	hash     uint64
	active   int
	failures int       // in a row
	outages  int       // those of them at the end that were Out
	missed   int       // connections in a row that did not come about
	pauses   int       // since it last served well
	until    time.Time // when the pause ends
	sick     bool      // the pause is for failures, not because it is unreachable
}

// Key makes the key of a text for the policy Hash. All proxies have the same one, so they choose the same instance.
func Key(text string) uint64 { // FNV-1a
	h := uint64(14695981039346656037)
	for _, b := range []byte(text) {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return h
}

// Set replaces the instances and the settings. What the pool knows about instances that stay, it keeps.
func (p *Pool) Set(s Settings, endpoints []Endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := map[string]*Member{}
	for _, m := range p.members {
		known[m.Endpoint.Address] = m
	}
	p.settings, p.members = s, make([]*Member, 0, len(endpoints))
	for _, e := range endpoints {
		e.Weight = max(e.Weight, 1)
		m := known[e.Address]
		if m == nil {
			m = &Member{pool: p, hash: Key(e.Address)}
		}
		delete(known, e.Address)
		m.Endpoint = e
		if !slices.Contains(p.members, m) {
			p.members = append(p.members, m)
		}
	}
}

// Pick chooses an instance that was not tried yet; nil: there is none. If all others are given up and the caller is
// desperate, it takes the one whose pause ends first. The caller has to call Done.
func (p *Pool) Pick(now time.Time, key uint64, tried []*Member, desperate bool) *Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	var can []*Member
	var next *Member
	for _, m := range p.members {
		if len(tried) > 0 && slices.Contains(tried, m) {
			continue
		}
		if !now.Before(m.until) {
			can = append(can, m)
		} else if next == nil || m.until.Before(next.until) {
			next = m
		}
	}
	switch {
	case len(can) > 0:
		next = p.choose(can, key)
	case !desperate || next == nil:
		return nil
	}
	next.active++
	return next
}

func (p *Pool) choose(can []*Member, key uint64) *Member {
	switch p.settings.Policy {
	case Random:
		return anyOf(can)
	case LeastRequest:
		best := anyOf(can)
		for range p.settings.Choices - 1 {
			if m := anyOf(can); m.load() < best.load() {
				best = m
			}
		}
		return best
	case Hash:
		return slices.MaxFunc(can, func(a, b *Member) int { return cmp.Compare(a.score(key), b.score(key)) })
	}
	sum := 0
	for _, m := range can {
		m.credit += m.Endpoint.Weight
		sum += m.Endpoint.Weight
	}
	best := slices.MaxFunc(can, func(a, b *Member) int { return cmp.Compare(a.credit, b.credit) })
	best.credit -= sum
	return best
}

func (m *Member) load() float64 { return float64(m.active+1) / float64(m.Endpoint.Weight) }

// score makes the instance with the greatest one serve a key. So if one goes, only its keys move (rendezvous hashing).
func (m *Member) score(key uint64) float64 {
	x := m.hash ^ key
	x = (x ^ x>>33) * 0xff51afd7ed558ccd
	x = (x ^ x>>33) * 0xc4ceb9fe1a85ec53
	x ^= x >> 33
	return -float64(m.Endpoint.Weight) / math.Log((float64(x>>11)+0.5)/(1<<53))
}

// anyOf chooses at random by weight.
func anyOf(can []*Member) *Member {
	sum := 0
	for _, m := range can {
		sum += m.Endpoint.Weight
	}
	at := rand.IntN(sum)
	for _, m := range can {
		if at -= m.Endpoint.Weight; at < 0 {
			return m
		}
	}
	return can[0]
}

// Outcome is how an instance served.
type Outcome uint8

// Outcomes. Unknown is for a caller that gave up before the instance could answer.
const (
	Unknown Outcome = iota
	Served
	Failed      // it answered with an error of its own
	Out         // it failed, too, but with 502, 503 or 504, or without an answer
	Unreachable // no connection came about
)

// Connected tells that the instance accepted a connection. What it does then, Done tells.
func (m *Member) Connected() {
	m.pool.mu.Lock()
	defer m.pool.mu.Unlock()
	m.missed = 0
}

// Done ends the use of an instance.
func (m *Member) Done(now time.Time, o Outcome) {
	p := m.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	m.active--
	switch o {
	case Served:
		m.failures, m.outages, m.missed, m.pauses = 0, 0, 0, 0
	case Failed, Out:
		if m.failures, m.outages = m.failures+1, m.outages+1; o == Failed {
			m.outages = 0
		}
		s := &p.settings
		often := tooMany(m.failures, s.Failures, s.Enforcing) || tooMany(m.outages, s.Outages, s.EnforcingOutages)
		if often && now.After(m.until) && p.mayLose(now) {
			m.failures, m.outages, m.sick = 0, 0, true
			m.pauses++
			m.until = now.Add(min(p.settings.Pause*time.Duration(m.pauses), max(maxPause, p.settings.Pause)))
		}
	case Unreachable:
		m.sick = false
		m.until = now.Add(min(unreachablePause<<min(m.missed, 10), max(p.settings.Pause, unreachablePause)))
		m.missed++
	}
}

// tooMany tells whether failures have reached their limit, and draws whether that counts.
func tooMany(failures, most, percent int) bool {
	return most > 0 && failures >= most && rand.IntN(100) < percent
}

// mayLose tells whether one more instance may be given up because it fails.
func (p *Pool) mayLose(now time.Time) bool {
	lost := 0
	for _, m := range p.members {
		if m.sick && now.Before(m.until) {
			lost++
		}
	}
	return lost == 0 || (lost+1)*100 <= p.settings.MaxGivenUp*len(p.members)
}
