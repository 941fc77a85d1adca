package coordinate

import "slices"

// recent has the latest values of a series. It keeps them sorted, because each probe needs their quantiles.
type recent struct{ values, sorted [window]float64 }

// add takes in the value that follows seen others. It returns the latest ones in ascending order.
func (r *recent) add(seen int, x float64) []float64 {
	sorted := r.sorted[:min(seen, window)]
	if seen >= window {
		oldest, _ := slices.BinarySearch(sorted, r.values[seen%window])
		sorted = slices.Delete(sorted, oldest, oldest+1)
	}
	r.values[seen%window] = x
	at, _ := slices.BinarySearch(sorted, x)
	return slices.Insert(sorted, at, x) // in place: the array has room
}
