package sim

import "concord/internal/prng"

// locksSuite tests locks and TTLs beside restores. The usual lock clients take an acknowledged write for final, so they
// cannot run there.
//
// Promise: no restore gives a lock to two clients at once, or lets a session or a key expire too early or too late.
//
// Workloads: contenders that lead for one lock-delay after each acquire, and writers of keys with TTLs, also of keys
// that consist of digits.
//
// Faults: none of its own. The preset restores older and newer archives every few seconds, also into a rebuilt
// cluster.
//
// Checks:
//   - locks: in each state, a new holder has a greater LockIndex than all holders before it, and comes after their
//     lock-delays. A restore keeps a lock that both states give to one session, and all locks in a new cluster
//     (invariants.Holders, in each run with restores). Contenders never lead together, and no session expires early.
//   - keys with TTL: no key expires early.
//   - expiry: sessions, lock-delays and keys expire within the deadlines of upkeepSuite.
var locksSuite = &suite{
	key: "locks",
	workloads: []workload{clients, {make: contenders}, {make: ttlWriters}, {make: numberedWriters}, pastUsers,
		{make: expiryCheckers}, listUsers},
	common:  commonChecks{keepsEntryChecks: true},
	needs:   []string{"restores"},
	refuses: []string{"upkeep", "procedures", "upgrade.from"},
	uses:    []string{"restores"},
}

// restoringLocks is the preset in which operators restore archives while clients hold locks and rely on TTLs.
func restoringLocks(seed uint64) Options {
	r := prng.New(seed).Fork("options/locks")
	o := base("locks", seed, r)
	o.Locks, o.Restores = true, true
	o.Servers, o.Agents, o.Clients, o.Watchers, o.Think = 3, r.IntN(2), 1, 0, second
	o.Duration = r.Duration(25*second, 35*second)
	o.Faults.Every["save"], o.Faults.Every["restore"] = r.Duration(second, 3*second), r.Duration(second, 7*second)
	for _, kind := range []string{"rebuild", "crash-leader", "crash-writing", "power-loss", "partition", "pause",
		"transfer", "wipe"} {
		if every := r.Duration(10*second, 20*second); r.Chance(1, 4) {
			o.Faults.Every[kind] = every
		}
	}
	return o
}
