// Package gossip is the command gossip: pools of gossip alone, under faults, at any size.
package gossip

import (
	"errors"
	"flag"
	"io"
	"os"
	"runtime"
	"time"

	"concord/cmd/sim/arguments"
	"concord/cmd/sim/traces"
	"concord/internal/setting"
	"concord/sim/pool"
	"concord/spec"
	"concord/spec/swimspec"
	"concord/swim"
)

const usage = `Usage: {program} gossip [options]
       {program} gossip plots [options]

  Runs simulated pools of gossip under faults and checks their invariants. If a run passes, its seed makes a second
  one, which is steered into the situations in which a broken rule does harm.

  One seed, with its log. A run that fails is shrunk to the members and faults that the failure needs:

      $ go run ./cmd/{program} gossip -seed=7

  A thousand seeds from 1 on:

      $ go run ./cmd/{program} gossip -seeds=1000

  A variant (docs/variants.md), with a diagram. The members are n0 to n19, or a to t. The seed draws their number
  and the network. The settings are listed below. They mean the same as in '{program} study gossip -help', but here
  none follows another, so a short probe-interval needs its probe-timeout too:

      $ go run ./cmd/{program} gossip -seed=31 -quiet -set a.fanout=1 -without=round-robin -html=report.html

  Pools that are attacked by a host without the gossip key:

      $ go run ./cmd/{program} gossip -hostile -seeds=200

  The cost of a large idle pool:

      $ GOMAXPROCS=1 go run ./cmd/{program} gossip -nodes=10000 -quiet-pool=60s

  All plots about gossip that '{program} papers' draws, with their tables:

      $ go run ./cmd/{program} gossip plots -out figures

Besides the rules of the specification, -without can waive these promises of a whole pool:
` + pool.PromiseNames + `

Exit codes: 0 every invariant held, 1 one was violated, 2 bad usage.

Options:
`

type flags struct {
	seed, from       uint64
	seeds, parallel  int
	duration, shrink time.Duration
	first, hashes    bool
	quiet            bool
	kind             pool.Mode
	files            traces.Files
	nodes            int
	loss             uint64
	quietPool        time.Duration

	fs            *flag.FlagSet
	mode          func(flags) int
	trial         func(kind pool.Mode, seed uint64, log func(string, ...any)) pool.Report
	out, warnings io.Writer
}

// Main runs the command and returns its exit code. Package papers has the subcommand plots.
func Main(args []string) int {
	f := flags{out: os.Stdout, warnings: os.Stderr}
	if err := f.parse(args); err != nil {
		return arguments.Code(err)
	}
	return f.mode(f)
}

func (f *flags) define() *flag.FlagSet {
	fs := arguments.NewFlags("gossip")
	fs.Uint64Var(&f.seed, "seed", 1, "run only this seed")
	fs.IntVar(&f.seeds, "seeds", 100, "number of seeds to run")
	fs.Uint64Var(&f.from, "from", 1, "first seed")
	fs.IntVar(&f.parallel, "parallel", runtime.GOMAXPROCS(0), "number of seeds to run in parallel")
	fs.DurationVar(&f.duration, "duration", 0, "start no seed after this long (0: run them all)")
	fs.DurationVar(&f.shrink, "shrink", time.Minute, "with -seed: time limit for shrinking a failing run (0: do not shrink)")
	fs.BoolVar(&f.first, "first", false, "stop at the first seed that fails")
	fs.BoolVar(&f.hashes, "hashes", false, "print the trace hash of each seed")
	fs.BoolVar(&f.quiet, "quiet", false, "print neither progress nor the events of a single seed")
	fs.BoolVar(&f.kind.Hostile, "hostile", false, "let an attacker without the gossip key attack the pool")
	fs.BoolVar(&f.kind.Steered, "steered", false, "make only the second, steered run of each seed")
	fs.BoolVar(&f.kind.Unjudged, "unjudged", false,
		"do not check each step against the specification, so that a bug shows only by its harm")
	settings := setting.SWIM.Fields(&swim.Config{})
	arguments.DefineSet(fs, &f.kind.Variant, settings)
	arguments.DefineWithout(fs, &f.kind.Variant.Waived, settings, spec.Rules(swimspec.Actions), pool.Promises())
	fs.StringVar(&f.files.HTML, "html", "", "with -seed: draw the messages and states in this file")
	fs.IntVar(&f.nodes, "nodes", 1000, "number of members for -quiet-pool")
	fs.DurationVar(&f.quietPool, "quiet-pool", 0,
		"form a pool of -nodes members and measure it for this long, in virtual time")
	fs.Uint64Var(&f.loss, "loss", 0, "percentage of the datagrams that -quiet-pool loses; streams are only delayed")
	return fs
}

// parse reads the arguments, chooses the mode, and warns of the flags that have no effect in it.
func (f *flags) parse(args []string) error {
	fs := f.define()
	fs.SetOutput(f.warnings)
	if err := arguments.Parse(fs, usage, args, "plots"); err != nil {
		return err
	}
	err := f.chooseMode(fs)
	f.kind.Program = arguments.Program
	f.fs, f.trial = fs, pool.Mode.Run
	return arguments.Check(fs, errors.Join(err, f.kind.Check(f.from), arguments.Outputs(fs, "html")))
}

func (f *flags) chooseMode(fs *flag.FlagSet) error {
	// One run keeps to the bounds -parallel and -first. The flags of -quiet-pool have a warning of their own.
	pools := []string{"quiet-pool", "nodes", "loss"}
	one := append([]string{"seed", "quiet", "parallel", "first"}, pools...)
	switch {
	case f.loss > 99 || f.seeds < 1 || f.parallel < 1 || f.nodes < 2:
		return errors.New("-seeds and -parallel must be positive, -nodes at least 2, and -loss at most 99")
	case f.duration < 0 || f.quietPool < 0 || f.shrink < 0:
		return errors.New("-duration, -shrink and -quiet-pool must not be negative")
	case f.kind.Hostile && f.kind.Steered:
		return errors.New("-hostile and -steered are different runs: choose one")
	case f.quietPool > 0:
		f.mode = quietPool
		arguments.Only(fs, "-quiet-pool", one...)
		return nil
	case arguments.Given(fs, "seed"):
		f.mode = single
		arguments.Only(fs, "-seed", append(one, "hostile", "unjudged", "hashes", "set", "without", "html",
			"steered", "shrink")...)
		f.from = f.seed
	case f.from+uint64(f.seeds-1) < f.from:
		return errors.New("-from plus -seeds must be at most 2^64")
	default:
		f.mode = many
		arguments.Only(fs, "many seeds", append(pools, "seeds", "from", "parallel", "duration", "first", "hashes",
			"hostile", "steered", "unjudged", "quiet", "set", "without")...)
	}
	arguments.Ignore(fs, "unless -quiet-pool is positive, because a seed draws its own pool and faults: "+
		"to choose them, use '"+arguments.Program+" study gossip -members=N -loss=P'", pools...)
	return nil
}
