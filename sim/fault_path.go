package sim

import (
	"fmt"
	"time"

	"concord/internal/prng"
)

// pathFaultKinds are the faults of a run with Network.TCP.
var pathFaultKinds = []faultKind{
	{"long-partition", 20 * second, 60 * second, (*nemesis).longPartition},
	{"one-link", 5 * second, 20 * second, (*nemesis).oneLink},
	{"half-open", 5 * second, 20 * second, (*nemesis).halfOpen},
	{"vanish", 10 * second, 30 * second, (*nemesis).vanish},
	{"no-udp", 10 * second, 30 * second, (*nemesis).noUDP},
	{"lossy", 8 * second, 20 * second, (*nemesis).lossy},
	{"thin-link", 8 * second, 20 * second, (*nemesis).thinLink},
}

// longPartition cuts one or two hosts off, often for longer than every timeout of connections and requests.
func (n *nemesis) longPartition(r *prng.Rand) string {
	a, b := n.victim(r), n.any(r)
	away := func(i int) bool { return n.w.hosts[i] == a || n.w.hosts[i] == b }
	return n.cutAll(r, 10*second, 90*second, "{"+a.name+" "+b.name+"} apart from the others",
		n.between(func(i, j int) bool { return away(i) != away(j) }))
}

func (n *nemesis) oneLink(r *prng.Rand) string {
	a, b := n.victim(r), n.any(r)
	if a == b {
		return ""
	}
	l := a.linkTo(b)
	return n.cutAll(r, 5*second, 40*second, "no link "+a.name+" - "+b.name, []link{l, l.Reverse()})
}

// halfOpen makes a NAT forget the connections of one host, or of all. New connections work.
func (n *nemesis) halfOpen(r *prng.Rand) string {
	hosts, text := n.some(r)
	for _, h := range hosts {
		n.w.net.forget(h)
	}
	return "a NAT forgets the connections of " + text
}

func (n *network) forget(h *Host) {
	for _, s := range n.endsAt(h) {
		s.conn.forgotten = true
	}
}

// some is one host or, in one of three cases, all.
func (n *nemesis) some(r *prng.Rand) ([]*Host, string) {
	if r.Chance(1, 3) {
		return n.w.hosts, "all"
	}
	h := n.victim(r)
	return []*Host{h}, h.name
}

// vanish switches a machine off. Unlike a killed process, it resets no connection and refuses none.
func (n *nemesis) vanish(r *prng.Rand) string {
	h, d := n.victim(r), r.Duration(second, 20*second)
	if h.state == hostDown {
		return ""
	}
	n.cutAll(r, d, d, h.name+" is off", n.between(func(a, b int) bool { return n.w.hosts[a] == h || n.w.hosts[b] == h }))
	return n.crashFor(r, h, d, d)
}

func (n *nemesis) noUDP(r *prng.Rand) string {
	hosts, text := n.some(r)
	n.during(r, 5*second, 40*second, "no UDP for "+text, n.w.net.blockUDP(hosts))
	return text
}

func (n *nemesis) lossy(r *prng.Rand) string {
	hosts, text := n.some(r)
	percent := 5 + r.Uint64N(21)
	text = fmt.Sprintf("%d %% loss at %s", percent, text)
	n.during(r, 2*second, 10*second, text, n.w.net.addLoss(hosts, percent))
	return text
}

func (n *nemesis) thinLink(r *prng.Rand) string {
	h, rate := n.victim(r), 32<<10<<r.IntN(5)
	if n.w.net.IsThrottled(h.index) {
		return ""
	}
	text := fmt.Sprintf("%s behind %d KiB/s", h.name, rate>>10)
	n.during(r, 2*second, 15*second, text, n.w.net.Throttle(h.index, rate))
	return text
}

// during shows a fault of the network in the report, and undoes it after a while.
func (n *nemesis) during(r *prng.Rand, lo, hi time.Duration, text string, undo func()) {
	end := n.w.span("network", "slow", text)
	n.lasts(r, lo, hi, func() {
		undo()
		end()
	})
}

// blockUDP drops the datagrams of hosts until the returned function is called.
func (n *network) blockUDP(hosts []*Host) func() { return atEach(hosts, n.BlockUDP) }

// addLoss makes hosts lose a share of all arriving packets until the returned function is called.
func (n *network) addLoss(hosts []*Host, percent uint64) func() {
	return atEach(hosts, func(host int) func() { return n.Lose(host, percent) })
}

func atEach(hosts []*Host, fault func(host int) (undo func())) (undo func()) {
	var undos []func()
	for _, h := range hosts {
		undos = append(undos, fault(h.index))
	}
	return func() {
		for _, undo := range undos {
			undo()
		}
	}
}

// impose sets up the conditions of Options.Network. They last from the start until everything is repaired.
func (w *World) impose() {
	o, n, servers := w.Options.Network, w.net, w.hosts[:w.Options.Servers]
	if o.NoUDP {
		w.conditions = append(w.conditions, n.blockUDP(w.hosts))
	}
	if o.LossPercent > 0 {
		w.conditions = append(w.conditions, n.addLoss(w.hosts, o.LossPercent))
	}
	for _, h := range servers[:min(o.Thin, len(servers))] {
		w.conditions = append(w.conditions, n.Throttle(h.index, o.Bandwidth))
	}
	if o.Far > 0 {
		for _, l := range w.nemesis.between(func(a, b int) bool { return max(a, b) < len(servers) }) {
			w.conditions = append(w.conditions, n.SlowDown(l, o.Far))
		}
	}
}
