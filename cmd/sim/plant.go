package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"concord/cmd/sim/arguments"
	"concord/sim/mutants"
)

const plantUsage = `Usage: sim mutants [options]
       sim mutants -only=NAME -- ARGUMENTS

  Builds the simulator with known bugs, activates one at a time and looks for a seed that finds it, beginning with the one
  in sim/mutants/testdata/found.txt. The seed must trigger the checker that this file names, and must pass without the
  bug. Run this command in the repository. Exits with 0 if all were found, 1 if not.

      $ go run ./cmd/sim mutants -only=ack-before-disk,nobody-helps -html=reports
      $ go run ./cmd/sim mutants -list

  With arguments after --, it runs the simulator with these arguments and one bug, and exits as the simulator does. A
  report has such a command, which repeats its run.

      $ go run ./cmd/sim mutants -only=ack-before-disk -- walk -seed=1 -html=report.html

  -check only replays the stored seeds, traces and verdicts, and exits with 1 if one no longer finds its bug. Most seeds
  go stale when nodes change their behaviour. -update replaces those, and exits with 1 if it loses a bug.

      $ go run ./cmd/sim mutants -check
      $ go run ./cmd/sim mutants -update

  With -explore, it builds the explorer with the bugs of raft and swim, and looks for the shortest path to a violation.
  Then it exits with 1 if it misses a bug that sim/mutants/testdata/explored.txt has as found, or that -only names.

      $ go run ./cmd/sim mutants -explore -only=old-term-commit
      $ go run ./cmd/sim mutants -explore -update

  These hunts switch the judges of the specification off, and wait for harm. With -judge, only a step that a judge
  refuses counts. It tries walks, the explorer and seeds in turn, and prints the CPU time of each. Then it exits with 1
  if it misses a bug that sim/mutants/testdata/judged.txt has as found, or that -only names.

      $ go run ./cmd/sim mutants -judge -only=vote-counted-twice
      $ go run ./cmd/sim mutants -judge -update

Options:
`

const (
	records = "sim/mutants/testdata"
	// record says which seed and checker find each bug.
	record = records + "/found.txt"
)

// planter is a run of the command mutants.
type planter struct {
	mutants.Harness
	bugs, chosen        []mutants.Mutant
	only, write         string
	list, check, update bool
	explore, judge      bool
	workers             int      // mutants at once
	passed              []string // the arguments after --, for the program with the bug

	mu       sync.Mutex
	record   mutants.Record
	explored map[string]mutants.Exploration
	verdicts map[string]mutants.Verdict
	done     int       // mutants
	shown    time.Time // the last progress
}

