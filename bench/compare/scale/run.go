package scale

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"concord/bench/cluster"
	"concord/internal/descriptors"
	"concord/internal/sys/sleep"
)

// Options say how a run goes.
type Options struct {
	Estate
	Duration time.Duration // for which the changes are measured
	Patience time.Duration // for each other step
	Dir      string        // for the servers' data; empty: among the temporary files
	Profile  string        // the file for a CPU profile of the leader while checks change; empty: none
	Progress func(line string)
	// Measure, if not nil, runs the part in which the changes are measured.
	Measure func(part func() error) error
}

// Result has the figures of the steps that were completed. The others are zero.
type Result struct {
	Played         string // which agents
	WatchingAgents int
	Load           time.Duration // until all agents had registered everything

	Offered, Stored          float64 // changes each second
	LeaderCores, ServerCores float64 // the second is that of all servers together
	Bytes                    float64 // from the servers to the agents, for each stored change and each of its watchers
	OwnCores                 float64
	LeaderMiB                float64
	Failures                 int           // of calls, until the changes had arrived
	Missed                   int           // changes that some watcher never saw
	P50, P99                 time.Duration // from a change to its last watcher
	UntilWrite, UntilCurrent time.Duration // from the restart
}

// ChangeCPU is the processor time of all servers for a stored change, in milliseconds.
func (r Result) ChangeCPU() float64 { return 1000 * r.ServerCores / r.Stored }

const (
	serverCount      = 3
	pollInterval     = 10 * time.Millisecond
	progressInterval = 3 * time.Second
)

// run is a run under way.
type run struct {
	*play
	Result
	fleet   fleet
	opts    Options
	cluster *cluster.Cluster
}

// Run is Play with three new servers.
func Run(ctx context.Context, program cluster.Program, opts Options) (Result, error) {
	config := map[string]any{"enable_debug": opts.Profile != ""}
	if program.Product == cluster.Concord && !opts.playsConcord(program) {
		config["consul_agents"] = true
	}
	c, err := cluster.Start(ctx, program, cluster.Options{Servers: serverCount, Dir: opts.Dir, DefaultTimers: true,
		Config: config})
	if err != nil {
		return Result{}, err
	}
	defer c.Close()
	return Play(ctx, c, opts)
}

func (e Estate) playsConcord(servers cluster.Program) bool {
	return servers.Product == cluster.Concord && !e.ConsulAgents && !e.Blocking
}

// Play plays an estate against servers. If they do not survive, the error names the step.
func Play(ctx context.Context, c *cluster.Cluster, opts Options) (_ Result, err error) {
	if err := opts.Validate(); err != nil {
		return Result{}, err
	}
	if opts.Measure == nil {
		opts.Measure = func(part func() error) error { return part() }
	}
	defer debug.FreeOSMemory() // now, and not during the next measurement
	// The agents' garbage would otherwise take processor time from the servers.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	r := &run{play: newPlay(opts.Estate), opts: opts, cluster: c}
	ctx, cancel := context.WithCancel(ctx)
	defer r.running.Wait()
	defer cancel()
	for _, step := range []func(context.Context) error{r.createFleet, r.load, r.steady, r.restart} {
		if err = step(ctx); err != nil {
			break
		}
	}
	return r.Result, err
}

func (r *run) createFleet(ctx context.Context) (err error) {
	files := descriptors.Own().Limit
	if r.WatchingAgents, err = r.watchingAgents(files); err != nil {
		return err
	}
	if !r.playsConcord(r.cluster.Program) {
		r.Played, r.fleet = "Consul's", newConsulFleet(r.play, r.cluster.Servers, r.WatchingAgents)
		return nil
	}
	if r.Played, r.WatchingAgents = "Concord's", min(r.Agents, r.Watchers); r.crowded(files) {
		r.Played += ", crowded"
	}
	servers, err := readPool(ctx, r.cluster)
	if err == nil {
		r.fleet, err = newConcordFleet(ctx, r.play, servers, r.crowded(files))
	}
	return err
}

// await waits until nothing is left, and reports the progress.
func (r *run) await(ctx context.Context, what string, left func() int) error {
	began, told, failed := time.Now(), time.Now(), r.failures.count.Load()
	for n := left(); n > 0; n = left() {
		state := fmt.Sprintf("%s: %d left after %.0f s", what, n, time.Since(began).Seconds())
		if more := r.failures.count.Load() - failed; more > 0 {
			state += fmt.Sprintf(", and %d calls failed, the last with: %v", more, *r.failures.last.Load())
		}
		if time.Since(told) >= progressInterval {
			told = time.Now()
			r.opts.Progress(state)
		}
		if i := slices.IndexFunc(r.cluster.Servers, func(s *cluster.Process) bool { return !s.Alive() }); i >= 0 {
			return fmt.Errorf("a server exited while %s; its log ends with: %s", state, r.cluster.Servers[i].Log())
		}
		if time.Since(began) > r.opts.Patience {
			return fmt.Errorf("gave up %s", state)
		}
		if !sleep.For(ctx, pollInterval) {
			return context.Cause(ctx)
		}
	}
	r.opts.Progress(fmt.Sprintf("%s: done after %.1f s", what, time.Since(began).Seconds()))
	return nil
}

func (r *run) load(ctx context.Context) error {
	began := time.Now()
	if err := r.await(ctx, "registering the agents", r.fleet.startAgents(ctx)); err != nil {
		return err
	}
	r.Load = time.Since(began)
	left, err := r.fleet.startWatchers(ctx)
	if err != nil {
		return err
	}
	return r.await(ctx, "starting the watchers", left)
}

