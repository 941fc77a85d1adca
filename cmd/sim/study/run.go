package study

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/term"

	"concord/cmd/sim/arguments"
	"concord/internal/text/escape"
	"concord/internal/version"
	"concord/sim/study"
	"concord/sim/study/report"
)

// interrupted is the exit code after Ctrl-C, as in shells.
const interrupted = 130

// Run runs a plan with progress, prints its tables, writes its files into a directory, and returns the exit code.
func Run(name string, plan *study.Plan, dir string, parallel int) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	noteCommit(plan)
	repeat := report.File{Name: name + report.StudySuffix}
	again := repeats(dir, name, plan)
	var err error
	if repeat.Text, err = plan.File(); err == nil && !again {
		err = write(dir, repeat) // first, so that a bad directory costs no runs
	}
	if err != nil {
		return complain(err, 2)
	}
	limitMemory(plan, parallel)
	failure := watch(ctx, name, plan, parallel)
	stop()
	files := append(report.Files(name, plan, repeatCommand(filepath.Join(dir, repeat.Name))), repeat)
	fmt.Println(files[0].Text)
	if failure != nil && again && hasMore(dir, files[1]) {
		fmt.Fprintln(os.Stderr, "The earlier results in", study.Printable(dir), "have more runs, and stay.")
		files = nil
	}
	if err := write(dir, files...); err != nil {
		return complain(errors.Join(failure, err), 1)
	}
	for _, f := range files {
		fmt.Fprintln(os.Stderr, "wrote", study.Printable(filepath.Join(dir, f.Name)))
	}
	switch lacking := report.Unmeasured(plan); {
	case errors.Is(failure, context.Canceled):
		return complain(errors.New("interrupted: the files have the runs that ended"), interrupted)
	case failure != nil:
		return complain(failure, 1)
	case slices.ContainsFunc(plan.Cells, brokeOff):
		return complain(errors.New("a run broke off after a violation: draw it with the command below the table"), 1)
	case len(lacking) > 0:
		names := strings.Join(lacking, ", ")
		return complain(fmt.Errorf("no run measured %s: choose another measure or scenario", names), 2)
	}
	return 0
}

// repeatCommand returns the command that runs a study file.
func repeatCommand(file string) string {
	if strings.HasPrefix(file, "-") {
		file = "./" + file
	}
	return arguments.Named("go run ./cmd/{program} study ") + escape.Shell(file)
}

// brokeOff tells whether a violation has left a run without measures.
func brokeOff(c *study.Cell) bool {
	return slices.ContainsFunc(c.Runs, func(r *study.Result) bool { return r != nil && r.Violation != nil && r.Values == nil })
}

// noteCommit gives a plan the commit of this program, and warns if it had another.
func noteCommit(plan *study.Plan) {
	if now := commit(); plan.Commit != now {
		if plan.Commit != "" {
			fmt.Fprintf(os.Stderr, "The study file is from commit %s, and this is %s: the results may differ.\n",
				study.Printable(plan.Commit), now)
		}
		plan.Commit = now
	}
}

// limitMemory keeps the collector from letting large pools grow ninefold. Their memory grows with the square of their
// size, and little of that is garbage.
func limitMemory(plan *study.Plan, parallel int) {
	if members := int64(plan.Largest("members")); members > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(900<<20 + 54*members*members*int64(plan.Workers(parallel)))
	}
}

func complain(err error, code int) int {
	fmt.Fprintln(os.Stderr, arguments.Program+":", study.Printable(err.Error()))
	return code
}

func write(dir string, files ...report.File) error {
	err := os.MkdirAll(dir, 0o755)
	for _, f := range files {
		err = cmp.Or(err, os.WriteFile(filepath.Join(dir, f.Name), []byte(f.Text), 0o644))
	}
	return err
}

// watch runs the plan, and shows its progress: each second in one line of a terminal, or every five in a log.
func watch(ctx context.Context, name string, plan *study.Plan, parallel int) error {
	fmt.Fprintf(os.Stderr, "%s: %d x %d runs (combinations x seeds), %d at a time\n",
		study.Printable(name), len(plan.Cells), plan.Seeds, plan.Workers(parallel))
	announce(plan, parallel)
	every, format := 5*time.Second, "%s\n"
	if term.IsTerminal(int(os.Stderr.Fd())) {
		every, format = time.Second, "\r%-70s\r"
		defer fmt.Fprintf(os.Stderr, format, "")
	}
	var done atomic.Int64
	var reporter sync.WaitGroup
	over, began := make(chan struct{}), time.Now()
	reporter.Go(func() {
		for tick := time.Tick(every); ; {
			select {
			case <-tick:
				fmt.Fprintf(os.Stderr, format, progress(int(done.Load()), plan.Total(), plan.Done(), time.Since(began)))
			case <-over:
				return
			}
		}
	})
	defer reporter.Wait()
	defer close(over)
	return plan.Run(ctx, parallel, func(n int) { done.Store(int64(n)) })
}

// announce gives the time of a study before its first run, if that may be long. For a simulated run, the subject knows only
// a rough upper bound.
func announce(plan *study.Plan, parallel int) {
	const remedy = "Fewer seeds or a shorter duration take less, and Ctrl-C keeps the runs that have ended."
	switch takes := plan.Estimate(parallel); {
	case slices.ContainsFunc(plan.Cells, (*study.Cell).InRealTime):
		fmt.Fprintf(os.Stderr, "Runs on sockets take real time: about %v in all. %s\n", takes.Round(time.Second), remedy)
	case takes > time.Hour:
		fmt.Fprintf(os.Stderr, "This study may take up to %v. %s\n", takes.Round(time.Minute), remedy)
	}
}

// progress takes its estimate from the share of the work that is done, so that it also works for a few long runs.
func progress(done, total int, share float64, took time.Duration) string {
	text := fmt.Sprintf("%d of %d runs after %v", done, total, took.Round(time.Second))
	if share > 1e-6 {
		text += fmt.Sprintf(", about %v left", time.Duration(float64(took)*(1-share)/share).Round(time.Second))
	}
	return text
}

// commit names the source of this program. 'go run' does not record it, so git is asked if it runs in Concord's tree.
var commit = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok && version.Revision() != "" {
		if strings.Contains(info.String(), "vcs.modified=true") {
			return version.Revision() + "-dirty"
		}
		return version.Revision()
	}
	if exec.Command("git", "ls-files", "--error-unmatch", ":/sim/study/study.go").Run() == nil {
		out, err := exec.Command("git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*").Output()
		if err == nil {
			return strings.TrimSpace(string(out))
		}
	}
	return "unknown, release " + version.Version
})
