package sim

import (
	"fmt"
	"slices"

	"concord/catalog/level"
	"concord/internal/prng"
	"concord/sim/invariants"
)

// upgradeSuite tests upgrades and rollbacks. A leader knows the other servers' releases only from old messages. The
// dangerous moments are short: a server is rolled back while it is down, or a leader fails while it finishes the upgrade.
//
// Promise: each server can read the log, only an operator's finish ends the rollback, and the status says whether it has.
//
// Workloads: the former release founds the cluster. A client uses the features of both releases all the time,
// and an operator watches the status. The other workloads know that a cluster may refuse what needs a later release.
//
// Faults are the operator's steps. The preset has them among crashes, partitions, late messages and restores, and a
// server that replaces another has either release.
//   - upgrade, rollback: one server gets the other release, also while it is down or cut off. The operator rolls back
//     only if each finish so far has failed.
//   - upgrade-all: all servers stop, and start upgraded.
//   - finish: any upgraded agent is asked to finish, whatever the servers run.
//   - cut-finish: the same. As the entry leaves the leader, or just after, the leader is cut off or crashes, or all
//     servers crash.
//
// Checks (invariants.Upgrade) follow from the committed log, the installed releases and the operator's responses, and
// not from what a server believes:
//   - upgrade: no entry is above the former release's level before the entry that finishes the upgrade. That entry
//     needs a request that has not failed, and a request succeeds only after it. Each server of the configuration, up
//     or down, can read the log.
//   - upgrade status: the leader's status promises no rollback that the log has ended. A follower's status denies no
//     rollback that is possible.
//   - upgrade progress: after the faults, the cluster accepts the former release's features within 20 seconds, as it is
//     and with all servers upgraded. Then the finish succeeds, and so does every feature.
//
// A server of the former release is this release's node with a lower Config.Level. So the suite tests the gate, and not
// the code of that release. It has one datacenter, so replication and peering do not meet the gate.
var upgradeSuite = &suite{
	key:       "upgrade.from",
	workloads: []workload{clients, watchers, pastUsers, {make: useRecorders}, {make: upgradeActors}, listUsers},
	faults:    upgradeFaultKinds,
	refuses:   []string{"clusters", "liveness_ns", "remote.servers"},
	uses:      []string{"restores"},
	validate:  Options.validateUpgrade,
	requires: func(o Options) []requirement {
		return []requirement{{[]string{"rebuild"}, "upgrade off", o.Upgrade.From == ""}}
	},
	setUp: setUpUpgrade,
	promises: map[string]promise{
		"upgrade": {Correctness, "Only an operator's finish ends the rollback, and its response says whether it has. " +
			"Each server of the configuration, up or down, can read the log."},
		"upgrade status": {Correctness, "The leader's status promises no rollback that the log has ended, " +
			"and a follower's denies none that is possible."},
		"upgrade progress": {Liveness, "A healed cluster accepts all that its former release could do. " +
			"Once all servers are upgraded, the finish succeeds, and every feature is accepted."},
	},
}

// formerLevel is what the servers of the former release claim. It is always below this release's level, because an
// upgrade between two releases of one format would not meet the gate.
const formerLevel = level.Newest - 1

// formerRelease is the one release that a run upgrades from. Saved runs may name an older one, and mean the same.
var formerRelease = level.Name(level.Required)

func (o Options) validateUpgrade() error {
	if from := o.Upgrade.From; from != "" && from != formerRelease && !level.Before(from, formerRelease) {
		return fmt.Errorf("options.upgrade.from must be %s, not %.40q", formerRelease, from)
	}
	return nil
}

// upgrading is the suite's preset. In a quarter of its seeds, the operator finishes only after the faults.
func upgrading(seed uint64) Options {
	r := prng.New(seed).Fork("options/upgrade")
	o := base("upgrade", seed, r)
	o.Upgrade.From = formerRelease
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
	onFinishing func() // is called once, when a leader first sends the entry that finishes the upgrade
}

func (w *World) upgrade() *upgrade { return stateOf[upgrade](w) }

func setUpUpgrade(w *World) {
	u := w.upgrade()
	*u = upgrade{Upgrade: invariants.NewUpgrade(formerLevel), w: w}
	w.conditions = append(w.conditions, u.upgradeStragglers)
	w.hooks.beforeBoot.add(u.boots)
	w.hooks.onElected.add(u.elected)
	w.hooks.onSend.add(u.sending)
	w.hooks.onEntry.add(u.committed)
}

// boots gives a server the release that is installed on its host.
func (u *upgrade) boots(h *Host) {
	if !h.server {
		return
	}
	if u.Runs(h.raftID()) == 0 {
		u.Installed(h.raftID(), u.ofNewServer(h))
	}
	h.level, h.oldestLevel = u.Runs(h.raftID()), formerLevel
}

// ofNewServer is the release of a server with a new ID. The founders have the former release, and later servers
// have either release.
func (u *upgrade) ofNewServer(h *Host) uint8 {
	if h.generation == 1 {
		return formerLevel
	}
	has := uint8(formerLevel)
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
