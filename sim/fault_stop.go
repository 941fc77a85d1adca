package sim

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/replica/receipts"
	"concord/sim/virtual"
)

// longStop pauses a host with both its clocks, while its writes are applied and their responses are under way. It goes
// on only when their receipts have expired, and then retries writes that seem young. Other pauses end too soon for that.
var longStop = faultKind{"long-stop", 3 * second, 6 * second, (*nemesis).stopBeforeResponses}

// longStopLasts outlasts both generations of receipts.
const longStopLasts = 2*receipts.Retention + 15*second

// stopping is the preset of longStop. Its runs are long, so its clients are slow.
func stopping(seed uint64) Options {
	r := prng.New(seed).Fork("options/stops")
	o := base("stops", seed, r)
	o.Servers, o.Agents, o.Clients, o.Watchers = 3, 2, 3, 0
	o.Duration, o.Think = longStopLasts+25*second, 2*second
	o.Faults.Every[longStop.name] = r.Duration(longStop.lo, longStop.hi)
	o.Faults.Every["transfer"] = r.Duration(10*second, 40*second)
	return o
}

// mayStop spares the leader, a quorum and the last client agent, so that writes go on and receipts expire.
func (w *World) mayStop(h *Host) bool {
	leader := w.leader()
	if h.state != hostUp || leader == nil || leader == h || leader.state != hostUp {
		return false
	}
	if !h.server {
		return h != w.hosts[len(w.hosts)-1]
	}
	return w.electsWithout(h) && !w.clocksWrongSince(w.Now())
}

func (n *nemesis) stopBeforeResponses(r *prng.Rand) string {
	const delay = 300 * ms
	w, h := n.w, n.any(r)
	if !w.mayStop(h) {
		return ""
	}
	write := func(done func(*wire.Response)) {
		h.request(commandBy(managementSecret, &catalog.KVWrite{Op: catalog.KVSet, Key: "stopped"}), done)
	}
	write(func(*wire.Response) { // the host now knows its server's clock, so the next write is not refused
		if n.over || !w.mayStop(h) {
			return
		}
		for _, from := range w.hosts[:w.Options.Servers] {
			if from != h {
				n.lasts(r, delay, delay, w.net.SlowDown(from.linkTo(h), delay))
			}
		}
		w.After(0, "stop", -1, func() {
			write(func(resp *wire.Response) {
				if resp.Code == wire.Unknown {
					w.cover("a stopped host's write had an unknown outcome")
				}
			})
		})
		w.After(delay/2, "stop", -1, func() {
			if !n.over && w.mayStop(h) {
				n.stopWithClocks(r, h, longStopLasts)
			}
		})
	})
	return h.name
}

// stopWithClocks pauses a host, which loses its connections. In the end its wall clock is corrected, as NTP would do.
func (n *nemesis) stopWithClocks(r *prng.Rand, h *Host, lasts time.Duration) {
	w, epoch := n.w, h.epoch
	h.pause()
	h.beginSpan("paused", "paused with its clocks")
	h.setClocks(0, 0)
	w.net.reset(h)
	if h.server {
		h.lease.wrongUntil = never
	}
	n.lasts(r, lasts, lasts, func() {
		if h.lease.wrongUntil = w.Now(); h.epoch == epoch && h.state == hostPaused {
			h.setClocks(h.drift, 1000)
			h.resume()
		}
	})
	n.lasts(r, lasts+10*second, lasts+10*second, func() { h.wall = virtual.NewClock() })
}
