// Package redirect ends the calls of those of Consul's agents that should use another server. Their protocols cannot
// name a server, but after certain errors an agent repeats its call at the next one, and its client notices nothing.
package redirect

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Err begins with the words after which agents of all versions repeat an RPC.
var Err = errors.New("No cluster leader: this server is cut off, and the agent reaches a fresher one")

// Table knows the agents that are redirected, by their IP addresses. A nil Table redirects none.
type Table struct {
	mu      sync.Mutex
	until   map[netip.Addr]time.Time
	waiting map[netip.Addr]map[context.Context]context.CancelCauseFunc
}

// New returns an empty table.
func New() *Table {
	return &Table{until: map[netip.Addr]time.Time{}, waiting: map[netip.Addr]map[context.Context]context.CancelCauseFunc{}}
}

// Add redirects an agent for some time, and interrupts its calls that wait.
func (t *Table) Add(agent netip.Addr, lasts time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until[agent] = time.Now().Add(lasts)
	for _, cancel := range t.waiting[agent] {
		cancel(Err)
	}
}

// Clear lets all agents use this server again.
func (t *Table) Clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.until)
}

// Has reports whether the agent at an address is redirected.
func (t *Table) Has(from net.Addr) bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.until) > 0 && time.Now().Before(t.until[ipOf(from)])
}

// Watch returns a context that also ends when the agent is redirected. It is only for reads, because the agent repeats
// the call. The caller must call release.
func (t *Table) Watch(ctx context.Context, from net.Addr) (_ context.Context, release func()) {
	if t == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	agent := ipOf(from)
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Now().Before(t.until[agent]) {
		cancel(Err)
	}
	if t.waiting[agent] == nil {
		t.waiting[agent] = map[context.Context]context.CancelCauseFunc{}
	}
	t.waiting[agent][ctx] = cancel
	return ctx, func() {
		cancel(nil)
		t.mu.Lock()
		defer t.mu.Unlock()
		if delete(t.waiting[agent], ctx); len(t.waiting[agent]) == 0 {
			delete(t.waiting, agent)
		}
	}
}

// Interrupted reports whether a context of Watch has ended because its agent is redirected.
func Interrupted(ctx context.Context) bool { return errors.Is(context.Cause(ctx), Err) }

func ipOf(from net.Addr) netip.Addr {
	addr, _ := netip.ParseAddrPort(from.String()) // no agent has the invalid address
	return addr.Addr().Unmap()
}
