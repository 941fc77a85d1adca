package hunt

import (
	"context"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"concord/cmd/sim/arguments"
	"concord/internal/sys/cputime"
	"concord/sim/replay"
)

const progressEvery = 2 * time.Second

// job is a run that has begun. Its worker owns the Outcome until it hands the job back.
type job struct {
	Run
	engine *Engine
	began  time.Time

	Outcome
	panicked bool
}

func (j *job) commandLine() string {
	return replay.Command(arguments.Program, strings.TrimSpace(j.engine.Command+" "+j.Flags))
}

func (j *job) work(ctx context.Context, done chan<- *job) {
	defer func() {
		if p := recover(); p != nil {
			j.Failure, j.panicked = fmt.Errorf("panic: %v\n%s", p, debug.Stack()), true
		}
		select {
		case done <- j:
		case <-ctx.Done():
		}
	}()
	if j.Skipped = j.Check(); j.Skipped == nil {
		j.Outcome = j.Do(ctx)
	}
}

// jobs yields the runs of all rounds. It has no end, because seeds have none. The runs that the variant cannot affect
// come last in their round.
func (h *hunt) jobs(yield func(*job) bool) {
	for number := 0; ; number++ {
		var first, last []*job
		for i := range h.engines {
			e := &h.engines[i]
			for _, r := range h.round(e, number) {
				if j := (&job{Run: r, engine: e}); e.ignores(h.variant) || r.Unvaried && !isEmpty(h.variant) {
					last = append(last, j)
				} else {
					first = append(first, j)
				}
			}
		}
		for _, j := range append(first, last...) {
			if j.began = time.Now(); !h.covered.kindOf(j.engine, j.Run).closed && !yield(j) {
				return
			}
		}
	}
}

// search returns the first run that fails, or nil once the time is over. It waits for no other run, because a seed
// cannot be stopped, and one with a bug may never end.
func (h *hunt) search(ctx context.Context) (failed *job) {
	ctx, stop := context.WithTimeout(ctx, h.duration)
	defer stop()
	began, cpu := time.Now(), cputime.Process()
	h.covered = newCoverage(h)
	next, release := iter.Pull(h.jobs)
	defer release()
	progress := time.NewTicker(progressEvery)
	defer progress.Stop()
	fmt.Fprintf(h.out, "hunting for %v from seed %d\n%s", h.duration, h.from, h.variant.Summary(""))
	var running []*job
	for done := make(chan *job); failed == nil && ctx.Err() == nil; {
		if len(running) < h.parallel {
			j, _ := next()
			running = append(running, j)
			go j.work(ctx, done)
			continue
		}
		select {
		case j := <-done:
			running = slices.DeleteFunc(running, func(other *job) bool { return other == j })
			if h.covered.add(j); j.Failure != nil {
				failed = j
			}
		case <-progress.C:
			fmt.Fprintf(h.log, "%v: %s; now %s, %s\n", time.Since(began).Round(time.Second), h.covered.counts(),
				running[0].engine.Name, running[0].Kind)
		case <-ctx.Done():
		}
	}
	h.covered.took, h.covered.cpu = time.Since(began), cputime.Process()-cpu
	if failed == nil && len(running) > 0 { // a run that hangs is the oldest
		h.covered.abandoned = fmt.Sprintf("abandoned: %s, the oldest after %v: %s\n", countRuns(len(running)),
			rounded(time.Since(running[0].began)), running[0].commandLine())
	}
	return failed
}
