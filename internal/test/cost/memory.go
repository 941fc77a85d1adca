package cost

import "runtime"

// Allocated is how many bytes the process allocates while f runs. A test that calls it must not be parallel.
func Allocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}
