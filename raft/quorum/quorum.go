// Package quorum is the mathematics of majorities.
package quorum

import "cmp"

// Size returns how many of n voters are a majority.
func Size(n int) int { return n/2 + 1 }

// Reached returns the greatest value that a majority of the voters have reached, given one value per voter. Without
// voters it is the zero value. It sorts values in place.
//
// Raft needs it three times. With match indexes it is the commit rule (section 5.3). With times of contact it tells
// whether a leader still has a quorum. With read rounds it confirms a read (thesis section 6.4).
func Reached[T cmp.Ordered](values []T) T {
	if len(values) == 0 {
		var zero T
		return zero
	}
	// Insertion sort, descending: there are few voters, and it allocates nothing.
	for i := 1; i < len(values); i++ {
		for j := i; j > 0 && values[j] > values[j-1]; j-- {
			values[j], values[j-1] = values[j-1], values[j]
		}
	}
	return values[Size(len(values))-1]
}

// Result is the state of an election.
type Result uint8

const (
	// Pending means that the missing votes may still decide the election either way.
	Pending Result = iota + 1
	// Won means that a majority has granted its votes.
	Won
	// Lost means that too many voters have rejected the candidate for it to get a majority.
	Lost
)

// String returns the result's name.
func (r Result) String() string {
	switch r {
	case Pending:
		return "pending"
	case Won:
		return "won"
	case Lost:
		return "lost"
	default:
		return "unknown"
	}
}

// Count decides an election among n voters. Without voters there is no winner.
func Count(n, granted, rejected int) Result {
	switch {
	case n > 0 && granted >= Size(n):
		return Won
	case n == 0 || n-rejected < Size(n):
		return Lost
	default:
		return Pending
	}
}
