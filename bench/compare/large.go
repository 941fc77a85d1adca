package main

import (
	"context"
	"crypto/rand"
	"strconv"
	"sync"
	"sync/atomic"

	"concord/bench/cluster"
)

const (
	largeRow   = "large"
	largeValue = 100_000
	largeKeys  = 2000
)

// noise is made once, because random bytes for each write would take CPU time from the servers.
var noise = sync.OnceValue(func() []byte {
	b := make([]byte, 32<<20)
	rand.Read(b)
	return b
})

// randomValue returns the value of the ith write. It is incompressible, and shares nothing with those of the writes
// around it.
func randomValue(i, size int) []byte {
	const step = 100_003 // a prime above largeValue
	return noise()[i*step%(len(noise())-size):][:size]
}

func largeKey(i int) string { return "large/" + strconv.Itoa(i) }

// largePuts writes large values over a fixed set of keys.
func (t *trial) largePuts(ctx context.Context) error {
	keys := t.sized(largeKeys)
	var stored atomic.Int64
	put := t.loadClients(ctx, func(c kvClient, i int) error {
		key := largeKey(i % keys)
		stored.Add(int64(len(key) + largeValue))
		return c.put(key, randomValue(i, largeValue))
	})
	noteDisk := t.watchDisk()
	if err := t.countElections(ctx, func() error { return t.drive(ctx, t.clients, put) }); err != nil {
		return err
	}
	noteDisk(ctx, stored.Load())
	t.Values[peakMemory] = t.leader.PeakMemory()
	return nil
}

// watchDisk begins to count what the servers write. The result first lets them finish their flushes and compactions.
func (t *trial) watchDisk() (note func(ctx context.Context, stored int64)) {
	before := cluster.DiskWritten(t.temp)
	return func(ctx context.Context, stored int64) {
		t.settle(ctx)
		written := cluster.DiskWritten(t.temp) - before
		t.Values[diskBytes] = float64(written) / float64(len(t.cluster.Servers)) / float64(stored)
	}
}

// countElections notes by how much Raft's term grows during a load.
func (t *trial) countElections(ctx context.Context, load func() error) error {
	before, err := t.cluster.Term(ctx)
	if err != nil {
		return err
	}
	if err := load(); err != nil {
		return err
	}
	after, err := t.cluster.Term(ctx)
	t.Values[elections] = float64(after - before)
	return err
}
