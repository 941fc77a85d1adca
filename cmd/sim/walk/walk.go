// Package walk is the command walk.
package walk

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"concord/cmd/sim/arguments"
	"concord/cmd/sim/traces"
	"concord/internal/setting"
	"concord/raft"
	"concord/sim/replay"
	"concord/sim/situation"
	"concord/sim/trace"
	"concord/sim/variant"
	"concord/sim/walk"
	"concord/spec"
	"concord/spec/raftspec"
)

const usage = `Usage: {program} walk [options]

  Takes a few Raft servers, without agents, through random events and faults, and checks each step against the
  specification. A walk takes milliseconds. If it passes, its seed takes a second walk, which is steered into the
  situations in which a broken rule does harm, with restarts and drifting clocks.

      $ go run ./cmd/{program} walk -seeds=1000 -damage -coverage

  One walk with a diagram. If it fails, the diagram has only the moves that the failure needs:

      $ go run ./cmd/{program} walk -seed=7 -html=report.html

  A variant (docs/variants.md). The servers are a to h. The settings are listed below. They mean the same as in
  '{program} study raft -help', but here none follows another:

      $ go run ./cmd/{program} walk -set prevote=on,a.max-inflight=1 -without=vote-is-due

Exit codes: 0 every property held, 1 a safety property was violated, 2 bad usage, 3 a node panicked, 4 the cluster did not
work again, with all servers or while a minority was down.

Options:
`

// Main runs the command and returns its exit code.
func Main(args []string) int { return run(args, os.Stdout) }

type command struct {
	seed, from, seeds         uint64
	single, damage, steered   bool
	duration                  time.Duration
	first, unjudged, coverage bool
	files                     traces.Files
	variant                   variant.Variant

	fs         *flag.FlagSet
	sizes      arguments.Sizes
	tally      spec.Tally
	situations situation.Tally
	progress   walk.ProgressTally
	out        io.Writer
}

func (c *command) parse(args []string) (err error) {
	fs := arguments.NewFlags("walk")
	c.fs, c.sizes = fs, arguments.Sizes{}
	fs.Uint64Var(&c.seed, "seed", 0, "take only the walks of this seed, and shrink one that fails")
	fs.Uint64Var(&c.from, "from", 1, "the first seed")
	fs.Uint64Var(&c.seeds, "seeds", 1000, "how many seeds to walk")
	fs.DurationVar(&c.duration, "duration", 0, "begin no walk after this time; 0: no limit")
	fs.BoolVar(&c.first, "first", false, "stop at the first walk that fails")
	fs.BoolVar(&c.damage, "damage", false, "let servers also lose their states, and keep their logs")
	fs.BoolVar(&c.steered, "steered", false, "take only the steered walk of each seed")
	fs.BoolVar(&c.unjudged, "unjudged", false,
		"do not check each step against the specification, so that a bug shows only by its harm")
	fs.BoolVar(&c.coverage, "coverage", false, "count the actions of the specification, and the refusals of its rules")
	fs.StringVar(&c.files.HTML, "html", "", "with -seed: draw the messages and states in this file")
	fs.StringVar(&c.files.Trace, "trace", "", "with -seed: write the events to this file, as JSON lines")
	settings := setting.Raft.Fields(&raft.Config{})
	arguments.DefineSet(fs, &c.variant, settings)
	arguments.DefineWithout(fs, &c.variant.Waived, settings, spec.Rules(raftspec.Actions))
	if err := arguments.Parse(fs, usage, args); err != nil {
		return err
	}
	if c.unjudged {
		arguments.Ignore(fs, "with -unjudged, because it counts what the judge sees", "coverage")
		arguments.Ignore(fs, "with -unjudged", "without")
	}
	switch c.single = arguments.Given(fs, "seed"); {
	case c.seeds == 0 || c.duration < 0:
		err = errors.New("-seeds and -duration must be positive")
	case c.single:
		arguments.Only(fs, "-seed", "damage", "steered", "unjudged", "coverage", "html", "trace", "set", "without")
		c.from = c.seed
	default:
		arguments.Ignore(fs, "without -seed, because it shows one walk", "html", "trace")
	}
	return arguments.Check(fs, errors.Join(err, c.walk(c.from).Check(), arguments.Outputs(fs, "html", "trace")))
}

func run(args []string, out io.Writer) int {
	c := command{out: out}
	if err := c.parse(args); err != nil {
		return arguments.Code(err)
	}
	search := c.many
	if c.single {
		search = c.one
	}
	if c.damage {
		fmt.Fprintln(c.out, "with damaged states:")
	}
	if c.steered {
		fmt.Fprintln(c.out, "only steered walks:")
	}
	fmt.Fprint(c.out, c.variant.Summary(""))
	code := search()
	c.sizes.WarnOfUnused(c.fs, c.variant.Settings)
	if c.coverage {
		c.printCoverage()
	}
	return code
}

