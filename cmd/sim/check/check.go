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
	"regexp"
	"strings"
	"time"

	"concord/cmd/sim/arguments"
	lin "concord/linearizability"
	"concord/linearizability/recorded"
)

const usage = `Usage: sim check [options] HISTORY

  Decides whether a recorded history is linearizable, and writes a report. HISTORY is a file in Concord's JSON or in
  Jepsen's EDN, or the directory of one of etcd's robustness tests. docs/reports.md describes them.

      $ go run ./cmd/sim check linearizability/recorded/testdata/stale-read.json

  Exits with 0 if the history is linearizable, 1 if it is not, 2 on bad usage or input, 5 if the search was not finished.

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
}

// Main runs "sim check" with the arguments that follow these words, and returns the exit code.
func Main(args []string) int {
	o, err := parse(args)
	if err != nil {
		return arguments.Code(err)
	}
	code, err := o.run(os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "sim check:", err)
		return exitBadInput
	}
	return code
}

func parse(args []string) (options, error) {
	o := options{args: args}
	fs := flag.NewFlagSet("sim check", flag.ContinueOnError)
	fs.StringVar(&o.html, "html", "", "write the report to this file (empty: check-<name of the history>.html)")
	fs.DurationVar(&o.timeout, "timeout", time.Minute, "timeout of the search")
	fs.Uint64Var(&o.memory, "memory", 2048, "memory limit of the search, in MiB")
	fs.StringVar(&o.Initial, "initial", "", "Jepsen: the initial value of registers and counters (empty: nil and 0)")
	fs.BoolVar(&o.JudgeNil, "judge-nil", false, "Jepsen: a read of nil means that the register was empty")
	paths, err := arguments.ParseWords(fs, usage, args)
	switch {
	case err != nil:
		return o, err
	case len(paths) != 1:
		err = fmt.Errorf("name one history, not %d", len(paths))
	case o.timeout <= 0 || o.memory == 0:
		err = errors.New("-timeout and -memory must be positive")
	default:
		o.path = paths[0]
	}
	if o.html == "" {
		path, _ := filepath.Abs(o.path)
		o.html = "check-" + strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)) + ".html"
	}
	if err == nil && sameFile(o.path, o.html) {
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
	p := startProgress(out, "reading "+o.path)
	defer p.stop()
	r, err := recorded.Load(o.path, o.Options)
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
	fmt.Fprintln(out, "report:", o.html)
	return code, nil
}

// maxListed bounds the objects that a verdict names.
const maxListed = 5

// page sums up the findings. One violation decides, even if other objects are undecided.
func (o options) page(r *recorded.Recording, findings []lin.Finding) *lin.Report {
	var violated, undecided []error
	operations := 0
	for _, f := range findings {
		operations += len(f.Object.History.All())
		if errors.Is(f.Err, lin.ErrUndecided) {
			undecided = append(undecided, f.Err)
		} else if f.Err != nil {
			violated = append(violated, f.Err)
		}
	}
	wrong := append(violated, undecided...)
	if len(wrong) > maxListed {
		wrong = append(wrong[:maxListed], fmt.Errorf("in total, %d objects are violated and %d undecided",
			len(violated), len(undecided)))
	}
	return &lin.Report{Title: "History " + filepath.Base(o.path), Verdict: errors.Join(wrong...),
		Undecided: len(violated) == 0 && len(undecided) > 0, Findings: findings, Spans: r.Spans, Notes: r.Notes,
		Promise: "each operation takes effect at one moment between its request and its response (Herlihy and Wing, 1990).",
		Replay:  "go run ./cmd/sim check " + quoted(o.args),
		Facts: [][2]string{{"format", r.Format}, {"operations", fmt.Sprint(operations)},
			{"objects", fmt.Sprint(len(findings))}}}
}

var plainWord = regexp.MustCompile(`^[\w./=:+-]+$`)

// quoted writes arguments for a shell.
func quoted(args []string) string {
	var words []string
	for _, word := range args {
		if !plainWord.MatchString(word) {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// tell prints the verdict, and returns the exit code.
func tell(out io.Writer, page *lin.Report) int {
	var facts []string
	for _, fact := range page.Facts {
		facts = append(facts, fact[0]+": "+fact[1])
	}
	fmt.Fprintln(out, strings.Join(facts, "; "))
	for _, note := range page.Notes {
		fmt.Fprintln(out, "note:", note)
	}
	switch {
	case page.Verdict == nil:
		fmt.Fprintln(out, "Linearizable: a single copy of the data could have produced every response.")
		return exitHolds
	case page.Undecided:
		fmt.Fprintf(out, "Undecided. Raise -timeout or -memory, or shorten the history.\n%v\n", page.Verdict)
		return exitUndecided
	}
	fmt.Fprintf(out, "Not linearizable.\n%v\n", page.Verdict)
	return exitViolated
}
