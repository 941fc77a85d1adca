package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"concord/cmd/sim/arguments"
	"concord/sim"
	"concord/sim/trace"
)

// reproFile is the file for the small form of a failing run.
const reproFile = "repro.json"

func single(f flags) int {
	o, err := sim.Preset(f.preset, f.seed)
	if o.Unjudged = f.unjudged; err == nil {
		o, err = o.With(f.variant)
	}
	if err != nil {
		return arguments.Complain(err)
	}
	unused := unusedSettings{}
	unused.add(o)
	unused.warn(f.variant.Settings, 1)
	return finish(f, runOne(f, o))
}

func runOne(f flags, o sim.Options) sim.Report {
	var log func(string, ...any)
	if !f.quiet {
		log = func(format string, args ...any) { fmt.Printf(format+"\n", args...) }
	}
	began := time.Now()
	r := sim.Run(o, log)
	took := time.Since(began)
	fmt.Print(o.Variant().Summary(""), r.Exercised(""))
	fmt.Printf("seed %d: trace %s, %d events, %v simulated in %v (%.0fx), %d writes, %d reads, %d unknown\n", o.Seed, r.Hash, r.Stats.Events,
		r.Stats.Simulated.Truncate(time.Millisecond), took.Truncate(time.Millisecond), r.Stats.Simulated.Seconds()/took.Seconds(), r.Stats.Writes, r.Stats.Reads, r.Stats.Unknown)
	printTried(&r)
	printJudged(r.Stats.Raft.Steps, r.Stats.Swim.Steps)
	if f.coverage {
		printCoverage(r.Stats.Coverage)
	}
	if f.hashes {
		fmt.Println(hashLine(&r))
	}
	if r.Failure != nil {
		fmt.Println(r.Err())
	}
	return r
}

func printTried(r *sim.Report) {
	for _, line := range r.Stats.Tried {
		fmt.Printf("seed %d: %s\n", r.Options.Seed, line)
	}
}

func printJudged(raftSteps, swimSteps int) {
	fmt.Printf("judged %d steps of Raft and %d of SWIM against the specification\n", raftSteps, swimSteps)
}

// finish makes a failing run small, writes the files that the flags ask for, and returns the exit code.
func finish(f flags, r sim.Report) int {
	code := exitCode(r.Failure)
	if r.Failure != nil && f.repro == "" && f.shrink > 0 {
		r = shrink(f, r)
	}
	if f.html == "" && f.trace == "" {
		return code
	}
	if err := r.Record(); err != nil {
		return arguments.Complain(err)
	}
	events := func(w io.Writer) error { return trace.Write(w, r.Events) }
	if err := errors.Join(arguments.Save(os.Stdout, "events", f.trace, events),
		arguments.Save(os.Stdout, "report", f.html, r.WriteHTML)); err != nil {
		return arguments.Complain(err)
	}
	return code
}

// shrink makes a failing run small, writes down how to repeat it, and returns the small run.
func shrink(f flags, r sim.Report) sim.Report {
	fmt.Printf("shrinking the run, for at most %v\n", f.shrink)
	small := sim.Shrink(r, f.shrink, func(s string) { fmt.Println(" ", s) })
	data, err := json.MarshalIndent(small, "", "  ")
	if err == nil {
		err = os.WriteFile(reproFile, append(data, '\n'), 0o644)
	}
	if err != nil {
		arguments.Complain(err)
		return r
	}
	small.Options.File = reproFile
	fmt.Printf("%vreplay: %s\n", small, small.Options.Replay())
	return sim.Run(small.Options, nil)
}

func printCoverage(c map[string]int) {
	for _, what := range slices.Sorted(maps.Keys(c)) {
		fmt.Printf("%10d  %s\n", c[what], what)
	}
}
