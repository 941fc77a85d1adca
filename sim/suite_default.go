package sim

// defaultSuite runs if no other suite is on. It is that of `go test ./sim -seed=N`.
//
// Promise: under all faults, the cluster is linearizable and converges, and each feature keeps its own invariant.
//
// Workloads: clients of all features, each in a file actor_*.go.
//
// Faults: none of its own. Its presets differ in the engine's faults that they choose, and in the network.
//
// Checks: the promises in check_promises.go.
var defaultSuite = &suite{
	workloads: []workload{clients, watchers, {make: eventSenders}, {make: keyRotators}, {make: scenarios},
		{make: lockClients}, {make: ttlWriters}, {make: queryClients}, {make: permissionActors}, {make: tokenIssuers},
		{make: authorityCreators}, {make: loginClients}, {make: changeReaders}, {make: entryWriters},
		{make: peeringClients}, {make: impatientWriters}, {make: onOffWriters}, foreignPools, {make: secondaryWriters},
		bulkWriters, {make: forwardedWriters}, {make: replicaCheckers}, pastUsers, {make: useRecorders}, tokenHosts,
		listUsers},
}
