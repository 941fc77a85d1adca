// Package explore is the command explore.
package explore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"concord/cmd/sim/arguments"
	"concord/cmd/sim/traces"
	"concord/internal/text/typo"
	"concord/internal/text/usertext"
	"concord/sim/explore"
	"concord/sim/explore/raftworld"
	"concord/sim/explore/swimworld"
	"concord/sim/variant"
	"concord/spec"
	"concord/spec/raftspec"
	"concord/spec/swimspec"
)

const usage = `Usage: {program} explore [options]

  Runs the real nodes of Raft and SWIM through every order of events that a scenario allows, and checks each state. It
  prints the shortest path to a violation as a golden trace.

      $ go run ./cmd/{program} explore -list
      $ go run ./cmd/{program} explore -scenario=raft/election,swim/leave

  To see it find a planted bug, and what the code without the bug does in the same steps:

      $ go run ./cmd/sim mutants -explore -only=old-term-commit >trace.txt
      $ go run ./cmd/{program} explore -replay=trace.txt -html=report.html

  In a trace, "wake a" lets the next timer of node a fire, * is any node, and @ marks the setup.

Exit codes: 0 the scenarios were exhausted, 1 a property was violated, 2 bad usage, 3 a limit stopped a search.

Options:
`

// Main runs the command and returns its exit code.
func Main(args []string) int { return run(args, os.Stdout, os.Stderr) }

// command is a command line, with the writers for results and for progress and errors.
type command struct {
	scenarios []explore.Scenario
	list      bool
	variant   variant.Variant
	unjudged  bool
	replay    string
	files     traces.Files
	duration  time.Duration
	options   explore.Options
	out, log  io.Writer
}

// maxMemory, in MiB, keeps the bytes within an int64.
const maxMemory = 1 << 40

func (c *command) parse(args []string) (err error) {
	fs := arguments.NewFlags("explore")
	names := fs.String("scenario", "raft,swim", "comma-separated scenarios; raft or swim selects all of that kind")
	fs.BoolVar(&c.list, "list", false, "list the scenarios with their bounds, and exit")
	fs.StringVar(&c.replay, "replay", "", "replay the trace in this file, and exit")
	fs.StringVar(&c.files.HTML, "html", "", "draw the messages and states of the violation or the replay in this file")
	fs.StringVar(&c.files.Trace, "trace", "", "write the events of the violation or the replay to this file, as JSON lines")
	fs.DurationVar(&c.duration, "duration", 10*time.Minute, "time limit per scenario")
	memory := fs.Uint64("memory", 4096, "memory limit, in MiB")
	fs.BoolVar(&c.options.Unmerged, "unmerged", false,
		"merge only equal states, and not those that are symmetric or covered")
	fs.BoolVar(&c.unjudged, "unjudged", false,
		"do not check each step against the specification, so that a bug shows only by its harm")
	settings := allSettings()
	arguments.DefineSet(fs, &c.variant, settings)
	arguments.DefineWithout(fs, &c.variant.Waived, settings, spec.Rules(raftspec.Actions), spec.Rules(swimspec.Actions))
	if err := arguments.Parse(fs, usage, args); err != nil {
		return err
	}
	if c.unjudged {
		arguments.Ignore(fs, "with -unjudged", "without")
	}
	c.options.Memory = *memory << 20
	switch c.scenarios, err = choose(*names); {
	case err != nil:
	case c.duration <= 0 || *memory == 0:
		err = errors.New("-duration and -memory must be positive")
	case c.list:
		arguments.Only(fs, "-list", "scenario")
	case c.replay != "":
		arguments.Only(fs, "-replay", "html", "trace", "unjudged", "set", "without")
	case *memory > maxMemory:
		err = errors.New("-memory is too large: give it in MiB")
	default:
		arguments.Ignore(fs, "without a file", "replay")
		err = c.varyScenarios()
	}
	return arguments.Check(fs, errors.Join(err, arguments.Outputs(fs, "html", "trace")))
}

// run writes results to out, and progress and errors to log.
func run(args []string, out, log io.Writer) int {
	c := command{out: out, log: log}
	err := c.parse(args)
	if err != nil {
		return arguments.Code(err)
	}
	code := 0
	switch {
	case c.list:
		for _, sc := range c.scenarios {
			fmt.Fprint(out, describe(sc))
		}
	case c.replay != "":
		code, err = c.play()
	default:
		code, err = c.searchAll()
	}
	if err != nil {
		fmt.Fprintln(log, arguments.Program, "explore:", err)
		return 2
	}
	return code
}

