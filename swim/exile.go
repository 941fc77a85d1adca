package swim

import (
	"net/netip"
	"slices"

	"concord/internal/prng"
)

// exiles are failed members that this member forgot after Config.ReconnectTimeout. A partition may last longer than
// that. Then each side has forgotten the other, and no member would ever try to reach the other side again. So each
// member keeps some addresses, and contacts one now and then.
type exiles []exile

type exile struct {
	name, id string
	addr     netip.AddrPort
}

// maxExiles bounds the remembered exiles. They are chosen at random, so that the members of a large pool together
// remember many.
const maxExiles = 32

// add remembers a failed member just before it is forgotten.
func (x *exiles) add(c *Update, rng *prng.Rand) {
	if x.remove(c.Name); len(*x) < maxExiles {
		*x = append(*x, exile{c.Name, c.ID, c.Addr})
	} else {
		(*x)[rng.IntN(maxExiles)] = exile{c.Name, c.ID, c.Addr}
	}
}

// remove forgets the exile of that name, because it is back.
func (x *exiles) remove(name string) {
	if i, last := slices.IndexFunc(*x, func(e exile) bool { return e.name == name }), len(*x)-1; i >= 0 {
		(*x)[i] = (*x)[last]
		*x = (*x)[:last]
	}
}

// wakeCalls is how many exiles this member contacts at once after a long sleep.
const wakeCalls = 3

// beginAnew forgets all members after a very long sleep. The pool has meanwhile forgotten members that died, and the
// memory of this one would bring them back to life. It does a push/pull with some of them.
func (n *Node) beginAnew() {
	n.identity.born = n.now
	for _, list := range []listID{gone, recent, live} {
		for len(n.members.lists[list]) > 0 {
			m := n.members.at(0, list)
			if list == live {
				n.exiles.add(m.claim, n.rng)
			}
			n.reap(m)
		}
	}
	n.rng.Shuffle(len(n.exiles), func(i, j int) { n.exiles[i], n.exiles[j] = n.exiles[j], n.exiles[i] })
	if n.members.leaving() {
		return
	}
	for _, e := range n.exiles[:min(wakeCalls, len(n.exiles))] {
		n.sync.exchange(e.addr, e.name, e.id)
	}
}

// reconnect tries to reach a failed member, and an exile. All members together contact each failed one about once in
// each interval, and one exile, however large the pool is. This reunites the parts after a partition.
func (n *Node) reconnect() {
	if n.members.failed+len(n.exiles) == 0 || n.members.leaving() {
		return
	}
	n.timers.Set(timerReconnect, n.now+n.cfg.ReconnectInterval)
	if m := n.members.anyFailed(n.rng); m != nil {
		n.sync.exchange(m.claim.Addr, m.claim.Name, m.claim.ID)
	}
	if k := len(n.exiles); k > 0 && n.rng.Chance(1, uint64(n.NumAlive())) {
		e := n.exiles[n.rng.IntN(k)]
		n.sync.exchange(e.addr, e.name, e.id)
	}
}
