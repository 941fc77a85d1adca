package mutants

import "slices"

// All returns every mutant that the simulator and the explorer hunt.
func All() []Mutant {
	return slices.Concat(elections, replication, reads, membership, snapshots, storage, proposals, data, watching, gossip,
		duties, events, connections, datacenters, poolsOnly, secrets, identity, permissions, exactlyOnce, foreign, testimonies,
		restores, history, syncTokens, starts, addresses, upgrades, overload, upkeep, ailing, lists, stateless, damagedStates,
		fleet, space, rollbacks, published, blind)
}
