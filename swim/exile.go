package swim

import "net/netip"

// Exiles are failed members that this member forgot after Config.ReconnectTimeout. A partition may last longer than
// that. Then each side has forgotten the other, and no member would ever try to reach the other side again. So each
// member keeps some addresses, and asks one now and then.

type exile struct {
	name, id string
	addr     netip.AddrPort
}

// maxExiles bounds the remembered exiles. They are chosen at random, so that the members of a large pool together
// remember many.
const maxExiles = 32

// banish remembers a failed member just before it is forgotten.
func (n *Node) banish(c *Update) {
	e := exile{c.Name, c.ID, c.Addr}
	n.pardon(c.Name)
	if len(n.exiles) < maxExiles {
		n.exiles = append(n.exiles, e)
		return
	}
	n.exiles[n.rng.IntN(maxExiles)] = e
}

// pardon removes the exile of that name, because it is back.
func (n *Node) pardon(name string) {
	for i := range n.exiles {
		if n.exiles[i].name == name {
			last := len(n.exiles) - 1
			n.exiles[i] = n.exiles[last]
			n.exiles = n.exiles[:last]
			return
		}
	}
}

// wakeCalls is how many exiles this member asks at once after a long sleep.
const wakeCalls = 3

// beginAnew forgets all members after a very long sleep. The pool has meanwhile forgotten members that died, and the
// memory of this one would bring them back to life. It asks some of them for the present members.
func (n *Node) beginAnew() {
	n.born = n.now
	for list := lists; list > live; {
		list--
		for len(n.members.lists[list]) > 0 {
			m := n.members.at(0, list)
			if list == live {
				n.banish(m.claim)
			}
			n.reap(m)
		}
	}
	n.rng.Shuffle(len(n.exiles), func(i, j int) { n.exiles[i], n.exiles[j] = n.exiles[j], n.exiles[i] })
	if n.members.leaving() {
		return
	}
	for _, e := range n.exiles[:min(wakeCalls, len(n.exiles))] {
		n.exchange(e.addr, e.name, e.id)
	}
}

// reconnect tries to reach a failed member, and an exile. All members together ask each failed one about once in each
// interval, and one exile, however large the pool is. This reunites the parts after a partition.
func (n *Node) reconnect() {
	if n.members.failed+len(n.exiles) == 0 || n.members.leaving() {
		return
	}
	n.timers.Set(timerReconnect, n.now+n.cfg.ReconnectInterval)
	if m := n.members.anyFailed(n.rng); m != nil {
		n.exchange(m.claim.Addr, m.claim.Name, m.claim.ID)
	}
	if k := len(n.exiles); k > 0 && n.rng.Chance(1, uint64(n.NumAlive())) {
		e := n.exiles[n.rng.IntN(k)]
		n.exchange(e.addr, e.name, e.id)
	}
}
