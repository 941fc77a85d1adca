package torture

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"concord/internal/sys/sleep"
)

// writer creates one new key after the other at an agent, ten a second at most.
type writer struct {
	at    *agent
	keys  []string        // that were acknowledged
	times []time.Duration // when it began, was acknowledged, and ended
	twice int
}

func (w *writer) run(ctx context.Context) {
	now := w.at.lab.watch.now
	w.times = append(w.times, now())
	for n := 0; sleep.For(ctx, 100*time.Millisecond); n++ {
		key := fmt.Sprintf("once/%s/%d", w.at.Name, n)
		switch w.at.call("PUT", "/v1/kv/"+key+"?cas=0", "", clientTimeout).body {
		case "false": // nobody else writes this key, so the write has met its own first copy
			w.twice++
		case "true":
			w.keys, w.times = append(w.keys, key), append(w.times, now())
		}
	}
	w.times = append(w.times, now())
}

// write starts a writer at each agent. Their results are there when stop has returned.
func (l *lab) write(agents ...*agent) (writers []*writer, stop func()) {
	var jobs []func(context.Context)
	for _, a := range agents {
		w := &writer{at: a}
		writers, jobs = append(writers, w), append(jobs, w.run)
	}
	return writers, l.meanwhile(jobs...)
}

// meanwhile runs jobs until they return, stop is called, or the scenario ends. stop waits for them.
func (l *lab) meanwhile(jobs ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(l.ctx)
	var running sync.WaitGroup
	for _, job := range jobs {
		running.Go(func() { job(ctx) })
	}
	l.background.Go(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// lostAt counts the acknowledged keys that an agent's cluster lacks.
func (l *lab) lostAt(a *agent, writers []*writer) (lost int) {
	var keys []string
	l.await(a.Name+" lists the keys", func() bool { return a.get("/v1/kv/?keys&consistent", &keys) })
	slices.Sort(keys)
	for _, w := range writers {
		for _, key := range w.keys {
			if _, found := slices.BinarySearch(keys, key); !found {
				lost++
			}
		}
	}
	return lost
}

// endure makes a fault while clients use the client agents, and heals the network after the given time. The cluster
// must converge and keep all writes. It returns the longest write gap of each client agent, and the elections.
func (l *lab) endure(lasts time.Duration, fault func()) (gaps []float64, elections float64) {
	writers, stopWriters := l.write(l.clients...)
	stopClients := l.meanwhile(newClient(l.workload, 0, l.rng).run, newClient(l.workload, 1, l.rng).run,
		newClient(l.workload, 2, l.rng).run)
	l.sleep(1500 * time.Millisecond)
	end, before := time.Now().Add(lasts), l.watch.elections()
	fault()
	l.sleep(time.Until(end))
	l.net.Heal()
	var missing error
	if l.until(setupTimeout, func() bool { missing = l.missing(l.ctx); return missing == nil }) == never {
		l.must(fmt.Errorf("after %v without faults: %w", setupTimeout, missing))
	}
	stopWriters()
	stopClients()
	elections = float64(l.watch.elections() - before)
	l.await("all agents are healthy members again", l.whole)
	l.must(l.workload.finalReads(l.rng))
	if lost := l.lostAt(l.clients[0], writers); lost > 0 {
		l.violations = append(l.violations, fmt.Errorf("%d acknowledged writes are lost", lost))
	}
	for _, w := range writers {
		gaps = append(gaps, longestGap(w.times).Seconds())
		if w.twice > 0 {
			l.violations = append(l.violations, fmt.Errorf("%d writes at %s were applied twice", w.twice, w.at.Name))
		}
	}
	return gaps, elections
}
