package main

import (
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// runner runs tasks one after the other, because each uses all processors, and keeps their results.
type runner struct {
	out     io.Writer
	corpus  string         // the folder in which fuzzers keep their inputs between searches
	covered map[string]int // the sum of the sizes that passed, by the name of the job
	failed  map[string]string
}

func newRunner(out io.Writer) *runner {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	return &runner{out, filepath.Join(cache, "concord-corpus"), map[string]int{}, map[string]string{}}
}

// runAll goes on after a failure, but does not repeat the job that failed.
func (r *runner) runAll(ctx context.Context, tasks iter.Seq[task]) {
	skipped := map[string]bool{} // since the last task that ran
	for t := range tasks {
		name := t.kind.nameOf(t.job)
		switch {
		case ctx.Err() != nil || skipped[name]:
			return
		case r.failed[name] != "":
			skipped[name] = true
		default:
			clear(skipped)
			r.run(ctx, t)
		}
	}
}

func (r *runner) run(ctx context.Context, t task) {
	name, words := t.kind.nameOf(t.job), strings.Fields(t.job.command)
	values := strings.NewReplacer("$SIZE", fmt.Sprint(t.size), "$SEED", fmt.Sprint(t.seed), "$CORPUS", r.corpus)
	for i := range words {
		words[i] = values.Replace(words[i])
	}
	fmt.Fprintf(r.out, "%s: ", name)
	began := time.Now()
	out, err := command(ctx, words).CombinedOutput()
	took := time.Since(began).Round(time.Second)
	switch {
	case ctx.Err() != nil && err != nil:
		fmt.Fprintf(r.out, "cut off after %v\n", took)
	case err != nil:
		r.failed[name] = shellLine(words)
		fmt.Fprintf(r.out, "FAILED after %v: %v\n%s\n", took, err, out)
	default:
		r.covered[name] += t.size
		fmt.Fprintf(r.out, "ok%s, %v\n", t.kind.amount(t.size), took)
		for line := range strings.Lines(string(out)) {
			if strings.HasPrefix(line, "skip\t") { // See internal/need.
				fmt.Fprint(r.out, line)
			}
		}
	}
}

// command ends with all its children when the context does.
func command(ctx context.Context, words []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

func shellLine(words []string) string {
	quoted := slices.Clone(words)
	for i, word := range words {
		if strings.ContainsAny(word, "^$' ") {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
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
			if size += r.covered[name]; r.failed[name] != "" {
				failures = append(failures, fmt.Sprintf("FAILED: %s: %s\n", name, r.failed[name]))
			} else if r.covered[name] > 0 {
				passed++
			}
		}
		fmt.Fprintf(r.out, "  %-8s %d of %d jobs%s\n", k.name, passed, len(k.jobs), k.amount(size))
	}
	fmt.Fprint(r.out, strings.Join(failures, ""))
}
