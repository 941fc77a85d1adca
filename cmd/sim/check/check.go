// Package check is the command that judges a history that any program recorded.
package check

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"concord/cmd/sim/arguments"
	"concord/internal/text/escape"
	lin "concord/linearizability"
	"concord/linearizability/recorded"
)

const usage = `Usage: sim check [options] HISTORY
       sim check -compare [options] FOLDER

  Decides whether a recorded history is linearizable, and writes a report. HISTORY is a file in Concord's JSON, in
  Jepsen's EDN, JSON or log format, or the directory of a Jepsen run or of one of etcd's robustness tests. See
  docs/reports.md.

      $ go run ./cmd/sim check linearizability/recorded/testdata/stale-read.json

  Exits with 0 if the history is linearizable, 1 if it is not, 2 on bad usage or input, 5 if it is undecided.

  -compare checks all histories below FOLDER, also with plain Porcupine, and prints the verdicts and processor times.
  It exits with 1 if two verdicts contradict each other.

Options:
`

// The exit codes of Main. 3 and 4 mean other things in the other commands.
const (
	exitHolds     = 0
	exitViolated  = 1
	exitBadInput  = 2
	exitUndecided = 5
)

type options struct {
	recorded.Options
	path, html string
	timeout    time.Duration
	memory     uint64 // MiB
	args       []string
	compare    bool
}

// Main runs "sim check" with the arguments that follow these words, and returns the exit code.
func Main(args []string) int {
	o, err := parse(args)
	if err != nil {
		return arguments.Code(err)
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(max(o.heapBytes(), 3*minHistory)))
	code, err := o.run(os.Stdout)
	if err != nil {
		say(os.Stderr, "sim check: %v", err)
		return exitBadInput
	}
	return code
}

// say prints one line. Keys, values and the names of files cannot control the terminal, or forge another line.
func say(out io.Writer, format string, args ...any) {
	fmt.Fprintln(out, escape.Controls(fmt.Sprintf(format, args...), ""))
}

func parse(args []string) (options, error) {
	o := options{args: args}
	fs := flag.NewFlagSet("sim check", flag.ContinueOnError)
	fs.StringVar(&o.html, "html", "", "write the report to this file (empty: check-<name of the history>.html)")
	fs.DurationVar(&o.timeout, "timeout", time.Minute, "timeout of the search")
	fs.Uint64Var(&o.memory, "memory", 2048, "memory limit, in MiB; the operations themselves may take a third")
	fs.BoolVar(&o.compare, "compare", false, "compare with plain Porcupine; -timeout is for each history and checker")
	fs.StringVar(&o.Initial, "initial", "", "Jepsen: the initial value of registers and counters (empty: nil and 0)")
	fs.BoolVar(&o.LenientNil, "lenient-nil", false, "Jepsen: a read of nil matches any state, which hides lost data")
	judgeNil := fs.Bool("judge-nil", true, "Jepsen: a read of nil means that the register was empty")
	paths, err := arguments.ParseWords(fs, usage, args)
	o.LenientNil = o.LenientNil || !*judgeNil
	switch {
	case err != nil:
		return o, err
	case len(paths) != 1:
		err = fmt.Errorf("name one history, not %d", len(paths))
	case o.timeout <= 0 || o.memory == 0:
		err = errors.New("-timeout and -memory must be positive")
	case o.LenientNil && *judgeNil && arguments.Given(fs, "judge-nil"):
		err = errors.New("choose one of -judge-nil and -lenient-nil")
	default:
		o.path = paths[0]
	}
	if o.compare {
		arguments.Ignore(fs, "with -compare, which writes no report", "html")
	}
	if o.html == "" {
		path, _ := filepath.Abs(o.path)
		o.html = "check-" + strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)) + ".html"
	}
	inFolder := filepath.Ext(o.html) != ".html" && sameFile(filepath.Join(o.path, filepath.Base(o.html)), o.html)
	if err == nil && (sameFile(o.path, o.html) || inFolder) {
		err = errors.New("-html names the history, which the report would replace")
	}
	return o, arguments.Check(fs, err)
}

func sameFile(a, b string) bool {
	x, _ := os.Stat(a)
	y, _ := os.Stat(b)
	return os.SameFile(x, y)
}

func (o options) run(out io.Writer) (int, error) {
	if o.compare {
		return o.compareAll(out)
	}
	p := startProgress(out, "reading "+o.path)
	defer p.stop()
	r, err := o.load(o.path)
	if err != nil {
		return 0, err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	findings := o.search(ctx, r.Objects, p)
	stop()
	p.stop()
	page := o.page(r, findings)
	code := tell(out, page)
	var html bytes.Buffer
	if err := page.WriteHTML(&html); err != nil {
		return 0, err
	}
	if err := os.WriteFile(o.html, html.Bytes(), 0o644); err != nil {
		return 0, fmt.Errorf("write the report: %w", err)
	}
	say(out, "report: %s", o.html)
	return code, nil
}

// maxListed bounds the objects that a verdict names.
const maxListed = 5

// page sums up the findings. One violation decides, even if other objects are undecided.
func (o options) page(r *recorded.Recording, findings []lin.Finding) *lin.Report {
	var wrong, open []error
	operations := 0
	for _, f := range findings {
		operations += f.Object.History.Len()
		if errors.Is(f.Err, lin.ErrUndecided) {
			open = append(open, f.Err)
		} else if f.Err != nil {
			wrong = append(wrong, f.Err)
		}
	}
	listed := append(wrong, open...)
	if len(listed) > maxListed {
		listed = append(listed[:maxListed], fmt.Errorf("in total, %d objects are violated and %d undecided",
			len(wrong), len(open)))
	}
	except := ""
	if o.LenientNil {
		except = "reads of nil"
	}
	return &lin.Report{Title: "History " + filepath.Base(o.path), Verdict: errors.Join(listed...), Except: except,
		Undecided: len(wrong) == 0 && len(open) > 0, Findings: findings, Spans: r.Spans, Notes: r.Notes,
		Promise: "each operation takes effect at one moment between its request and its response (Herlihy and Wing, 1990).",
		Replay:  "go run ./cmd/sim check " + escape.Shell(o.args...),
		Facts: [][2]string{{"format", r.Format}, {"operations", fmt.Sprint(operations)},
			{"objects", fmt.Sprint(len(findings))}}}
}

// tell prints the verdict, and returns the exit code.
func tell(out io.Writer, page *lin.Report) int {
	var facts []string
	for _, fact := range page.Facts {
		facts = append(facts, fact[0]+": "+fact[1])
	}
	fmt.Fprintln(out, strings.Join(facts, "; "))
	for _, note := range page.Notes {
		say(out, "note: %s", note)
	}
	code := exitViolated
	switch {
	case page.Verdict == nil && page.Except != "":
		say(out, "Linearizable, except for %s: a single copy of the data could have produced the other responses.", page.Except)
		return exitHolds
	case page.Verdict == nil:
		say(out, "Linearizable: a single copy of the data could have produced every response.")
		return exitHolds
	case page.Undecided:
		code = exitUndecided
		say(out, "Undecided. Raise -timeout or -memory, or shorten the history.")
	default:
		say(out, "Not linearizable.")
	}
	for _, err := range page.Verdict.(interface{ Unwrap() []error }).Unwrap() {
		say(out, "%v", err)
	}
	return code
}