// sample is the state at one moment.
type sample struct {
	leader, servers, own time.Duration // of CPU
	at                   time.Time
	received             uint64
	made, failed         int
}

// sampleAfter lets the changes go on for a time.
func (r *run) sampleAfter(ctx context.Context, d time.Duration, leader *cluster.Process) (s sample, err error) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		if !sleep.For(ctx, min(time.Until(end), progressInterval)) {
			return s, context.Cause(ctx)
		}
		made := r.ledger.made()
		r.opts.Progress(fmt.Sprintf("changing checks: %d so far, %d on their way", made, r.ledger.missing(made)))
	}
	s.leader, s.servers, s.own = leader.CPU(), r.cluster.CPU(), cluster.CPU(os.Getpid())
	s.at, s.made, s.failed = time.Now(), r.ledger.made(), int(r.failures.count.Load())
	s.received = r.fleet.received()
	return s, nil
}

// steady measures the changes, after a fifth of the time to warm up. They go on until the measured ones have arrived,
// or for another fifth, so that the last of them do not find idle servers.
func (r *run) steady(ctx context.Context) error {
	leader, err := r.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	stop := r.churn(ctx)
	defer stop()
	from, err := r.sampleAfter(ctx, r.opts.Duration/5, leader)
	if err != nil {
		return err
	}
	var profiling errgroup.Group
	profiling.Go(func() error { return r.profile(ctx, leader) })
	var to sample
	err = r.opts.Measure(func() (err error) {
		to, err = r.sampleAfter(ctx, r.opts.Duration, leader)
		return err
	})
	if err != nil {
		return err
	}
	r.noteCost(from, to)
	r.LeaderMiB = leader.Memory()
	defer time.AfterFunc(r.opts.Duration/5, stop).Stop()
	err = r.await(ctx, "delivering the changes", func() int { return r.ledger.missing(to.made) })
	r.Failures = int(r.failures.count.Load()) - from.failed
	if r.Missed = r.ledger.missing(to.made); err == nil {
		r.noteDelays(r.ledger.between(from.made, to.made))
		err = r.stillLeads(ctx, leader)
	}
	return errors.Join(err, profiling.Wait())
}

// stillLeads fails if another server is the leader by now. The error quotes why the servers campaigned.
func (r *run) stillLeads(ctx context.Context, leader *cluster.Process) error {
	now, err := r.cluster.Leader(ctx)
	if err != nil || now == leader {
		return err
	}
	text := leader.Name + " lost its leadership while checks changed"
	for _, s := range r.cluster.Servers {
		for _, line := range s.Logged("starting election") {
			text += fmt.Sprintf("\n%s: %s", s.Name, line)
		}
	}
	return errors.New(text)
}

func (r *run) profile(ctx context.Context, leader *cluster.Process) error {
	if r.opts.Profile == "" {
		return nil
	}
	return saveProfile(ctx, leader, r.opts.Duration, r.opts.Profile)
}

func saveProfile(ctx context.Context, server *cluster.Process, d time.Duration, file string) error {
	var profile []byte
	path := fmt.Sprint("/debug/pprof/profile?seconds=", max(1, int(d.Seconds())))
	if err := server.Call(ctx, "GET", path, nil, &profile); err != nil {
		return err
	}
	return os.WriteFile(file, profile, 0o644)
}

func (r *run) noteCost(from, to sample) {
	seconds := to.at.Sub(from.at).Seconds()
	r.Offered = float64(to.made-from.made) / seconds
	for _, c := range r.ledger.between(0, to.made) {
		if c.stored.After(from.at) && !c.stored.After(to.at) {
			r.Stored += 1 / seconds
		}
	}
	r.Bytes = float64(to.received-from.received) / (r.Stored * seconds) * float64(r.services()) / float64(r.Watchers)
	r.LeaderCores = (to.leader - from.leader).Seconds() / seconds
	r.ServerCores = (to.servers - from.servers).Seconds() / seconds
	r.OwnCores = (to.own - from.own).Seconds() / seconds
}

func (r *run) noteDelays(changes []change) {
	var delays []time.Duration
	for _, c := range changes {
		delays = append(delays, c.delivered.Sub(c.due))
	}
	if slices.Sort(delays); len(delays) > 0 {
		r.P50, r.P99 = delays[len(delays)/2], delays[len(delays)*99/100]
	}
}

// restart measures the recovery, while the checks go on changing. At the first write it changes a check of each
// service. A watcher is current when it has seen that change and all earlier ones.
func (r *run) restart(ctx context.Context) error {
	resume := func() {}
	if f, own := r.fleet.(*concordFleet); own && f.crowded {
		resume = f.suspend(ctx)
	}
	defer r.churn(ctx)()
	began := time.Now()
	for _, s := range r.cluster.Servers {
		s.Kill()
	}
	for _, s := range r.cluster.Servers {
		if err := s.Start(ctx); err != nil {
			return err
		}
	}
	if err := r.await(ctx, "waiting for a write after the restart", r.awaitWrite(ctx, r.cluster.Servers)); err != nil {
		return err
	}
	r.UntilWrite = time.Since(began)
	leader, err := r.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	resume()
	for service := range r.services() {
		r.flip(service, time.Now()) // its first instance has the same number
	}
	made := r.ledger.made()
	err = r.await(ctx, "delivering the changes after the restart", func() int { return r.ledger.missing(made) })
	if err != nil {
		return err
	}
	r.UntilCurrent = time.Since(began)
	return r.stillLeads(ctx, leader)
}
