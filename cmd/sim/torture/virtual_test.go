package torture

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
	"concord/internal/prng"
	"concord/internal/text/escape"
	lin "concord/linearizability"
)

var (
	virtualSeed   = flag.Uint64("agents.seed", 1, "the first seed of TestWholeAgents")
	virtualHours  = flag.Float64("agents.hours", 0.25, "how many cluster-hours it runs, at least 15 minutes a seed")
	virtualFilter = flag.String("agents.faults", "", "the faults that it draws from, with commas between; empty: all")
)

const virtualSeedTime = 15 * time.Minute

// Whole agents run in virtual time under seeded faults. What HTTP clients saw must be linearizable, and the agents must
// serve again soon: during each fault that leaves them a majority, and after every fault.
//
// A seed fixes the configuration and the faults, but not the scheduler. So a failure may need several runs to return.
func TestWholeAgents(t *testing.T) {
	t.Parallel()
	seeds := uint64(math.Ceil(*virtualHours / virtualSeedTime.Hours()))
	total := &virtualTotal{began: time.Now(), told: time.Now(), tally: newTally()}
	var next atomic.Uint64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1); i <= seeds && total.hours() < *virtualHours; i = next.Add(1) {
				seed := *virtualSeed + i - 1
				r := &virtualRun{seed: seed, total: total}
				passed := t.Run(fmt.Sprint("seed-", seed), r.test)
				total.add(r, passed)
			}
		})
	}
	workers.Wait()
	t.Logf("%s; faults: %s", total, total.tally.faultsLocked())
}

// virtualTotal sums up all seeds.
type virtualTotal struct {
	tally *tally

	mu            sync.Mutex
	began, told   time.Time
	seeds, failed int
	time          time.Duration
	operations    int
}

func (v *virtualTotal) add(r *virtualRun, passed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.seeds, v.time, v.operations = v.seeds+1, v.time+r.took, v.operations+r.checked
	if !passed {
		v.failed++
	}
	if time.Since(v.told) > 10*time.Second {
		v.told = time.Now()
		fmt.Println(v)
	}
}

func (v *virtualTotal) hours() float64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.time.Hours()
}

func (v *virtualTotal) String() string {
	return fmt.Sprintf("%.1f cluster-hours in %v: %d seeds, %d failed, %d operations checked", v.time.Hours(),
		time.Since(v.began).Round(time.Second), v.seeds, v.failed, v.operations)
}

// virtualRun is one seed.
type virtualRun struct {
	*agenttest.World
	seed      uint64
	rng, pace *prng.Rand // draw the faults, and the times of operations
	total     *virtualTotal

	setup              string
	primary, secondary *agenttest.Cluster // the second may be nil
	twoAddresses       bool               // only bind_addr may connect to the server port
	load               *workload
	ticks              chan struct{}  // each lets an idle client begin an operation
	versions           map[string]int // of the service at each client agent
	probes, late       int            // rounds of probes, and keys outside of the history

	spans   []lin.Span
	took    time.Duration
	checked int
}

func (r *virtualRun) test(t *testing.T) {
	r.rng, r.pace = prng.New(r.seed), prng.New(r.seed).Fork("pace")
	var verdict error
	defer func() {
		if t.Failed() {
			r.report(t, verdict)
		}
	}()
	// The search runs outside of the bubble, where its timeouts are real. The bubble waits, to keep its logs.
	check, checked := make(chan struct{}), make(chan struct{})
	defer close(check)
	go func() {
		if _, asked := <-check; asked {
			ops := r.load.history.Ops()
			r.checked, verdict = len(ops), errors.Join(linearizable(ops)...)
			close(checked)
		}
	}()
	agenttest.RunSeed(t, r.seed, func(w *agenttest.World) {
		r.inBubble(w)
		check <- struct{}{}
		<-checked
		require.NoError(w, verdict)
	})
}

func (r *virtualRun) inBubble(w *agenttest.World) {
	r.World, r.versions = w, map[string]int{}
	r.load = &workload{watch: newWatch(), history: new(lin.History), tally: newTally()}
	defer func() {
		r.spans, _, _ = r.load.watch.result()
		r.took = r.load.watch.now()
	}()
	r.startClusters()
	stop := r.startClients()
	defer stop()
	for r.load.watch.now() < virtualSeedTime {
		r.episode()
	}
	stop()
	require.NoError(w, r.load.finalReads(r.rng))
	_, _, strange := r.load.watch.result()
	require.Empty(w, strange, "answers that the API may not give")
}

