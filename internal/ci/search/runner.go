package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"concord/internal/text/escape"

	"concord/internal/sys/subprocess"
)

// runner runs tasks one after the other, because each uses all processors, and keeps their results.
type runner struct {
	out     io.Writer
	commit  string
	corpus  string         // the folder in which fuzzers keep their inputs between searches
	covered map[string]int // the sum of the sizes that passed, by the name of the job
	failed  map[string]failure
}

func newRunner(out io.Writer) *runner {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	return &runner{out, currentCommit(), filepath.Join(cache, "concord-corpus"), map[string]int{}, map[string]failure{}}
}

// runAll goes on after a failure, but does not repeat the job that failed.
func (r *runner) runAll(ctx context.Context, tasks iter.Seq[task]) {
	skipped := map[string]bool{} // since the last task that ran
	for t := range tasks {
		name := t.kind.nameOf(t.job)
		switch {
		case ctx.Err() != nil || skipped[name]:
			return
		case r.hasFailed(name):
			skipped[name] = true
		default:
			clear(skipped)
			r.run(ctx, t)
		}
	}
}

func (r *runner) hasFailed(name string) bool { return r.failed[name].ID != "" }

// words returns the command line of a task.
func (t task) words(corpus string) []string {
	words := strings.Fields(t.job.command)
	values := strings.NewReplacer("$SIZE", fmt.Sprint(t.size), "$SEED", fmt.Sprint(t.seed), "$CORPUS", corpus)
	for i := range words {
		words[i] = values.Replace(words[i])
	}
	return words
}

func (r *runner) run(ctx context.Context, t task) {
	name := t.kind.nameOf(t.job)
	fmt.Fprintf(r.out, "%s: ", name)
	began := time.Now()
	out, err := outputOf(ctx, t.words(r.corpus))
	took := time.Since(began).Round(time.Second)
	switch {
	case ctx.Err() != nil && err != nil && !failureSign.Match(out): // A job may be cut off while it shrinks a failure.
		fmt.Fprintf(r.out, "cut off after %v\n", took)
	case err != nil:
		fmt.Fprintf(r.out, "FAILED after %v: %v\n%s\n", took, err, out)
		r.keep(t, fmt.Sprintf("%s%v", out, err))
	default:
		r.covered[name] += t.size
		fmt.Fprintf(r.out, "ok%s, %v\n", t.kind.amount(t.size), took)
		for line := range strings.Lines(string(out)) {
			if strings.HasPrefix(line, "skip\t") { // See internal/test/need.
				fmt.Fprint(r.out, line)
			}
		}
	}
}

var compilerError = regexp.MustCompile(`(?m)^# concord\S*.*\n\S+\.go:\d+:\d+: `)

// keep records a failure at once, so that it outlives a search that is killed. The entry has no path of this checkout.
func (r *runner) keep(t task, output string) {
	if root, err := os.Getwd(); err == nil {
		output = strings.ReplaceAll(output, root+"/", "")
	}
	folder, _, _ := strings.Cut(t.job.name, ".Fuzz")
	again, input := failingInputCommand(folder, output)
	name := t.kind.nameOf(t.job)
	r.failed[name] = newFailure(name, r.commit, cmp.Or(again, escape.Shell(t.words("/tmp/concord-corpus")...)), output)
	if strings.HasSuffix(r.commit, uncommitted) && compilerError.MatchString(output) {
		fmt.Fprintln(r.out, "not recorded, because the uncommitted changes do not compile")
		return
	}
	if err := record(r.failed[name]); err != nil {
		fmt.Fprintf(r.out, "NOT RECORDED: %v\n", err)
		return
	}
	fmt.Fprintf(r.out, "recorded as %s in %s: commit that file\n", r.failed[name].ID, failuresFile)
	if input != "" {
		os.Remove(input)
	}
}

// outputOf runs a command, which ends with all its children when the context does.
func outputOf(ctx context.Context, words []string) ([]byte, error) {
	var out bytes.Buffer
	cmd := subprocess.Command(ctx, 10*time.Second, words...)
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	return out.Bytes(), err
}

func (k *kind) amount(size int) string {
	if k.unit == "" {
		return ""
	}
	return fmt.Sprintf(", %d %s", size, k.unit)
}

// report says how much of each kind has passed, and how to repeat each failure.
func (r *runner) report(kinds []kind) {
	var failures []string
	fmt.Fprintln(r.out, "covered:")
	for _, k := range kinds {
		passed, size := 0, 0
		for _, j := range k.jobs {
			name := k.nameOf(j)
			if size += r.covered[name]; r.hasFailed(name) {
				failures = append(failures, fmt.Sprintf("FAILED: %s: %s\n", name, r.failed[name].Command))
			} else if r.covered[name] > 0 {
				passed++
			}
		}
		fmt.Fprintf(r.out, "  %-10s %d of %d jobs%s\n", k.name, passed, len(k.jobs), k.amount(size))
	}
	fmt.Fprint(r.out, strings.Join(failures, ""))
}
