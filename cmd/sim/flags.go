package main

import (
	"errors"
	"flag"
	"runtime"
	"slices"
	"time"

	"concord/cmd/sim/arguments"
	"concord/sim/variant"
)

// flags are the command line.
type flags struct {
	seed, from      uint64
	seeds, parallel int
	preset, html    string
	repro, trace    string
	duration        time.Duration
	shrink          time.Duration
	quiet, coverage bool
	first, hashes   bool
	unjudged        bool
	variant         variant.Variant

	mode func(flags) int
}

func (f *flags) define() *flag.FlagSet {
	fs := flag.NewFlagSet("sim", flag.ContinueOnError)
	fs.Uint64Var(&f.seed, "seed", 0, "run only this seed")
	fs.IntVar(&f.seeds, "seeds", 100, "number of seeds to run")
	fs.Uint64Var(&f.from, "from", 1, "first seed")
	fs.IntVar(&f.parallel, "parallel", runtime.NumCPU(), "number of seeds to run in parallel")
	fs.StringVar(&f.preset, "preset", "swarm", "preset of faults and workloads, or all: each preset in turn")
	fs.DurationVar(&f.duration, "duration", 0, "stop after this long (0: when all have run)")
	fs.DurationVar(&f.shrink, "shrink", time.Minute, "time limit for shrinking a failing run (0: do not shrink)")
	fs.StringVar(&f.repro, "repro", "", "run the options in this JSON file, such as a shrunk run")
	fs.StringVar(&f.html, "html", "",
		"write a report to this file; of many seeds the first that fails, or else the first")
	fs.StringVar(&f.trace, "trace", "", "write the events of the same run to this file, as JSON lines")
	fs.BoolVar(&f.quiet, "quiet", false, "print neither the log of a single seed nor the progress of many")
	fs.BoolVar(&f.hashes, "hashes", false, "print preset, seed and trace hash of each run")
	fs.BoolVar(&f.first, "first", false, "stop at the first seed that fails")
	fs.BoolVar(&f.coverage, "coverage", false, "print how often each fault, transition and fault point was covered")
	fs.BoolVar(&f.unjudged, "unjudged", false,
		"do not check the steps of Raft and SWIM against the specification, to see the harm that a bug does")
	f.defineVariant(fs)
	return fs
}

// outputFlags name files, and with printFlags they have an effect on any run.
var (
	outputFlags = []string{"html", "trace"}
	printFlags  = []string{"quiet", "hashes", "coverage"}
)

// check refuses the flags that are out of range, chooses the mode, and warns of the flags that have no effect in it.
func (f *flags) check(fs *flag.FlagSet) error {
	if err := f.checkVariant(fs); err != nil {
		return err
	}
	heeded := slices.Concat(outputFlags, printFlags, []string{"parallel", "first"}) // one run keeps to both bounds
	switch {
	case f.seeds < 1 || f.parallel < 1:
		return errors.New("-seeds and -parallel must be positive")
	case f.duration < 0 || f.shrink < 0:
		return errors.New("-duration and -shrink must not be negative")
	case f.repro != "":
		if f.shrink == 0 { // the run of a file is never shrunk
			heeded = append(heeded, "shrink")
		}
		f.mode = replay
		arguments.Only(fs, "-repro", heeded...)
	case arguments.Given(fs, "seed"):
		f.mode = single
		arguments.Only(fs, "-seed", append(heeded, "preset", "shrink", "unjudged", "repro", "set", "without")...)
	case f.from+uint64(f.seeds) < f.from:
		return errors.New("-from plus -seeds must be below 2^64")
	default:
		f.mode = many
		arguments.Ignore(fs, "with many seeds", "seed")
	}
	if f.repro == "" {
		arguments.Ignore(fs, "without a file", "repro")
	}
	return arguments.Outputs(fs, outputFlags...)
}
