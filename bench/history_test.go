package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"concord/bench/cluster"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

const (
	mib = 1 << 20

	historyBytes = 16 * mib
	// A round overwrites the keys with this many bytes, and changes a check with every write.
	roundBytes    = 20 * historyBytes
	historyValue  = 64 << 10
	historyWriter = 8 // each has one key, so nearly all of the state is history

	// Under load, the store also has flushed files that wait for a compaction, and the files that one is writing.
	loadBound = 2*historyBytes + 128*mib
	// At rest, a server must come below its bound within restPatience.
	restBound    = historyBytes * 3 / 2
	restPatience = 20 * time.Second
	// emptyBound is for a history that has no values any more.
	emptyBound = historyBytes / 8
)

// BenchmarkHistoryDisk gives the same load to a server with a small history and to one without. It fails if the state
// of the first exceeds that of the second by more than its bounds. -benchtime=10x makes the load ten times as long.
func BenchmarkHistoryDisk(b *testing.B) {
	program, err := cluster.Build(b.Context(), "..", filepath.Join(b.TempDir(), "concord"))
	require.NoError(b, err)
	with, without := startMeasured(b, program, true), startMeasured(b, program, false)
	var peak, peakWithout int64
	for b.Loop() {
		peak, peakWithout = max(peak, with.round()), max(peakWithout, without.round())
		b.Logf("peak so far: %d MiB with the history, %d MiB without", peak/mib, peakWithout/mib)
	}
	b.ReportMetric(float64(peak)/mib, "MiB-peak")
	b.ReportMetric(float64(peakWithout)/mib, "MiB-peak-without")
	require.LessOrEqual(b, peak-peakWithout, int64(loadBound), "under load")

	var status catalog.HistoryStatus
	require.NoError(b, with.Call(b.Context(), "GET", "/v1/history/status", nil, &status))
	for _, budget := range status.Budgets[:2] { // of keys and of checks
		require.InDelta(b, 0.9, float64(budget.Bytes)/float64(budget.MaxBytes), 0.1, "%v fill their budget", budget.Kinds)
	}
	b.ReportMetric(float64(without.size())/mib, "MiB-idle-without")
	with.shrinks("idle", without.size()+restBound)
	require.NoError(b, with.Call(b.Context(), "DELETE", "/v1/history?prefix=", nil, nil))
	with.shrinks("purged", without.size()+restBound)
	with.record(false)
	with.shrinks("off", without.size()+emptyBound)
}

// measured is a server whose state on disk is measured.
type measured struct {
	*cluster.Process
	b *testing.B
}

func startMeasured(b *testing.B, program cluster.Program, history bool) measured {
	c, err := cluster.Start(b.Context(), program, cluster.Options{Servers: 1})
	require.NoError(b, err)
	b.Cleanup(c.Close)
	m := measured{c.Servers[0], b}
	m.record(history)
	return m
}

func (m measured) record(on bool) {
	entry := fmt.Appendf(nil, `{"Kind": "history", "Enabled": %t, "MaxBytes": %d}`, on, historyBytes)
	require.NoError(m.b, m.Call(m.b.Context(), "PUT", "/v1/config", entry, nil))
}

// size is that of the state's files. The Raft log has its own bound.
func (m measured) size() (sum int64) {
	filepath.WalkDir(filepath.Join(m.Dir, "data", "server", "state"), func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // a compaction has removed it
		}
		if info, err := e.Info(); err == nil {
			sum += info.Size()
		}
		return nil
	})
	return sum
}

// round writes roundBytes, and returns the greatest size that it has seen meanwhile.
func (m measured) round() (peak int64) {
	writers, ctx := errgroup.WithContext(m.b.Context())
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for sleep.For(ctx, 20*time.Millisecond) {
			peak = max(peak, m.size())
		}
	})
	for w := range historyWriter {
		writers.Go(func() error { return m.write(ctx, w) })
	}
	err := writers.Wait()
	sampler.Wait()
	require.NoError(m.b, err)
	require.Positive(m.b, peak)
	return peak
}

func (m measured) write(ctx context.Context, writer int) error {
	value := make([]byte, historyValue)
	for i := range roundBytes / historyValue / historyWriter {
		rand.Read(value) // so that it cannot be compressed
		if err := m.Call(ctx, "PUT", fmt.Sprint("/v1/kv/load/", writer), value, nil); err != nil {
			return err
		}
		check := fmt.Appendf(nil, `{"Node": "n%d", "Address": "192.0.2.1", "Check": {"Name": "flaps", "Status": %q,
			"Output": "%x"}}`, writer, []string{"passing", "critical"}[i%2], value[:1024])
		if err := m.Call(ctx, "PUT", "/v1/catalog/register", check, nil); err != nil {
			return err
		}
	}
	return nil
}

// shrinks waits until the state is within a bound, and reports its size.
func (m measured) shrinks(phase string, bound int64) {
	ctx, cancel := context.WithTimeout(m.b.Context(), restPatience)
	defer cancel()
	for m.size() > bound && sleep.For(ctx, 100*time.Millisecond) {
	}
	size := m.size()
	m.b.ReportMetric(float64(size)/mib, "MiB-"+phase)
	m.b.Logf("%s: %.1f MiB", phase, float64(size)/mib)
	assert.LessOrEqual(m.b, size, bound, phase)
}
