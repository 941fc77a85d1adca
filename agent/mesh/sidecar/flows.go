package sidecar

import (
	"slices"
	"strings"
	"sync"

	"concord/agent/mesh/decide"
)

// flows are the connections and requests that intentions allowed. One ends as soon as they deny it.
type flows struct {
	mu    sync.Mutex
	rules *access
	all   map[*flow]struct{}
}

// access says who may call: by the intentions, and because its cluster may use the service.
type access struct {
	*decide.Rules
	who   *identity
	plain bool // callers without TLS may connect, too
}

// knows tells whether a caller's cluster may still use the service. Its trust domain has to be the same: another
// cluster may have got the name.
func (a *access) knows(c *call) bool {
	peer := c.from.Peer
	return peer == "" || slices.Contains(a.who.from, peer) && a.who.peers[peer] != nil &&
		strings.EqualFold(a.who.peers[peer].domain, c.domain)
}

type flow struct {
	allowed func(*access) decide.Answer
	end     func()
}

// begin asks the intentions, and remembers what they allowed until the caller calls done. end may be called at any
// time, also before begin returns.
func (f *flows) begin(allowed func(*access) decide.Answer, end func()) (a decide.Answer, done func()) {
	one := &flow{allowed, end}
	f.mu.Lock()
	f.all[one] = struct{}{}
	rules := f.rules
	f.mu.Unlock()
	done = func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.all, one)
	}
	if a = allowed(rules); !a.Allowed {
		done()
	}
	return a, done
}

// close ends all flows, and denies new ones.
func (f *flows) close() {
	f.mu.Lock()
	all := f.all
	f.rules, f.all = &access{Rules: new(decide.Rules), who: f.rules.who}, map[*flow]struct{}{}
	f.mu.Unlock()
	for one := range all {
		one.end()
	}
}

// change applies other rules, and returns how many flows they end.
func (f *flows) change(r *access) int {
	f.mu.Lock()
	f.rules = r
	var ended []*flow
	for one := range f.all {
		if !one.allowed(r).Allowed {
			ended = append(ended, one)
			delete(f.all, one)
		}
	}
	f.mu.Unlock()
	for _, one := range ended {
		one.end()
	}
	return len(ended)
}
