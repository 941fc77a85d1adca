package scale

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"concord/bench/cluster"
)

// The subcommand costs measures the CPU time that servers spend on each kind of request. The simulator's fleet charges
// these costs (sim/host_costs.go).

// usage is the CPU time of one server.
type usage struct{ loop, applier, process time.Duration }

// cost is the usage of the leader and of a follower for so many requests.
type cost struct {
	what             string
	count            float64
	leader, follower usage
}

// costMeter measures a cluster whose servers serve profiles.
type costMeter struct {
	cluster  *cluster.Cluster
	dir      string
	duration time.Duration
}

// Costs runs the subcommand.
func Costs(ctx context.Context, args []string, out, progress io.Writer) error {
	var c command
	f := flag.NewFlagSet("costs", flag.ContinueOnError)
	f.SetOutput(progress)
	f.StringVar(&c.concord, "concord", "", "the `path` of Concord's binary (default: it is built from here)")
	agents := f.Int("agents", 1000, "how many client agents send the requests")
	duration := f.Duration("duration", 10*time.Second, "how long each kind of request is measured, in whole seconds")
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q: costs takes only flags, see -help", f.Arg(0))
	}
	if *duration < time.Second || *duration%time.Second != 0 {
		return errors.New("-duration must be a positive number of whole seconds, as profiles are")
	}
	opts := Options{Estate: Usual(*agents), Duration: *duration, Patience: 5 * time.Minute,
		Progress: func(line string) { fmt.Fprintln(progress, line) }}
	if err := opts.Validate(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "costs")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	programs, err := c.programs(ctx, dir, progress)
	if err != nil {
		return err
	}
	servers, err := cluster.Start(ctx, programs[0], cluster.Options{Servers: serverCount, DefaultTimers: true,
		Config: map[string]any{"enable_debug": true}})
	if err != nil {
		return err
	}
	defer servers.Close()
	costs, err := costMeter{servers, dir, *duration}.measureAll(ctx, opts)
	reportCosts(out, costs)
	return err
}

// measureAll ends with the played estate, whose watchers no single request stands for.
func (m costMeter) measureAll(ctx context.Context, opts Options) (costs []cost, _ error) {
	for _, kind := range requestKinds {
		opts.Progress("measuring: " + kind.what)
		c, err := m.measureKind(ctx, opts.Estate, kind)
		if err != nil {
			return costs, fmt.Errorf("%s: %w", kind.what, err)
		}
		costs = append(costs, c)
	}
	change := cost{what: "change in a played fleet, with ten watchers and the probes"}
	opts.Measure = func(part func() error) error {
		leader, follower, err := m.roles(ctx)
		if err != nil {
			return err
		}
		var all errgroup.Group
		all.Go(part)
		return errors.Join(m.measure(ctx, &change, leader, follower, func() {}), all.Wait())
	}
	if !slices.ContainsFunc(costs, func(c cost) bool { return c.leader.loop > 0 }) {
		return costs, errors.New("no profile has the event loop: raise -duration, or see whether its function has a new name")
	}
	played, err := Play(ctx, m.cluster, opts)
	if change.count = played.Stored * m.duration.Seconds(); change.count > 0 {
		costs = append(costs, change)
	}
	return costs, err
}

func (m costMeter) roles(ctx context.Context) (leader, follower *cluster.Process, err error) {
	leader, err = m.cluster.Leader(ctx)
	return leader, m.cluster.Servers[(slices.Index(m.cluster.Servers, leader)+1)%serverCount], err
}

// measureKind saturates a server, because the costs matter only then, and batches make them smaller.
func (m costMeter) measureKind(ctx context.Context, e Estate, kind requestKind) (cost, error) {
	c := cost{what: kind.what}
	leader, follower, err := m.roles(ctx)
	if err != nil {
		return c, err
	}
	target := leader
	if kind.atFollower {
		target = follower
	}
	flood, err := startFlood(ctx, e, kind, target)
	if err == nil {
		before := flood.expected.Load()
		err = m.measure(ctx, &c, leader, follower, func() { c.count = float64(flood.expected.Load() - before) })
	}
	return c, errors.Join(err, flood.stop())
}

// measure profiles two servers, and calls ended as soon as it has both profiles. A profile counts CPU time, so other
// programs on the machine change it little.
func (m costMeter) measure(ctx context.Context, c *cost, leader, follower *cluster.Process, ended func()) error {
	var all errgroup.Group
	usages := map[*cluster.Process]*usage{leader: &c.leader, follower: &c.follower}
	for server, u := range usages {
		all.Go(func() error {
			before := server.CPU()
			err := saveProfile(ctx, server, m.duration, filepath.Join(m.dir, server.Name))
			u.process = server.CPU() - before
			return err
		})
	}
	err := all.Wait()
	ended()
	for server, u := range usages {
		top, failed := cluster.Output(ctx, "go", "tool", "pprof", "-top", "-unit=ms", "-nodefraction=0",
			filepath.Join(m.dir, server.Name))
		u.loop, u.applier = timeIn(top, "runner.(*Runner).loop"), timeIn(top, "runner.(*Runner).apply")
		err = errors.Join(err, failed)
	}
	return err
}

// timeIn finds the cumulative time of a function in the output of pprof -top.
func timeIn(top, function string) (d time.Duration) {
	const cumulative, name = 3, 5
	for line := range strings.Lines(top) {
		if words := strings.Fields(line); len(words) > name && strings.HasSuffix(words[name], function) {
			d, _ = time.ParseDuration(words[cumulative])
		}
	}
	return d
}

func reportCosts(out io.Writer, costs []cost) {
	fmt.Fprintln(out, "| CPU time of each, µs | measured | leader's loop | applier | process | follower's loop | applier | process |")
	fmt.Fprintln(out, "|---|---|---|---|---|---|---|---|")
	for _, c := range costs {
		fmt.Fprintf(out, "| %s | %.0f |", c.what, c.count)
		for _, u := range []usage{c.leader, c.follower} {
			for _, d := range []time.Duration{u.loop, u.applier, u.process} {
				fmt.Fprintf(out, " %.1f |", float64(d.Microseconds())/c.count)
			}
		}
		fmt.Fprintln(out)
	}
}
