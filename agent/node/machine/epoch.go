package machine

import (
	"hash/fnv"

	"concord/catalog"
	"concord/raft"
)

// setEpoch publishes the epoch of a state, before readers can see that state. It follows from what every release keeps,
// so servers of all releases have the same one.
func (m *Machine) setEpoch(c raft.Configuration, l lineage) {
	e := catalog.Epoch{Restore: l.floor}
	if c.Cluster != "" {
		e.Cluster = EpochOfCluster(c.Cluster)
	}
	m.epoch.Store(&e)
}

// EpochOfCluster is the field Cluster in the epochs of the cluster with an ID.
func EpochOfCluster(id string) uint64 {
	sum := fnv.New64a()
	sum.Write([]byte(id))
	return max(1, sum.Sum64())
}

// EpochAt is the epoch of the state that a read has just seen, by the index that the read returned. If a restore came
// meanwhile, it is merely an earlier epoch than the present one. Any goroutine may call it.
func (m *Machine) EpochAt(index uint64) catalog.Epoch {
	e := *m.epoch.Load()
	if index < e.Restore {
		e.Restore = 0
	}
	return e
}
