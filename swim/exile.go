package swim

import (
	"slices"

	"concord/internal/prng"
)

// exiles are failed members that this member forgot after Config.ReconnectTimeout. A partition may last longer than
// that. Then each side has forgotten the other, and no member would ever try to reach the other side again. So each
// member keeps some addresses, and contacts one now and then.
type exiles []Peer

// maxExiles bounds the remembered exiles. They are chosen at random, so that the members of a large pool together
// remember many.
const maxExiles = 32

// add remembers a failed member just before it is forgotten.
func (x *exiles) add(c *Update, rng *prng.Rand) { x.keep(peerOf(c), rng) }

func (x *exiles) keep(p Peer, rng *prng.Rand) {
	p.Lost = true
	if x.remove(p.Name); len(*x) < maxExiles {
		*x = append(*x, p)
	} else {
		(*x)[rng.IntN(maxExiles)] = p
	}
}

// remove forgets the exile of that name, because it is back.
func (x *exiles) remove(name string) {
	if i, last := slices.IndexFunc(*x, func(e Peer) bool { return e.Name == name }), len(*x)-1; i >= 0 {
		(*x)[i] = (*x)[last]
		*x = (*x)[:last]
	}
}

// beginAnew forgets all members after a very long sleep. The pool has meanwhile forgotten members that died, and the
// memory of this one would bring them back to life. It asks a few of them for the present list.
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
	n.retries.ask(n.exiles[:min(fewKnocks, len(n.exiles))], false)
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
		n.retries.ask([]Peer{n.exiles[n.rng.IntN(k)]}, false)
	}
}
