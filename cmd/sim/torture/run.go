package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"concord/internal/prng"
	"concord/internal/sys/sleep"
	lin "concord/linearizability"
)

// test is one run: servers, clients and a nemesis.
type test struct {
	options  options
	program  program
	dir      string // data and logs of the servers
	network  *network
	servers  []*server
	watch    *watch
	tally    *tally
	workload *workload
	nemesis  *nemesis
	rng      *prng.Rand

	interrupted atomic.Bool
}

func newTest(o options, dir string, p program, n *network) (*test, error) {
	t := &test{options: o, program: p, dir: dir, network: n, watch: newWatch(), tally: newTally(), rng: prng.New(o.seed)}
	t.workload = &workload{watch: t.watch, tally: t.tally, history: &lin.History{}, think: maxThink}
	for i := range o.servers {
		s, err := newServer(i, filepath.Join(dir, fmt.Sprintf("server-%d", i+1)), p, n, t.watch, t.hostile())
		if err != nil {
			return nil, err
		}
		t.servers = append(t.servers, s)
		transport := &http.Transport{MaxIdleConnsPerHost: o.clients, DisableCompression: true}
		t.workload.targets = append(t.workload.targets, target{name: s.Name, url: s.url, http: &http.Client{Transport: transport}, watch: t.watch})
	}
	t.nemesis = &nemesis{servers: t.servers, network: n, watch: t.watch, tally: t.tally, rng: t.rng.Fork("nemesis")}
	return t, nil
}

// hostile tells whether a stranger attacks. Its attacks and their bounds are made for Concord's protocols.
func (t *test) hostile() bool { return t.options.hostile && !t.program.Foreign }

// run does the whole run. The processes have ended when it returns.
func (t *test) run(report string) (*result, error) {
	defer t.closeServers()
	where := "loopback"
	if t.network.isolated() {
		where = "network namespaces"
	}
	fmt.Printf("seed %d: %d servers of %s in %s, %d clients, %v of faults\n", t.options.seed, t.options.servers,
		t.program.Name, where, t.options.clients, t.options.duration)
	ctx, over := t.interruptible()
	defer over()
	for _, s := range t.servers {
		if err := s.start(); err != nil {
			return nil, err
		}
	}
	broken := t.converge()
	if broken == nil {
		var err error
		if broken, err = t.torment(ctx); err != nil {
			return nil, err
		}
	}
	fmt.Println(t.tally.progress(t.watch.now()))
	t.closeServers()
	return t.judge(broken, report)
}

// interruptible is a context that ends with the first interrupt, or with a crash. The second interrupt ends the program
// and its servers.
func (t *test) interruptible() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	over := make(chan struct{})
	go func() {
		defer signal.Stop(signals)
		select {
		case <-signals:
			t.interrupted.Store(true)
			fmt.Println("interrupted: the faults end, the history so far is checked; interrupt again to end at once")
		case <-t.watch.crash:
		case <-over:
		}
		cancel()
		select {
		case <-signals:
			fmt.Println("data and logs:", t.dir)
			os.Exit(exitUsage) // the kernel ends the servers with this process (see package agentproc)
		case <-over:
		}
	}()
	return ctx, func() { close(over) }
}

// torment runs clients and nemesis, heals, and reads everything once more. broken says why the cluster did not
// converge.
func (t *test) torment(ctx context.Context) (broken, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.options.duration)
	defer cancel()
	work, stop := context.WithCancel(context.Background())
	defer stop()
	var wg sync.WaitGroup
	for i := range t.options.clients {
		c := newClient(t.workload, i, t.rng)
		wg.Add(1)
		go func() {
			defer wg.Done()
			c.run(work)
		}()
	}
	go t.tell(work)
	attacked := make(chan struct{})
	go func() {
		defer close(attacked)
		if t.hostile() {
			(&attacker{servers: t.servers, http: &http.Client{}}).run(ctx, t.rng.Fork("attacker"))
		}
	}()
	if err := t.nemesis.run(ctx); err != nil {
		return nil, err
	}
	<-attacked
	if err := t.nemesis.heal(); err != nil {
		return nil, err
	}
	broken = t.converge()
	stop()
	wg.Wait()
	if broken == nil {
		broken = t.workload.finalReads(t.rng)
	}
	if broken == nil && t.hostile() {
		broken = t.harm()
	}
	return broken, nil
}

// tell prints the progress.
func (t *test) tell(ctx context.Context) {
	for sleep.For(ctx, 2*time.Second) {
		fmt.Println(t.tally.progress(t.watch.now()))
	}
}

func (t *test) closeServers() {
	for _, s := range t.servers {
		s.close()
	}
}

// judge checks the history, tells the verdict and writes the report, if it has a name or the run failed.
func (t *test) judge(stuck error, report string) (*result, error) {
	spans, crashes, strange := t.watch.result()
	r := &result{name: t.program.Name, version: t.program.version(), ops: t.workload.history.All(),
		faults: t.tally.fired(), crashes: crashes, stuck: stuck, omitted: t.omitted(spans), report: report}
	fmt.Printf("checking %d operations\n", len(r.ops))
	begin := time.Now()
	r.judgement = t.check(strange)
	fmt.Printf("checked %d operations in %v\n", len(r.ops), time.Since(begin).Truncate(time.Millisecond))
	r.interrupted = t.interrupted.Load()
	for _, note := range r.notes() {
		fmt.Println(note)
	}
	if err := r.failure(); err == nil {
		fmt.Println("linearizable, converged, no crash")
	} else {
		fmt.Println(err)
		r.report = cmp.Or(report, t.options.usualReport())
	}
	if r.report == "" {
		return r, nil
	}
	if err := t.writeReport(r, spans, r.report); err != nil {
		return nil, err
	}
	fmt.Println("report:", r.report)
	return r, nil
}

func (t *test) writeReport(r *result, spans []lin.Span, path string) error {
	f, err := os.Create(path)
	if err == nil {
		err = errors.Join(t.page(r, spans).WriteHTML(f), f.Close())
	}
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	return nil
}

// omitted is what the run could not do.
func (t *test) omitted(spans []lin.Span) (out []string) {
	if !t.network.isolated() {
		out = append(out, "partitions (no network namespaces)")
	}
	if t.options.hostile && !t.hostile() {
		out = append(out, "-hostile (made for Concord's protocols)")
	}
	if !slices.ContainsFunc(spans, func(s lin.Span) bool { return s.Kind == "leader" }) {
		out = append(out, "faults aimed at the leader (no log named one)")
	}
	return out
}
