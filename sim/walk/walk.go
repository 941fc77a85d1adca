// Package walk takes a few Raft servers of rafttest through random events and faults. A walk costs milliseconds,
// because it has no agents, so walks reach the steps that are too rare for the simulator and too deep for the explorer.
//
// A seed decides the cluster, its settings, and which kinds of moves the walk has at all. Leaving kinds out lets the
// others go further (Groce et al.: "Swarm Testing", ISSTA 2012). The judge checks each step, and the properties of
// figure 3 of the paper and the freshness of reads are checked too. In the end all faults stop, and the cluster must
// commit an entry and serve a read at each member. In half of the seeds it must first do so while a minority stays down.
//
// The first walk of a seed draws its moves blindly, because nothing else was faster. Of 7 runs that each hunted 52 planted
// bugs of raft, the median took 5.4 s of CPU time (4.3 to 7.8). With the scheduler PCT it took 5.8 s (4.0 to 8.6).
// With a guide that mutates the walks which reach new abstract states, it took at least 13 s (8.2 to 15.1). The judge
// fails a bug at its first wrong step, so most need only a few walks, and a guide has no time to learn.
//
// Harm is much rarer than a wrong step, and it is all that shows once a rule is waived. So each seed has a second,
// steered walk. Between its blind moves, longer ones lead into the situations of package situation, and its clocks drift.
//
//	world.go    the cluster of a seed, and what is checked after each move
//	moves.go    all kinds of moves, and those of servers and clients
//	network.go  messages and time
//	damage.go   servers without a state
//	rollback.go disks that go back
//	steer.go    what steered moves are made of
//	aim.go      the steered moves
//	depose.go   the one for leases and reads
//	combine.go  the one that leads from one situation into another
//	variant.go  settings for single servers
//	heal.go     the end of a walk
//	minority.go the end without some servers
package walk

import (
	"fmt"
	"strings"
	"time"

	"concord/internal/invariant"
	"concord/internal/prng"
	"concord/raft"
	"concord/sim/situation"
	"concord/sim/trace"
	"concord/sim/variant"
	"concord/sim/virtual"
	"concord/spec"
)

// Walk is one run. Equal walks have equal events.
type Walk struct {
	Seed uint64
	// Moves has a seed for each move, which decides its kind and its arguments. So any move can be left out.
	Moves []uint64
	// Steered marks the second walk of the seed: see Steer.
	Steered bool
	// Quorums, if set, replaces those of the seed, in a cluster that begins with five voters.
	Quorums raft.Quorums
	// Damage adds the moves in which servers lose or pause their states, and install those that they have set aside. Their
	// disks may also go back to an image.
	Damage bool
	// Unjudged leaves the steps unchecked. A bug then shows only by its harm.
	Unjudged bool
	// Variant has settings on top of those of the seed, and waivers. Check must accept it.
	Variant variant.Variant
	// Tally, if set, counts what the judges see.
	Tally *spec.Tally
	// Situations, if set, counts those that the walk reaches.
	Situations *situation.Tally
	// Progress, if set, counts under which failures the cluster has made progress.
	Progress *ProgressTally
	// Recorder, if set, gets the events.
	Recorder *trace.Recorder
}

// The numbers of moves in the two walks of a seed.
const length, steeredLength = 200, 36

// New returns the first walk of a seed.
func New(seed uint64) Walk { return Walk{Seed: seed, Moves: drawMoves(seed, "moves", length)} }

// Steer returns the second walk of the seed, with the same cluster and options.
func (walk Walk) Steer() Walk {
	walk.Steered, walk.Moves = true, drawMoves(walk.Seed, "steered moves", steeredLength)
	return walk
}

func drawMoves(seed uint64, name string, count int) []uint64 {
	r, moves := prng.New(seed).Fork(name), make([]uint64, count)
	for i := range moves {
		moves[i] = r.Uint64()
	}
	return moves
}

// The invariants of a Failure, besides the properties that rafttest names.
const (
	Specification = "specification" // the judge has refused a step
	Progress      = "progress"      // the cluster does not work after the faults
	Core          = "core"          // a node or its driver has panicked
)

// Failure is the first thing that went wrong in a walk.
type Failure struct {
	Invariant, Message string
	Seed               uint64
	Steered            bool
	// At is the time in the cluster, and Moves how many had begun.
	At    time.Duration
	Moves int
}

func (f *Failure) Error() string {
	return fmt.Sprintf("%s violated at %v of seed %d: %s", f.Invariant, f.At, f.Seed, f.Message)
}

// Run takes the walk, and returns nil if all went well.
func (walk Walk) Run() (failure *Failure) {
	w, begun := newWorld(walk), 0
	defer func() {
		if p := recover(); p != nil {
			failure = &Failure{Seed: walk.Seed, Steered: walk.Steered, At: w.Now, Moves: begun}
			failure.Invariant, failure.Message = classify(p)
			walk.Recorder.Violation(w.Now, failure.Invariant+": "+failure.Message)
		}
	}()
	w.populate()
	for _, seed := range walk.Moves {
		begun++
		w.move(seed)
	}
	w.heal(prng.New(walk.Seed).Fork("minority"))
	return nil
}

// classify names the invariant behind a panic. The message of a property begins with its name, in capitals.
func classify(p any) (name, message string) {
	switch v := p.(type) {
	case *spec.Violation:
		return Specification, v.Error()
	case invariant.Violation:
		if name, message, named := strings.Cut(v.Message, ": "); named && name[0] >= 'A' && name[0] <= 'Z' {
			return strings.ToLower(name), message
		}
		return Core, invariant.Describe(v.Message)
	}
	return Core, invariant.Describe(p)
}

// Shrink returns a walk with as few of the moves as will still violate the invariant of the failure.
func (walk Walk) Shrink(f *Failure) Walk {
	walk.Moves, walk.Tally, walk.Situations, walk.Progress, walk.Recorder = walk.Moves[:f.Moves], nil, nil, nil, nil
	virtual.Minimize(walk.Moves, func(moves []uint64) bool {
		shorter := walk
		shorter.Moves = moves
		again := shorter.Run()
		if again == nil || again.Invariant != f.Invariant {
			return false
		}
		walk = shorter
		return true
	})
	return walk
}
