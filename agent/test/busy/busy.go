// Package busy puts the cluster of a test to use. It seeds a few thousand records, and then keeps
// writing keys with and without a TTL, services, checks, sessions and tokens. It needs only HTTP, so it serves real
// processes and agents in virtual time.
//
// The load has one writer, which repeats each write until it is acknowledged. So it knows each state that its records
// have had. After each round of writes it reads them all, and they must have the newest state. Only a restore may
// bring an earlier one back, and then the same one in all tables.
package busy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// pace is the pause between two rounds. A test in virtual time may last for days, so the pause grows to a
	// slowdown-th of the load's age.
	pace     = 500 * time.Millisecond
	slowdown = 50
	// rushRounds bounds the rounds without a pause beside one operation. Virtual time may stand still during them.
	rushRounds = 30
	// patience bounds the seeding, and the wait for the cluster at the end.
	patience = 3 * time.Minute
)

// namePrefix sorts last, so that lists show a test's own records first.
const namePrefix = "zz-busy-"

// Agent is the HTTP API of an agent.
type Agent struct {
	URL       string // without a path
	Transport http.RoundTripper
}

// Load uses a cluster. Its methods do nothing if it is nil, so fixtures can call them in every mode.
type Load struct {
	api    *api
	ledger ledger
	begun  time.Time
	wake   chan struct{}
	turn   chan struct{} // has an element during a write, or while a test holds the load
	ended  chan struct{}
	cancel context.CancelFunc
	err    error // valid once ended is closed

	mu       sync.Mutex
	stopping bool
	rush     int // rounds that need no pause
	// restores counts the restores that have begun, and running the restores that have not ended.
	restores, running int
	floods            int
	floodErr          error
}

// loads counts the loads, because replication and restores carry records from one cluster to another.
var loads atomic.Int64

// Start seeds a cluster, and starts the load. It uses one agent until that fails, and then the next. With ACLs, the
// token must have all permissions.
func Start(token string, agents ...Agent) (*Load, error) {
	name := fmt.Sprint(namePrefix, loads.Add(1))
	l := &Load{api: &api{agents: agents, token: token, name: name}, ledger: newLedger(), begun: time.Now(),
		wake: make(chan struct{}, 1), turn: make(chan struct{}, 1), ended: make(chan struct{})}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := l.api.seed(ctx); err != nil {
		return nil, fmt.Errorf("seed the cluster: %w", err)
	}
	if err := l.round(ctx, 0); err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(context.Background())
	l.cancel = stop
	go func() {
		defer close(l.ended)
		l.err = l.run(running)
	}()
	return l, nil
}

// Name is that of the load's node, service and folder of keys. The names of all its records begin with it.
func (l *Load) Name() string { return l.api.name }

func (l *Load) run(ctx context.Context) error {
	for n := 1; ; n++ {
		last := l.pause()
		if err := l.round(ctx, n); err != nil {
			return err
		}
		if last {
			return l.api.checkSeed(ctx, l.ledger.emptied)
		}
	}
}

// pause waits for the next round, and tells whether that is the last.
func (l *Load) pause() (last bool) {
	l.mu.Lock()
	waits := l.rush == 0 && !l.stopping
	l.rush = max(0, l.rush-1)
	l.mu.Unlock()
	if waits {
		l.wait()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stopping
}

// wait ends early if the test does something.
func (l *Load) wait() {
	interval := pace
	l.mu.Lock()
	if !l.stopping {
		interval = max(pace, time.Since(l.begun)/slowdown)
	}
	l.mu.Unlock()
	select {
	case <-l.wake:
	case <-time.After(interval):
	}
}

// change changes the fields that mu guards, and ends a pause.
func (l *Load) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// nthWrite creates a record, changes it, and deletes the record before it, in turn. So a table is never empty.
func (l *Load) nthWrite(table string, n int) write {
	id, value := n/3+1, [...]string{created, changed, absent}[n%3]
	switch {
	case value == absent:
		id--
	case table == sessions: // a session cannot be changed
		value = created
	}
	return write{record{table, fmt.Sprint(l.api.name, "-", id)}, value}
}

// round writes to each table, and checks all.
func (l *Load) round(ctx context.Context, n int) error {
	for _, t := range l.api.tables {
		w := l.nthWrite(t.name, n)
		err := l.api.insist(ctx, l.wait, func() error {
			l.turn <- struct{}{}
			defer func() { <-l.turn }()
			err := t.write(l.api, ctx, w.id, w.value)
			if err != nil {
				l.ledger.doubt(w)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("write %v: %w", w.record, err)
		}
		l.ledger.acknowledge(w)
	}
	return l.audit(ctx)
}

// audit compares the records with the acknowledged writes.
func (l *Load) audit(ctx context.Context) error {
	for {
		l.mu.Lock()
		before, running := l.restores, l.running
		l.mu.Unlock()
		found, err := l.read(ctx)
		if err != nil {
			return err
		}
		if l.ledger.explains(found) {
			l.ledger.audited(before - running)
			return nil
		}
		again, err := l.read(ctx)
		if err != nil {
			return err
		}
		l.mu.Lock()
		restores := l.restores
		l.mu.Unlock()
		if restores > l.ledger.settled && !found.equal(again) { // a restore fell between the reads of two tables
			continue
		}
		if err := l.ledger.rewind(found, restores); err != nil {
			return err
		}
		l.ledger.audited(before - running)
		return nil
	}
}

func (l *Load) read(ctx context.Context) (found state, err error) {
	err = l.api.insist(ctx, l.wait, func() (err error) {
		found, err = l.api.read(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the records: %w", err)
	}
	return found, nil
}

// Rush lets the load write without pauses until the operation beside it ends. Most operations take milliseconds, and
// would otherwise meet no write.
func (l *Load) Rush() (end func()) {
	if l == nil {
		return func() {}
	}
	l.change(func() { l.rush = rushRounds })
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.rush = 0
	}
}

// Hold keeps the load from writing.
func (l *Load) Hold() (end func()) {
	if l == nil {
		return func() {}
	}
	l.turn <- struct{}{}
	return func() { <-l.turn }
}

// Restore announces an operation that may replace the cluster's state by an earlier or empty state. The first check
// that begins after its end is the last that accepts this.
func (l *Load) Restore() (end func()) {
	if l == nil {
		return func() {}
	}
	l.change(func() { l.restores, l.running = l.restores+1, l.running+1 })
	return func() { l.change(func() { l.running-- }) }
}

// Result says what a load has done.
type Result struct{ Writes, Audits, Rewinds int }

func (r Result) String() string {
	return fmt.Sprintf("%d writes, %d audits, %d rewinds", r.Writes, r.Audits, r.Rewinds)
}

// Stop ends the load after a last round, and checks the seed. It fails if an acknowledged write was lost at any time,
// or if the cluster does not serve that round.
func (l *Load) Stop() (Result, error) {
	l.change(func() { l.stopping = true })
	defer time.AfterFunc(patience, l.cancel).Stop()
	<-l.ended
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ledger.Result, cmp.Or(l.floodErr, l.err)
}

// Abandon is Stop without a last round, for a cluster that is not meant to work any more.
func (l *Load) Abandon() (Result, error) {
	l.cancel()
	result, err := l.Stop()
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	return result, err
}
