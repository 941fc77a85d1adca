package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/catalog/level"
	"concord/internal/prng"
	"concord/raft"
	"concord/sim/invariants"
	"concord/wire"
)

// upgradeFaultKinds are what an operator does during an upgrade, at any moment and in any order.
var upgradeFaultKinds = []faultKind{
	{"upgrade", 500 * ms, 1200 * ms, (*nemesis).upgrade},
	{"upgrade-all", 3 * second, 10 * second, (*nemesis).upgradeAll},
	{"rollback", 1500 * ms, 4 * second, (*nemesis).rollBack},
	{"finish", second, 5 * second, (*nemesis).finish},
	{"cut-finish", 2 * second, 8 * second, (*nemesis).cutFinish},
}

// upgrading is the preset of those. In a quarter of its seeds, the operator finishes only after the faults.
func upgrading(seed uint64) Options {
	r := prng.New(seed).Fork("options/upgrade")
	o := base("upgrade", seed, r)
	o.Upgrade = Upgrade{From: level.Name(level.Concord2), RecordsLevels: r.Chance(1, 4)}
	if r.Chance(1, 2) {
		o.Upgrade.From = level.Name(level.Concord3)
	}
	if r.Fork("last release").Chance(1, 4) {
		o.Upgrade.From = level.Name(level.Concord4)
	}
	o.Agents, o.Clients, o.Watchers, o.Think = r.IntN(2), 2, r.IntN(2), 400*ms
	o.Duration, o.ChunkBytes = r.Duration(12*second, 20*second), 2048<<r.IntN(5)
	o.ACLs, o.Restores, o.Faults.LossPercent = r.Chance(1, 4), r.Chance(1, 5), r.Uint64N(20)
	for _, k := range upgradeFaultKinds {
		o.Faults.Every[k.name] = r.Duration(k.lo, k.hi)
	}
	if r.Chance(1, 2) {
		delete(o.Faults.Every, "cut-finish")
		if r.Chance(1, 2) {
			delete(o.Faults.Every, "finish")
		}
	}
	if r.Chance(2, 3) {
		delete(o.Faults.Every, "upgrade-all")
	} else if r.Chance(1, 2) { // so a leader of this release may never have heard the former one
		delete(o.Faults.Every, "upgrade")
		o.Faults.Every["replace"] = r.Duration(second, 3*second)
	}
	if o.Restores {
		o.Faults.Every["save"], o.Faults.Every["restore"] = 3*second, r.Duration(4*second, 10*second)
	}
	for _, kind := range []string{"crash", "crash-leader", "power-loss", "partition", "isolate-leader", "one-way",
		"pause", "hold", "transfer", "replace", "wipe", "leave"} {
		if every := r.Duration(3*second, 10*second); r.Chance(1, 3) && o.Faults.Every[kind] == 0 {
			o.Faults.Every[kind] = every
		}
	}
	return o
}

// upgrade is the state of a cluster's upgrade.
type upgrade struct {
	*invariants.Upgrade
	w           *World
	former      uint8
	formerTerms map[uint64]bool // whose leader had a release that records no levels
	onFinishing func()          // is called once, when a leader first sends the entry that finishes the upgrade
}

// newUpgrade returns nil if the run has none.
func newUpgrade(w *World) *upgrade {
	former := level.Named(w.Options.Upgrade.From)
	if former == 0 {
		return nil
	}
	u := &upgrade{Upgrade: invariants.NewUpgrade(former), w: w, former: former, formerTerms: map[uint64]bool{}}
	w.conditions = append(w.conditions, u.upgradeStragglers)
	return u
}

// ofNewServer is the release of a server with a new ID. The founders have the former one, and later ones have either.
func (u *upgrade) ofNewServer(h *Host) uint8 {
	if h.generation == 1 {
		return u.former
	}
	has := u.former
	if u.w.nemesis.over || h.rng.Chance(1, 2) {
		has = level.Newest
	}
	u.cover(fmt.Sprintf("an empty server of %s starts %s", u.nameOf(has), u.phase()))
	return has
}

// install gives a server another release, and stops it if it runs.
func (u *upgrade) install(h *Host, has uint8) {
	h.crash("gets " + level.Name(has))
	u.Installed(h.raftID(), has)
}

// upgradeStragglers upgrades all servers if the rollback may have ended. No other one could join the cluster then.
func (u *upgrade) upgradeStragglers() {
	for _, h := range u.w.hosts[:u.w.Options.Servers] {
		if !u.MayRollBack() && u.Runs(h.raftID()) != level.Newest {
			u.install(h, level.Newest)
		}
	}
}

// running lists the servers that have a release.
func (u *upgrade) running(has uint8) []*Host {
	return slices.DeleteFunc(slices.Clone(u.w.hosts[:u.w.Options.Servers]), func(h *Host) bool {
		return u.Runs(h.raftID()) != has
	})
}

func (n *nemesis) upgrade(r *prng.Rand) string {
	return n.changeRelease(r, n.w.upgrade.former, level.Newest)
}

// upgradeAll stops all servers, and starts them with this release.
func (n *nemesis) upgradeAll(r *prng.Rand) string {
	former := n.w.upgrade.running(n.w.upgrade.former)
	if len(former) == 0 {
		return ""
	}
	all := n.powerLoss(r)
	for _, h := range former {
		n.w.upgrade.install(h, level.Newest)
	}
	return all
}

func (n *nemesis) rollBack(r *prng.Rand) string {
	if !n.w.upgrade.MayRollBack() { // `upgrade finish` ends the promise of a rollback
		return ""
	}
	return n.changeRelease(r, level.Newest, n.w.upgrade.former)
}

// changeRelease takes any server that has one release, and gives it the other. One that is down stays so until its
// fault ends.
func (n *nemesis) changeRelease(r *prng.Rand, from, to uint8) string {
	u := n.w.upgrade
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
	h := n.w.upgrade.anyUpgraded(r)
	if h == nil {
		return ""
	}
	n.w.upgrade.finish(h, func(*wire.Response) {})
	return "at " + h.name
}

// cutFinish asks to finish. The next leader that agrees fails as its entry leaves, or just after.
func (n *nemesis) cutFinish(r *prng.Rand) string {
	strike := func(fault func(*prng.Rand) string) {
		if !n.over && fault(r) != "" {
			n.w.upgrade.cover("a leader fails while it finishes")
		}
	}
	n.w.upgrade.onFinishing = func() {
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
	if u == nil || u.onFinishing == nil {
		return
	}
	m, _ := wire.DecodeRaft(payload) // its receiver would complain
	if slices.ContainsFunc(m.Entries, func(e raft.Entry) bool {
		record, err := wire.DecodeLevels(e.Data)
		return err == nil && record.Final && record.Allowed > u.former
	}) {
		strike := u.onFinishing
		u.onFinishing = nil
		strike()
	}
}