// plant is the command mutants.
func plant(bugs []mutants.Mutant, args []string) int {
	p := &planter{bugs: bugs, Harness: mutants.Harness{Root: "."}}
	fs := p.define()
	if at := slices.Index(args, "--"); at >= 0 && at+1 < len(args) {
		args, p.passed = args[:at], args[at+1:]
	}
	if err := arguments.Parse(fs, plantUsage, args); err != nil {
		return arguments.Code(err)
	}
	if err := errors.Join(p.checkFlags(fs), p.choose()); err != nil {
		return arguments.Complain(err)
	}
	if p.judge && !arguments.Given(fs, "duration") {
		p.Duration = time.Minute
	}
	if p.list {
		for _, m := range p.chosen {
			fmt.Printf("%-28s %s\n", m.Name, m.What)
			if m.Source != "" {
				harm := map[bool]string{false: "safety", true: "liveness"}[m.Liveness]
				fmt.Printf("%-28s Breaks %s. Source: %s\n", "", harm, m.Source)
			}
		}
		return 0
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if p.passed != nil {
		return p.pass(ctx)
	}
	switch found, err := p.run(ctx); {
	case ctx.Err() != nil:
		return 2
	case err != nil:
		return arguments.Complain(err)
	case !found:
		return 1
	}
	return 0
}

func (p *planter) define() *flag.FlagSet {
	fs := flag.NewFlagSet("sim mutants", flag.ContinueOnError)
	fs.StringVar(&p.only, "only", "", "comma-separated mutants; empty: all")
	fs.BoolVar(&p.list, "list", false, "list the mutants, and exit")
	fs.StringVar(&p.write, "write", "", "write the seed and checker that found each mutant to this file")
	fs.BoolVar(&p.explore, "explore", false, "use the explorer, not seeds; a single mutant's trace is printed")
	fs.BoolVar(&p.judge, "judge", false, "look for a step that the specification refuses, and not for harm")
	fs.BoolVar(&p.check, "check", false, "replay the stored seeds, traces and verdicts, and search for no others")
	fs.BoolVar(&p.update, "update", false,
		"renew what is stale in "+records+"; with -explore or -judge: write all that it finds there")
	fs.StringVar(&p.Reports, "html", "", "write a report of each mutant that is found into this folder")
	fs.IntVar(&p.Seeds, "seeds", 1000, "maximum number of seeds per mutant")
	fs.DurationVar(&p.Duration, "duration", 3*time.Minute, "time limit per mutant; with -judge: CPU time, 1m by default")
	fs.IntVar(&p.Parallel, "parallel", runtime.NumCPU(), "number of seeds to run in parallel")
	return fs
}

// checkFlags refuses the flags that are out of range, and warns of those that have no effect.
func (p *planter) checkFlags(fs *flag.FlagSet) error {
	switch {
	case p.Seeds < 1 || p.Parallel < 1 || p.Duration <= 0:
		return errors.New("-seeds, -parallel and -duration must be positive")
	case p.passed != nil && (p.only == "" || strings.Contains(p.only, ",")):
		return errors.New("the arguments after -- need one bug: name it with -only")
	case p.passed != nil:
		arguments.Only(fs, "arguments after --", "only")
	case p.explore && p.write != "":
		return errors.New("-write records seeds: with -explore, use -update")
	case p.list:
		arguments.Only(fs, "-list", "only")
	case p.explore:
		arguments.Only(fs, "-explore", "only", "update", "duration", "html")
	case p.judge:
		arguments.Only(fs, "-judge", "only", "update", "seeds", "duration", "parallel")
	case p.check:
		arguments.Only(fs, "-check", "only", "parallel")
	case p.update:
		arguments.Only(fs, "-update", "only", "seeds", "duration", "parallel")
	}
	return arguments.Outputs(fs, "write")
}

// choose finds the mutants of -only. If none are named, the explorer and the judges take those that they can see.
func (p *planter) choose() error {
	outside := func(m mutants.Mutant) bool { return p.explore && len(m.Scenarios()) == 0 }
	unseen := func(m mutants.Mutant) bool { return outside(m) || p.judge && !m.Judged() }
	if p.only == "" {
		p.chosen = slices.DeleteFunc(slices.Clone(p.bugs), unseen)
		return nil
	}
	for name := range strings.SplitSeq(p.only, ",") {
		at := slices.IndexFunc(p.bugs, func(m mutants.Mutant) bool { return m.Name == name })
		if at < 0 {
			return fmt.Errorf("there is no mutant %q", name)
		}
		if outside(p.bugs[at]) {
			return fmt.Errorf("the explorer does not run %s: hunt %s without -explore", p.bugs[at].File, name)
		}
		p.chosen = append(p.chosen, p.bugs[at])
	}
	return nil
}

// run builds the programs of the mode, and runs it.
func (p *planter) run(ctx context.Context) (found bool, err error) {
	if err := p.readRecords(); err != nil {
		return false, err
	}
	if p.Reports != "" {
		if err := os.MkdirAll(p.Reports, 0o755); err != nil {
			return false, fmt.Errorf("-html needs a folder: %w", err)
		}
	}
	mode, programs := p.tryAll, []string{mutants.Simulator}
	p.Progress, p.workers = p.progress, min(p.Parallel, len(p.chosen))
	switch {
	case p.explore: // a search may take all the memory
		mode, programs, p.workers = p.exploreAll, []string{mutants.Workbench}, 1
	case p.judge:
		mode, programs = p.judgeAll, []string{mutants.Workbench}
	case p.check:
		mode, programs = p.checkAll, append(programs, mutants.Workbench)
	case p.update:
		mode, programs = p.renewAll, append(programs, mutants.Workbench)
	}
	p.Parallel /= p.workers
	err = p.built(ctx, programs, func() error {
		found, err = mode(ctx)
		return err
	})
	return found, err
}

// built calls use while the programs exist.
func (p *planter) built(ctx context.Context, programs []string, use func() error) error {
	dir, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// All bugs are built in, also with -only, so that each run finds the packages in the go command's cache.
	fmt.Fprintf(os.Stderr, "building %s with %d bugs\n", strings.Join(programs, " and "), len(p.bugs))
	if err := p.Build(ctx, dir, p.bugs, programs...); err != nil {
		return err
	}
	return use()
}

// pass runs the program with the chosen bug and the arguments after --, and returns its exit code.
func (p *planter) pass(ctx context.Context) int {
	program := mutants.Simulator
	if slices.Contains([]string{"walk", "gossip", "explore"}, p.passed[0]) { // it builds much faster
		program = mutants.Workbench
	}
	if err := p.readRecords(); err != nil {
		return arguments.Complain(err)
	}
	err := p.built(ctx, []string{program}, func() error {
		// The terminal interrupts the program too, and the program then ends in its own way.
		cmd := p.Command(context.WithoutCancel(ctx), program, p.chosen[0], p.passed...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
		return cmd.Run()
	})
	if exit, ended := err.(*exec.ExitError); ended && exit.Exited() { // not that of the build, which is wrapped
		return exit.ExitCode()
	} else if err != nil {
		return arguments.Complain(err)
	}
	return 0
}

func (p *planter) readRecords() error {
	text, err := os.ReadFile(record)
	if err != nil {
		return fmt.Errorf("run it in the repository: %w", err)
	}
	if p.record, err = mutants.ParseRecord(string(text)); err != nil {
		return fmt.Errorf("%s: %w", record, err)
	}
	if p.explored, err = mutants.ReadExplorations(records); err != nil {
		return err
	}
	p.verdicts, err = mutants.ReadVerdicts(records)
	return err
}

// each works on the chosen mutants, several at once. work gets what is stored of one, and returns a function that takes
// in its result. Only one of those runs at a time. An error with one mutant does not stop the others.
func (p *planter) each(ctx context.Context, work func(mutants.Mutant, mutants.Evidence) (func() error, error)) error {
	var workers errgroup.Group
	workers.SetLimit(p.workers)
	var errs []error
	for _, m := range p.chosen {
		workers.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			p.mu.Lock()
			stored := p.stored(m)
			p.mu.Unlock()
			finish, err := work(m, stored)
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.done++; err == nil && ctx.Err() == nil {
				err = finish()
			}
			errs = append(errs, err)
			return ctx.Err()
		})
	}
	interrupted := workers.Wait()
	return errors.Join(append(errs, interrupted)...)
}

func (p *planter) stored(m mutants.Mutant) mutants.Evidence {
	return mutants.Evidence{Finding: p.record.Findings[m.Name], Exploration: p.explored[m.Name],
		Verdict: p.verdicts[m.Name]}
}

// line is a line about a mutant, behind the number of those that are done.
func (p *planter) line(m mutants.Mutant, text string) string {
	return fmt.Sprintf("%2d/%d %-28s %s", p.done, len(p.chosen), m.Name, text)
}

// progress shows what happens: the first news at once, and later news every few seconds.
func (p *planter) progress(m mutants.Mutant, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.shown) >= 3*time.Second {
		p.shown = time.Now()
		fmt.Fprintln(os.Stderr, p.line(m, text))
	}
}
