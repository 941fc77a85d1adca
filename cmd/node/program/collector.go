package program

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// leastGarbage is how much garbage a heap of some size may gather. With less, a busy server collects too often.
	leastGarbage = 24 << 20
	// The bounds of GOGC. The upper one keeps a small heap small.
	leastGCPercent, mostGCPercent = 25, 200
)

// paceCollector sets GOGC now, and again after each collection.
//
// A collection costs time for the memory that has pointers, but GOGC allows garbage in proportion to all live memory.
// Most of a server's has none: memtables, cached blocks, log entries and encoded responses. A fixed GOGC would triple
// those, and save almost no time.
func paceCollector() {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"},
		{Name: "/gc/scan/total:bytes"}}
	metrics.Read(samples)
	debug.SetGCPercent(gcPercent(samples[0].Value.Uint64()+samples[1].Value.Uint64(), samples[2].Value.Uint64()))
	runtime.AddCleanup(new(*byte), func(struct{}) { paceCollector() }, struct{}{})
}

// gcPercent allows twice as much garbage as a collection has to scan.
func gcPercent(live, scanned uint64) int {
	return int(min(max(100*max(leastGarbage, 2*scanned)/max(live, 1), leastGCPercent), mostGCPercent))
}
