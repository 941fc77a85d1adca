package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog/level"
	"concord/internal/prng"
	"concord/raft"
)

// upgradeFaultKinds are what an operator does during an upgrade, at any moment and in any order.
var upgradeFaultKinds = []faultKind{
	{"upgrade", 500 * ms, 1200 * ms, (*nemesis).upgrade},
	{"upgrade-all", 3 * second, 10 * second, (*nemesis).upgradeAll},
	{"rollback", 1500 * ms, 4 * second, (*nemesis).rollBack},
	{"finish", second, 5 * second, (*nemesis).finish},
	{"cut-finish", 2 * second, 8 * second, (*nemesis).cutFinish},
}

func (n *nemesis) upgrade(r *prng.Rand) string {
	return n.changeRelease(r, formerLevel, level.Newest)
}

// upgradeAll stops all servers, and starts them with this release.
func (n *nemesis) upgradeAll(r *prng.Rand) string {
	former := n.w.upgrade().running(formerLevel)
	if len(former) == 0 {
		return ""
	}
	all := n.powerLoss(r)
	for _, h := range former {
		n.w.upgrade().install(h, level.Newest)
	}
	return all
}

func (n *nemesis) rollBack(r *prng.Rand) string {
	if !n.w.upgrade().MayRollBack() { // `upgrade finish` ends the promise of a rollback
		return ""
	}
	return n.changeRelease(r, level.Newest, formerLevel)
}

// changeRelease takes any server that has the release from, and gives it the release to. A server that is down stays
// down until its fault ends.
func (n *nemesis) changeRelease(r *prng.Rand, from, to uint8) string {
	u := n.w.upgrade()
	servers := u.running(from)
	if len(servers) == 0 {
		return ""
	}
	h, state := servers[r.IntN(len(servers))], "runs"
	switch {
	case h.state == hostDown:
		state = "is down"
	case n.w.net.hinders(h.index):
		state = "has a faulty link"
	}
	u.cover(fmt.Sprintf("a server that %s gets %s", state, u.nameOf(to)))
	if h.state != hostDown {
		most := []time.Duration{300 * ms, 300 * ms, 3 * second}[r.IntN(3)]
		n.lasts(r, 20*ms, most, h.restart)
	}
	u.install(h, to)
	return h.name + " to " + level.Name(to)
}

func (n *nemesis) finish(r *prng.Rand) string {
	h := n.w.upgrade().anyUpgraded(r)
	if h == nil {
		return ""
	}
	n.w.upgrade().finish(h, func(*wire.Response) {})
	return "at " + h.name
}

// cutFinish asks to finish. The next leader that agrees fails as its entry leaves, or just after.
func (n *nemesis) cutFinish(r *prng.Rand) string {
	strike := func(fault func(*prng.Rand) string) {
		if !n.over && fault(r) != "" {
			n.w.upgrade().cover("a leader fails while it finishes")
		}
	}
	n.w.upgrade().onFinishing = func() {
		if r.Chance(1, 2) {
			strike(n.isolateLeader)
			return
		}
		fault := []func(*prng.Rand) string{n.isolateLeader, n.crashLeader, n.longOutage}[r.IntN(3)]
		n.w.After(r.Duration(0, 4*n.w.faults.Latency), "cut-finish", -1, func() { strike(fault) })
	}
	return n.finish(r)
}

// longOutage crashes all servers for longer than a request waits for a leader.
func (n *nemesis) longOutage(r *prng.Rand) string {
	for _, h := range n.w.hosts[:n.w.Options.Servers] {
		n.crashFor(r, h, 8*second, 10*second)
	}
	return "all servers"
}

// sending sees each message of Raft before it leaves.
func (u *upgrade) sending(payload []byte) {
	if u.onFinishing == nil {
		return
	}
	m, _ := wire.DecodeRaft(payload) // its receiver would complain
	if slices.ContainsFunc(m.Entries, func(e raft.Entry) bool {
		record, err := wire.DecodeLevels(e.Data)
		return err == nil && record.Final && record.Allowed > formerLevel
	}) {
		strike := u.onFinishing
		u.onFinishing = nil
		strike()
	}
}