func (c *command) walk(seed uint64) walk.Walk {
	w := walk.New(seed)
	w.Progress = &c.progress
	if w.Unjudged, w.Damage, w.Variant = c.unjudged, c.damage, c.variant; c.coverage {
		w.Tally = &c.tally
	}
	if len(c.variant.Waived) > 0 {
		w.Situations = &c.situations
	}
	if c.steered {
		return w.Steer()
	}
	return w
}

// take takes a walk, and then the steered one of its seed.
func (c *command) take(w walk.Walk) *walk.Failure {
	if c.variant.Settings.Uneven() {
		c.sizes[w.Servers()]++
	}
	if f := w.Run(); f != nil || w.Steered {
		return f
	}
	return w.Steer().Run()
}

// many returns the exit code of the first failure.
func (c *command) many() (code int) {
	began, taken, failed := time.Now(), uint64(0), 0
	for taken < c.seeds && !(c.first && failed > 0) {
		w := c.walk(c.from + taken)
		if err := w.Check(); err != nil {
			return arguments.Complain(err)
		}
		if f := c.take(w); f != nil {
			if failed++; failed == 1 {
				code = exitCode(f)
			}
			c.print(f)
		}
		if taken++; c.duration > 0 && time.Since(began) >= c.duration {
			break
		}
	}
	if failed == 0 {
		c.printSituations()
	}
	c.printProgress()
	fmt.Fprintf(c.out, "%d walks from seed %d, %d failed, %v\n", taken, c.from, failed,
		time.Since(began).Round(time.Millisecond))
	return code
}

// printProgress writes to standard error, because scripts read the lines of the standard output.
func (c *command) printProgress() { fmt.Fprintln(os.Stderr, c.progress) }

func (c *command) one() (code int) {
	w := c.walk(c.seed)
	if f := c.take(w); f != nil {
		if c.print(f); f.Steered {
			w = w.Steer()
		}
		w, code = w.Shrink(f), exitCode(f)
		fmt.Fprintf(c.out, "shrunk from %d moves to %d: %v\n", f.Moves, len(w.Moves), w.Run())
	} else {
		c.printSituations()
		c.printProgress()
		fmt.Fprintf(c.out, "seed %d: all properties hold\n", c.seed)
	}
	w.Tally, w.Situations, w.Recorder = nil, nil, &trace.Recorder{}
	_ = w.Run() // it fails as above
	events, title := w.Recorder.Events(), fmt.Sprintf("Concord walk, seed %d", c.seed)
	if w.Steered {
		title += ", steered"
	}
	if err := c.files.Save(io.Discard, "", title, events); err != nil {
		fmt.Fprintln(os.Stderr, arguments.Program, "walk:", err)
		return 2
	}
	return code
}

func (c *command) print(f *walk.Failure) {
	flags := ""
	if c.unjudged {
		flags = " -unjudged"
	}
	if c.damage {
		flags += " -damage"
	}
	if f.Steered {
		flags += " -steered"
	}
	again := replay.Command(arguments.Program, fmt.Sprint("walk -seed=", f.Seed, flags, c.variant.Flags()))
	fmt.Fprintf(c.out, "%v\nreplay: %s\n", f, again)
}

func (c *command) printSituations() { fmt.Fprint(c.out, c.situations.Report("", c.variant.Waived)) }

func exitCode(f *walk.Failure) int {
	switch f.Invariant {
	case walk.Core:
		return 3
	case walk.Progress:
		return 4
	}
	return 1
}

func (c *command) printCoverage() {
	fmt.Fprintf(c.out, "\n%d steps\n\n%-26s %9s\n", c.tally.Steps, "action", "taken")
	for _, action := range raftspec.Actions {
		fmt.Fprintf(c.out, "%-26s %9d\n", action.Name, c.tally.Actions[action.Name])
	}
	fmt.Fprintf(c.out, "\n%-26s %9s\n", "routine rule", "refused")
	for _, rule := range spec.Rules(raftspec.Actions) {
		if rule.Routine {
			fmt.Fprintf(c.out, "%-26s %9d\n", rule.Name, c.tally.Refusals[rule.Name])
		}
	}
	if unreached := spec.Unreached(&c.tally, raftspec.Actions); len(unreached) > 0 {
		fmt.Fprintf(c.out, "\nnot reached: %s\n", strings.Join(unreached, ", "))
	}
}
