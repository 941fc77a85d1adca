package sim

import "concord/internal/prng"

var lockWorkloads = []func(*World) []actor{clients, contenders, ttlWriters, numberedWriters, pastUsers, upkeepCheckers}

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