func (r *virtualRun) startClusters() {
	spec := agenttest.Spec{Servers: 3, Clients: 2, TLS: r.rng.Chance(1, 3), Encrypt: r.rng.Chance(1, 3),
		ACL: r.rng.Chance(1, 3), ServerConfig: "ports { grpc = 8502, grpc_tls = 8503 }"}
	if r.rng.Chance(1, 8) {
		spec.Servers = 5
	}
	if r.rng.Chance(1, 8) {
		spec.Config = "performance { raft_multiplier = 1 }"
	}
	federated := r.rng.Chance(1, 4)
	r.twoAddresses = r.rng.Chance(1, 8)
	if r.rng.Chance(1, 3) { // followers catch up from snapshots
		spec.ServerConfig += ", raft_snapshot_threshold = 64, raft_trailing_logs = 8"
	}
	r.setup = fmt.Sprintf("%+v, second datacenter: %v, two addresses: %v", spec, federated, r.twoAddresses)

	r.primary = r.NewCluster(spec)
	for _, a := range r.primary.Agents() {
		a.Config[0] = `retry_join = ["servers.example"]`
	}
	if federated {
		spec.Datacenter, spec.Prefix, spec.Servers, spec.Clients, spec.Primary = "dc2", "far-", 1, 1, r.primary
		r.secondary = r.NewCluster(spec)
	}
	if r.twoAddresses {
		r.Net.Add(onlyFromBindAddr)
	}
	r.assignAddresses()
	r.primary.Start()
	if federated {
		r.secondary.Start()
	}
}

func (r *virtualRun) agents() []*agenttest.Agent {
	if r.secondary == nil {
		return r.primary.Agents()
	}
	return append(r.primary.Agents(), r.secondary.Agents()...)
}

// inPrimary makes a path ask the primary datacenter.
func inPrimary(a *agenttest.Agent, path string) string {
	switch {
	case !strings.HasPrefix(a.Name, "far-"):
		return path
	case strings.Contains(path, "?"):
		return path + "&dc=dc1"
	}
	return path + "?dc=dc1"
}

// work lets the clients begin bursts of concurrent operations for a time, with pauses of at most gap between them.
func (r *virtualRun) work(during, gap time.Duration) {
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(r.pace.Duration(0, gap)) {
		for range 1 + r.pace.IntN(3) {
			select {
			case r.ticks <- struct{}{}:
			default: // all wait for responses
			}
		}
	}
}

// startClients starts the clients of the torture of real processes. They wait for work.
func (r *virtualRun) startClients() (stop func()) {
	for _, a := range r.agents() {
		r.load.targets = append(r.load.targets, target{name: a.Name, http: a.HTTP, watch: r.load.watch,
			url: func(path string) string { return a.URL(inPrimary(a, path)) }})
	}
	r.ticks = make(chan struct{})
	var clients sync.WaitGroup
	for i := range 12 {
		c := newClient(r.load, i, r.rng)
		clients.Go(func() {
			for range r.ticks {
				c.do(c.draw())
			}
		})
	}
	return sync.OnceFunc(func() {
		close(r.ticks)
		clients.Wait()
	})
}

// report prints the faults, and writes the page of the history.
func (r *virtualRun) report(t *testing.T, verdict error) {
	again := fmt.Sprintf("go test ./cmd/sim/torture -run WholeAgents -count=5 -agents.seed=%d -agents.faults=%s", r.seed,
		escape.Shell(*virtualFilter))
	text := fmt.Sprintf("%s\n%s\n", again, r.setup)
	for _, s := range r.spans {
		text += fmt.Sprintf("%v to %v: %s %s\n", s.Start.Round(time.Millisecond), s.End.Round(time.Millisecond), s.Kind,
			s.Text)
	}
	f, err := os.CreateTemp("", "history-*.html")
	require.NoError(t, err, text)
	defer f.Close()
	page := lin.Report{Title: fmt.Sprint("Whole agents, seed ", r.seed), Replay: again, Verdict: verdict,
		History: r.load.history, Spans: r.spans}
	require.NoError(t, page.WriteHTML(f), text)
	t.Log(text + "the history is in " + f.Name())
}
