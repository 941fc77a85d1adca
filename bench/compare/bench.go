package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"

	"concord/bench/cluster"
)

// bench is one run of the command.
type bench struct {
	options
	out, progress io.Writer
	began         time.Time
	saying        sync.Mutex

	temp       string // of binaries and data directories
	root, tree string // the sources as they are, and those of -base
	programs   map[role]cluster.Program
}

func (b *bench) say(format string, args ...any) {
	b.saying.Lock()
	defer b.saying.Unlock()
	fmt.Fprintf(b.progress, format+"\n", args...)
}

// prepare finds all mistakes in the options before anything takes time.
func (b *bench) prepare(ctx context.Context) (err error) {
	b.programs = map[role]cluster.Program{}
	paths := map[role]string{concord: b.concord, consul: b.consul, etcd: b.etcd}
	if isFile(b.base) {
		paths[base], _ = filepath.Abs(b.base) // not from the PATH
	}
	for who, path := range paths {
		if path == "" {
			continue
		}
		if b.programs[who], err = cluster.Open(ctx, products[who], path); err != nil {
			return fmt.Errorf("-%s: %w", who, err)
		}
	}
	if err := b.checkOutputs(); err != nil {
		return err
	}
	if b.temp, err = os.MkdirTemp(b.dir, "compare"); err != nil {
		return fmt.Errorf("-dir: %w", err)
	}
	if b.temp, err = filepath.Abs(b.temp); err != nil {
		return err
	}
	commit := b.base != "" && paths[base] == ""
	if b.concord != "" && !commit {
		return nil
	}
	if b.root, err = cluster.Output(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "concord"); err != nil {
		return fmt.Errorf("run the command in Concord's repository: %w", err)
	}
	if commit {
		tree := filepath.Join(b.temp, "tree")
		if _, err := cluster.Output(ctx, "git", "-C", b.root, "worktree", "add", "--detach", tree, b.base); err != nil {
			return fmt.Errorf("-base: %s is neither a file nor a commit: %w", b.base, err)
		}
		b.tree = tree
	}
	return nil
}

func (b *bench) checkOutputs() error {
	if b.page != "" {
		if _, _, err := cutPage(b.page, beginMarker); err != nil {
			return err
		}
	}
	if b.save != "" {
		f, err := os.OpenFile(b.save, os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			return fmt.Errorf("-save: %w", err)
		}
		f.Close()
	}
	if b.profile != "" {
		if _, err := exec.LookPath("go"); err != nil {
			return fmt.Errorf("-profile needs Go, for its pprof: %w", err)
		}
		return os.MkdirAll(b.profile, 0o755)
	}
	return nil
}

func (b *bench) clean() (err error) {
	if b.tree != "" {
		_, err = cluster.Output(context.Background(), "git", "-C", b.root, "worktree", "remove", "--force", b.tree)
	}
	return errors.Join(err, os.RemoveAll(b.temp))
}

// servers measures the rows, and publishes them. After an interrupt it shows what it has, and saves that
// unless it would replace the whole rows of an earlier run.
func (b *bench) servers(ctx context.Context) (err error) {
	for who, root := range map[role]string{concord: b.root, base: b.tree} {
		if _, have := b.programs[who]; !have && root != "" {
			b.say("building %s", who)
			if b.programs[who], err = cluster.Build(ctx, root, filepath.Join(b.temp, string(who))); err != nil {
				return err
			}
		}
	}
	r, earlier := b.describe(ctx), &results{}
	if b.add {
		if earlier, err = loadResults(b.save); err == nil {
			err = r.fits(earlier)
		}
		if err != nil {
			return fmt.Errorf("-add: %w: leave out -add to begin a new file", err)
		}
	}
	for round := 0; round < b.rounds && ctx.Err() == nil; round++ {
		var waiting []*trial
		for _, w := range b.works {
			if w.waits {
				waiting = append(waiting, b.turns(w, round)...)
			} else {
				r.addQuiet(b.redo, func(attempt int) ([]sample, bool) { return b.inTurns(ctx, w, round, attempt) })
			}
		}
		r.Samples = append(r.Samples, b.together(ctx, waiting...)...)
	}
	r.Interrupted = ctx.Err() != nil
	all := r.after(earlier)
	if b.save != "" && !(b.add && r.Interrupted) {
		err = all.save(b.save)
	}
	if r.Interrupted {
		if len(r.Samples) > 0 {
			fmt.Fprint(b.out, r.markdown())
		}
		return errors.Join(err, errors.New("interrupted"))
	}
	err = errors.Join(err, b.publish(all), r.failures())
	if rows := r.rates(); len(rows) > 0 {
		sides := [2]side{{commit: b.programs[base].Version}, {commit: b.programs[concord].Version}}
		err = errors.Join(err, b.judge(sides, rows))
	}
	return err
}

// turns returns the trials of a row. Another program begins in each round.
func (b *bench) turns(w *work, round int) (trials []*trial) {
	for _, who := range w.roles() {
		if _, have := b.programs[who.program()]; have || who == machine {
			s := &sample{Row: w.name, Role: who, Round: round, Seconds: b.time.Seconds(), Values: map[metric]float64{}}
			trials = append(trials, &trial{bench: b, sample: s, work: w})
		}
	}
	first := round % len(trials)
	return slices.Concat(trials[first:], trials[:first])
}

// inTurns measures a row with one program after the other. After an interrupt, it is not whole.
func (b *bench) inTurns(ctx context.Context, w *work, round, attempt int) (samples []sample, whole bool) {
	if attempt > 0 {
		b.say("discarding %s of round %d, which was disturbed: redo %d of at most %d", w.name, round+1, attempt, b.redo)
	}
	for _, t := range b.turns(w, round) {
		samples = append(samples, b.together(ctx, t)...)
	}
	return samples, ctx.Err() == nil
}

// together runs trials at the same time. After an interrupt, their samples mean nothing.
func (b *bench) together(ctx context.Context, trials ...*trial) (samples []sample) {
	var started, ended sync.WaitGroup
	started.Add(len(trials))
	for _, t := range trials {
		ended.Go(func() {
			if t.run(ctx, &started); ctx.Err() == nil {
				b.say("%v round %d of %d: %s", time.Since(b.began).Round(time.Second), t.Round+1, b.rounds, t.sample)
			}
		})
	}
	if ended.Wait(); ctx.Err() != nil {
		return nil
	}
	for _, t := range trials {
		samples = append(samples, *t.sample)
	}
	return samples
}

// describe begins the results, and warns of what would spoil them.
func (b *bench) describe(ctx context.Context) *results {
	r := &results{Format: format, Date: time.Now().UTC().Format(time.DateOnly), Programs: b.programs,
		Machine: fmt.Sprintf("%d cores", runtime.NumCPU()), Rounds: b.rounds,
		Clients: b.clients, Rate: b.rate, Scale: b.scale, Profiled: b.profile != ""}
	if info, err := cpu.InfoWithContext(ctx); err == nil && len(info) > 0 {
		r.Machine += " (" + info[0].ModelName + ")"
	}
	if use, err := disk.UsageWithContext(ctx, b.temp); err == nil && (use.Fstype == "tmpfs" || use.Fstype == "ramfs") {
		r.InMemory = true
		b.say("warning: %s", inMemory)
	}
	used := startMeter(func() time.Duration { return 0 })
	time.Sleep(leastForOthers)
	if share := used().others; share > busyShare {
		b.say("warning: other programs use %.0f %% of the machine: stop them for figures that you can trust", share)
	}
	return r
}
