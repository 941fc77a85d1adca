package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"concord/bench/cluster"
	"concord/internal/sys/sleep"
	"concord/internal/test/freeport"
)

const (
	// trialLimit bounds a trial, apart from its load.
	trialLimit = 15 * time.Minute
	// tolerance is the share of failed operations above which a trial has no figures.
	tolerance = 0.001
	// busyShare is the percentage of the machine that other programs may use without a warning.
	busyShare = 10
	// leastForOthers is the time that the kernel's ticks need to show that share.
	leastForOthers = 300 * time.Millisecond
)

// trial measures one row once, with one program and a new cluster.
type trial struct {
	*bench
	*sample
	work    *work
	cluster *cluster.Cluster
	leader  *cluster.Process
	grpc    string // the address of the server's gRPC port, in a row of the mesh
	// entrance returns a client of the agent that gets the load: the leader, or the client agent of a secure row.
	entrance func(context.Context) *httpClient

	mu        sync.Mutex // of the sample's errors, and of succeeded
	succeeded int
}

// run begins to measure when all trials that run with it have started their clusters, which takes CPU time.
func (t *trial) run(ctx context.Context, started *sync.WaitGroup) {
	ctx, cancel := context.WithTimeout(ctx, trialLimit+3*t.time)
	defer cancel() // closes the clients' connections, too
	err := t.start(ctx)
	if t.cluster != nil {
		defer t.cluster.Close()
	}
	started.Done()
	started.Wait()
	if err = cmp.Or(err, ctx.Err()); err == nil {
		err = t.work.run(t, ctx)
	}
	if err != nil {
		t.fail(err)
	}
	if err != nil || float64(t.Errors) > tolerance*float64(t.succeeded) {
		t.Values = nil
	}
}

func (t *trial) start(ctx context.Context) (err error) {
	if t.Role == machine || ctx.Err() != nil {
		return nil
	}
	o := cluster.Options{Servers: t.work.servers, Dir: t.temp, DefaultTimers: t.work.defaultTimers,
		Secure: t.work.secure || t.work.mesh, Config: map[string]any{}}
	if t.profiled() {
		o.Config["enable_debug"] = true
	}
	if t.work.mesh {
		port, err := freeport.Find()
		if err != nil {
			return err
		}
		t.grpc, o.Config["ports"] = fmt.Sprint("127.0.0.1:", port), map[string]any{"grpc": port}
	}
	c, err := cluster.Start(ctx, t.programs[t.Role.program()], o)
	if err != nil {
		return err
	}
	t.cluster = c
	t.entrance = func(ctx context.Context) *httpClient { return newHTTP(ctx, t.leader.HTTP) }
	switch t.leader, err = c.Leader(ctx); {
	case err == nil && t.work.secure:
		return t.startApplication(ctx)
	case err == nil && t.work.history:
		return t.setHistory(ctx)
	}
	return err
}

// operator returns a client that may do everything.
func (t *trial) operator(ctx context.Context, address string) *httpClient {
	h := newHTTP(ctx, address)
	h.token = t.leader.Token
	return h
}

// fail counts an error or a wrong response, and keeps the first one.
func (t *trial) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Errors++
	t.FirstError = cmp.Or(t.FirstError, err.Error())
}

// sized applies -scale.
func (t *trial) sized(n int) int { return scaled(n, t.scale) }

func scaled(n int, scale float64) int { return max(1, int(math.Round(float64(n)*scale))) }

// cost is what a part of a trial took.
type cost struct {
	elapsed, servers, clients time.Duration
	others                    float64 // percentage of the machine; 0 if the time was too short to tell
}

func startMeter(servers func() time.Duration) (stop func() cost) {
	began, theirs, own, all := time.Now(), servers(), cluster.CPU(os.Getpid()), cluster.MachineCPU()
	return func() cost {
		c := cost{elapsed: time.Since(began), servers: servers() - theirs, clients: cluster.CPU(os.Getpid()) - own}
		if rest := cluster.MachineCPU() - all - c.servers - c.clients; c.elapsed >= leastForOthers {
			c.others = 100 * min(max(rest.Seconds()/c.elapsed.Seconds()/float64(runtime.NumCPU()), 0), 1)
		}
		return c
	}
}

func (t *trial) serverCPU() time.Duration {
	if t.cluster == nil {
		return 0
	}
	return t.cluster.CPU()
}

// measured runs the part of a trial that counts. It notes what other programs used meanwhile, and takes the profiles.
func (t *trial) measured(ctx context.Context, part func() error) (cost, error) {
	profiled := t.startProfiles(ctx)
	stop := startMeter(t.serverCPU)
	err := part()
	c := stop()
	t.Values[others] = c.others
	return c, cmp.Or(err, profiled())
}

// note sets the figures of operations that succeeded.
func (t *trial) note(latencies []time.Duration, c cost) {
	if t.succeeded += len(latencies); len(latencies) == 0 {
		return
	}
	slices.Sort(latencies)
	n := float64(len(latencies))
	t.Values[p50], t.Values[p99] = millis(latencies[int(n*0.5)]), millis(latencies[int(n*0.99)])
	t.Values[serverCPU], t.Values[clientCPU] = 1000*millis(c.servers)/n, 1000*millis(c.clients)/n
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// settle waits until the servers have next to nothing to do, or for long enough.
func (t *trial) settle(ctx context.Context) {
	const step, steps = 100 * time.Millisecond, 300
	for range steps {
		before := t.serverCPU()
		if !sleep.For(ctx, step) || t.serverCPU()-before < step/20 {
			return
		}
	}
}
