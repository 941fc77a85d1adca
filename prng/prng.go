// Package prng exports the pseudo-random generator that the constructors of packages raft, swim and gossip take. One
// seed gives the same draws on every machine and in every Go release, so a run can be replayed. It is not for secrets.
package prng

import "concord/internal/prng"

// Rand is a stream of pseudo-random numbers. It is not safe for concurrent use, so each node needs its own Rand. The
// method Fork(label string) returns another stream for each label, which depends only on the seed and the label.
type Rand = prng.Rand

// New returns the stream of a seed. Outside of tests take a random seed, such as Uint64 of math/rand/v2.
func New(seed uint64) *Rand { return prng.New(seed) }
