package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"concord/internal/sys/cputime"
	lin "concord/linearizability"
)

// The verdicts of a comparison.
const (
	holds     = "linearizable"
	violated  = "violated"
	undecided = "undecided"
)

// tally sums up the runs of one checker.
type tally struct {
	verdicts       map[string]int
	total, slowest time.Duration
}

// measure runs a checker, and returns its verdict and the processor time, as two cells of the table.
func (t *tally) measure(check func() string) (verdict, cells string) {
	collect()
	began := cputime.Process()
	verdict = check()
	took := cputime.Process() - began
	t.verdicts[verdict]++
	t.total, t.slowest = t.total+took, max(t.slowest, took)
	return verdict, fmt.Sprintf("%-12s %9.1f", verdict, took.Seconds()*1000)
}

func (t *tally) String() string {
	return fmt.Sprintf("%d linearizable, %d violated, %d undecided; %.3f s in all, %.3f s for the slowest",
		t.verdicts[holds], t.verdicts[violated], t.verdicts[undecided], t.total.Seconds(), t.slowest.Seconds())
}

// collect frees the heap if it is large. A collection takes much longer than the check of a small history.
func collect() {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	if metrics.Read(heap); heap[0].Value.Uint64() > minHistory*3/4 {
		runtime.GC()
	}
}

// histories are the files and the folders of etcd's tests at or below a path.
func histories(root string) (paths []string, err error) {
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && strings.HasPrefix(entry.Name(), "client-") && path != root:
			paths = append(paths, filepath.Dir(path))
			return fs.SkipDir
		case path == root && !entry.IsDir(),
			!entry.IsDir() && slices.Contains([]string{".edn", ".json", ".jsonl", ".log", ".txt"}, filepath.Ext(path)):
			paths = append(paths, path)
		}
		return nil
	})
	return slices.Compact(paths), err
}

// compareAll gives each history to this checker and to plain Porcupine, with the same model. Reading is not timed.
func (o options) compareAll(out io.Writer) (code int, err error) {
	paths, err := histories(o.path)
	if err != nil {
		return 0, err
	}
	ours, plain := &tally{verdicts: map[string]int{}}, &tally{verdicts: map[string]int{}}
	say(out, "%-12s %9s  %-12s %9s  %s", "sim check", "CPU ms", "Porcupine", "CPU ms", "history")
	for _, path := range paths {
		collect() // so that the search before does not count against this history
		r, err := o.load(path)
		if err != nil {
			say(out, "refused: %v", err)
			continue
		}
		a, left := ours.measure(func() string { return verdictOf(o.search(context.Background(), r.Objects, &progress{})) })
		b, right := plain.measure(func() string { return o.plainVerdict(r.Objects) })
		say(out, "%s  %s  %s", left, right, path)
		if a != b && a != undecided && b != undecided {
			say(out, "These verdicts contradict each other.")
			code = exitViolated
		}
	}
	if len(ours.verdicts) == 0 {
		return 0, fmt.Errorf("%s has no history that can be judged", o.path)
	}
	say(out, "sim check: %v", ours)
	say(out, "Porcupine: %v", plain)
	return code, nil
}

func verdictOf(findings []lin.Finding) string {
	verdict := holds
	for _, f := range findings {
		if errors.Is(f.Err, lin.ErrUndecided) {
			verdict = undecided
		} else if f.Err != nil {
			return violated
		}
	}
	return verdict
}

func (o options) plainVerdict(objects []*lin.Object) string {
	ctx, cancel := context.WithTimeout(context.Background(), o.timeout)
	defer cancel()
	ctx, stop := withinMemory(ctx, o.searchBytes(), nil)
	defer stop()
	switch err := lin.PlainPorcupine(ctx, objects); {
	case err == nil:
		return holds
	case errors.Is(err, lin.ErrUndecided):
		return undecided
	}
	return violated
}