func choose(names string) (chosen []explore.Scenario, err error) {
	all := slices.Concat(raftworld.Scenarios(), swimworld.Scenarios())
	for name := range strings.SplitSeq(names, ",") {
		var known []string
		before := len(chosen)
		for _, sc := range all {
			if known = append(known, sc.Name); sc.Name == name || strings.HasPrefix(sc.Name, name+"/") {
				chosen = append(chosen, sc)
			}
		}
		if len(chosen) > before {
			continue
		}
		if meant := typo.Nearest(name, known); meant != "" {
			return nil, fmt.Errorf("there is no scenario %q: did you mean %q?", name, meant)
		}
		return nil, fmt.Errorf("there is no scenario %q: -list shows all", name)
	}
	return chosen, nil
}

func describe(sc explore.Scenario) string {
	text := fmt.Sprintf("%s: %s\n", sc.Name, sc.About)
	for _, a := range sc.May {
		times := fmt.Sprintf("%d x", a.Times)
		if a.Times == explore.Freely {
			times = "any"
		}
		text += fmt.Sprintf("    %s  %s\n", times, strings.Join(a.Moves, " | "))
	}
	return text
}

// play replays the trace in a file.
func (c *command) play() (code int, err error) {
	data, err := usertext.ReadFile(c.replay)
	if err != nil {
		return 0, err
	}
	golden := strings.ReplaceAll(string(data), "\r\n", "\n")
	if !strings.Contains(golden, "\n----") {
		return 0, fmt.Errorf("%s is not a golden trace: each command must be followed by a line of four dashes", c.replay)
	}
	printed, events := c.record(c.varyScript(golden))
	fmt.Fprint(c.out, printed)
	if mistake := badScript.FindString(printed); mistake != "" {
		return 0, fmt.Errorf("%s: %s", c.replay, mistake)
	}
	err = c.files.Save(c.log, "# ", "Replay of "+filepath.Base(c.replay), events)
	if err != nil || explore.ViolationIn(printed) != "" {
		return 1, err
	}
	if strings.Contains(printed, "\nerror: ") {
		fmt.Fprintln(c.log, "# This code refused a step: see the line with the error.")
	}
	fmt.Fprintln(c.log, "# Played on this program's code, without planted bugs: no property was violated.")
	return 0, nil
}

// badScript is what an interpreter prints about a mistake in the script itself.
var badScript = regexp.MustCompile(`(?m)^(unknown command|error: bad variant:|error: a trace begins) .*`)

// searchAll stops at the first violation.
func (c *command) searchAll() (int, error) {
	code, o, out, log := 0, c.options, c.out, c.log
	debug.SetGCPercent(400)
	debug.SetMemoryLimit(int64(o.Memory))
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	fmt.Fprint(out, c.variant.Summary("# "))
	if slices.ContainsFunc(c.variant.Waived, func(r *spec.Rule) bool { return r.Kind == spec.Safety }) {
		fmt.Fprintln(out, "# A scenario may never come near the harm of a waived rule. walk and gossip count how often they do.")
	}
	for _, sc := range c.scenarios {
		if c.unjudged {
			sc = swimworld.Unjudged(raftworld.Unjudged(sc))
		}
		began, next := time.Now(), time.Duration(0)
		o.Progress = func(c explore.Counts) {
			if took := time.Since(began); took >= next {
				fmt.Fprintf(log, "%s: %s, %d waiting\n", sc.Name, counts(c, took), c.Waiting)
				next = min(2*took, took+10*time.Second)
			}
		}
		ctx, cancel := context.WithTimeoutCause(interrupted, c.duration, errors.New("the time limit"))
		r, err := explore.Search(ctx, sc, o)
		if cancel(); err != nil {
			return 0, err
		}
		if r.Unlike != nil {
			fmt.Fprintf(log, "%s: symmetric states are not merged, because %v\n", sc.Name, r.Unlike)
		}
		sum := counts(r.Counts, time.Since(began))
		switch {
		case r.Violation != nil:
			fmt.Fprintf(out, "# %s: violated in %d steps; %s\n%s", sc.Name, r.Steps, sum, r.Trace)
			_, events := c.record(r.Trace)
			return 1, c.files.Save(c.log, "# ", "Concord explorer, "+sc.Name, events)
		case r.Stopped != nil:
			fmt.Fprintf(out, "# %s: NOT exhausted, stopped by %v; %s\n", sc.Name, r.Stopped, sum)
			code = 3
		default:
			fmt.Fprintf(out, "# %s: exhausted, all properties hold; %s\n", sc.Name, sum)
			fmt.Fprintf(out, "# %s lacks: %s\n", sc.Name, strings.Join(sc.Lacks(), ", "))
		}
		if interrupted.Err() != nil {
			code = 3
			break
		}
	}
	if c.files != (traces.Files{}) {
		fmt.Fprintln(log, "# No file is written, because there is no violation to show. -replay shows any trace.")
	}
	return code, nil
}

func counts(c explore.Counts, took time.Duration) string {
	return fmt.Sprintf("%d states, %d transitions, depth %d, %d inputs of nodes, %v",
		c.States, c.Transitions, c.Depth, c.Inputs, took.Round(100*time.Millisecond))
}
