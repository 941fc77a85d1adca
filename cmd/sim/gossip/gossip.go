// Package gossip is the command gossip of cmd/sim: pools of gossip alone, under faults, at any size.
package gossip

import (
	"errors"
	"flag"
	"runtime"
	"time"

	"concord/cmd/sim/arguments"
	"concord/cmd/sim/papers"
)

const usage = `Usage: sim gossip [options]
       sim gossip plots [options]

  Runs simulated pools of gossip under faults and checks their invariants. One seed, with its log:

      $ go run ./cmd/sim gossip -seed=7

  A thousand seeds from 1 on:

      $ go run ./cmd/sim gossip -seeds=1000

  Pools that are attacked by a host without the gossip key:

      $ go run ./cmd/sim gossip -hostile -seeds=200

  The cost of a large idle pool:

      $ GOMAXPROCS=1 go run ./cmd/sim gossip -nodes=10000 -quiet-pool=60s

  All plots about gossip that 'sim papers' draws, with their tables:

      $ go run ./cmd/sim gossip plots -out figures

Exit codes: 0 every invariant held, 1 one was violated, 2 bad usage.

Options:
`

type flags struct {
	seed, from      uint64
	seeds, parallel int
	duration        time.Duration
	first, hashes   bool
	quiet, hostile  bool
	nodes           int
	loss            uint64
	quietPool       time.Duration
}

// Main runs the command and returns its exit code.
func Main(args []string) int {
	if len(args) > 0 && args[0] == "plots" {
		return papers.Plots(args[1:])
	}
	var f flags
	fs := flag.NewFlagSet("sim gossip", flag.ContinueOnError)
	fs.Uint64Var(&f.seed, "seed", 0, "run only this seed")
	fs.IntVar(&f.seeds, "seeds", 100, "number of seeds to run")
	fs.Uint64Var(&f.from, "from", 1, "first seed")
	fs.IntVar(&f.parallel, "parallel", runtime.GOMAXPROCS(0), "number of seeds to run in parallel")
	fs.DurationVar(&f.duration, "duration", 0, "stop after this long (0: when all have run)")
	fs.BoolVar(&f.first, "first", false, "stop at the first seed that fails")
	fs.BoolVar(&f.hashes, "hashes", false, "print the trace hash of each seed")
	fs.BoolVar(&f.quiet, "quiet", false, "do not log the events of a single seed")
	fs.BoolVar(&f.hostile, "hostile", false, "let an attacker without the gossip key attack the pool")
	fs.IntVar(&f.nodes, "nodes", 1000, "number of members for -quiet-pool")
	fs.DurationVar(&f.quietPool, "quiet-pool", 0, "form a pool of -nodes members and measure it for this long, in virtual time")
	fs.Uint64Var(&f.loss, "loss", 0, "packet loss during the measurement, in percent")
	err := arguments.Parse(fs, usage, args, "plots")
	if err == nil && (f.loss > 99 || f.seeds < 1 || f.parallel < 1 || f.nodes < 2) {
		err = arguments.Check(fs, errors.New("-seeds and -parallel must be positive, -nodes at least 2, and -loss at most 99"))
	}
	switch {
	case err != nil:
		return arguments.Code(err)
	case f.quietPool > 0:
		return quietPool(f)
	case f.seed != 0:
		return single(f)
	}
	return many(f)
}
