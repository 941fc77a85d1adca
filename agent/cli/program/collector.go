package program

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// leastGarbage is how much garbage a heap of some size may gather. With less, a busy server collects too often.
	leastGarbage = 24 << 20
	// The bounds of GOGC. The upper one keeps a small heap small.
	leastGCPercent, mostGCPercent = 25, 200
	// From rushRate bytes a second on, collections are rushPause apart, unless that takes more than mostRushGarbage,
	// or more than rushObjects. So many small objects fit into leastGarbage.
	rushRate        = 128 << 20
	rushPause       = 500 * time.Millisecond
	mostRushGarbage = 160 << 20
	rushObjects     = 32 << 10
)

// paceCollector sets GOGC now, and again after each collection.
//
// A collection costs time for the memory that has pointers, but GOGC allows garbage in proportion to all live memory.
// Most of a server's has none: memtables, cached blocks, log entries and encoded responses. A fixed GOGC would triple
// those, and save almost no time.
func paceCollector() { paceAfter(allocation{}) }

// allocation is how much the program had allocated at a time.
type allocation struct {
	at             time.Time
	bytes, objects uint64
}

func paceAfter(last allocation) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"},
		{Name: "/gc/scan/total:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/allocs:objects"}}
	metrics.Read(samples)
	live := samples[0].Value.Uint64() + samples[1].Value.Uint64()
	now := allocation{time.Now(), samples[3].Value.Uint64(), samples[4].Value.Uint64()}
	meanSize := (now.bytes - last.bytes) / max(now.objects-last.objects, 1)
	rate := float64(now.bytes-last.bytes) / max(now.at.Sub(last.at), time.Millisecond).Seconds()
	debug.SetGCPercent(max(gcPercent(live, samples[2].Value.Uint64()), rushPercent(live, rate, meanSize)))
	runtime.AddCleanup(new(*byte), paceAfter, now)
}

// gcPercent allows twice as much garbage as a collection has to scan.
func gcPercent(live, scanned uint64) int {
	return int(min(max(100*max(leastGarbage, 2*scanned)/max(live, 1), leastGCPercent), mostGCPercent))
}

// rushPercent allows more garbage while a program allocates very many bytes a second, as it does for large values. It
// would otherwise collect dozens of times a second, and each time scan the stacks of all clients that wait.
func rushPercent(live uint64, rate float64, meanSize uint64) int {
	if rate < rushRate {
		return 0
	}
	garbage := min(rate*rushPause.Seconds(), mostRushGarbage, float64(rushObjects*meanSize))
	return int(100 * garbage / float64(max(live, leastGarbage)))
}
