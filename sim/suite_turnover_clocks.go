package sim

import (
	"fmt"
	"time"

	"concord/internal/prng"
)

// wallFaultKinds move a wall clock far from its monotonic clock. Most workloads rely on right wall clocks, so only the
// preset turnover has them.
var wallFaultKinds = []faultKind{
	{"wall-step", 4 * second, 10 * second, (*nemesis).wallStep},
	{"suspend", 10 * second, 25 * second, (*nemesis).suspend},
}

// wallStep sets a wall clock back or ahead, until the host restarts.
func (n *nemesis) wallStep(r *prng.Rand) string {
	h, by := n.any(r), r.Duration(second, pick(r, 10*second, time.Hour))*pick[time.Duration](r, -1, 1)
	if h.state != hostUp {
		return ""
	}
	h.wall.Change(n.w.Now(), h.wall.Rate(), by)
	return fmt.Sprintf("%s by %v", h.name, by)
}

// suspend stops a client agent's machine and its monotonic clock, often for longer than the agent has run.
func (n *nemesis) suspend(r *prng.Rand) string {
	h, length := n.anyClientAgent(r), r.Duration(5*second, 30*second)
	if h == nil || h.state != hostUp {
		return ""
	}
	h.pause()
	h.changeClock(0, 0)
	h.beginSpan("paused", "suspended")
	text := n.cutAll(r, length, length, fmt.Sprintf("%s for %v", h.name, length),
		n.between(func(a, b int) bool { return n.w.hosts[a] == h || n.w.hosts[b] == h }))
	epoch := h.epoch
	n.lasts(r, length, length, func() {
		if h.epoch == epoch && h.state == hostPaused {
			h.changeClock(h.drift, 0)
			h.resume()
		}
	})
	return text
}
