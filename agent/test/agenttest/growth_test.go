package agenttest

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// growthCase is a reader whose cost TestGrowthOfReads measures.
type growthCase struct {
	name string
	// follow passes each response to see, without its metadata. A reader that can wait for changes goes on until the
	// context ends.
	follow func(ctx context.Context, e *estate, see func(response string)) error
	// lingers is how long the agent goes on reading after the reader has left.
	lingers time.Duration
	// rests is how long the agent pauses between two of the reader's queries. It would not notice a write meanwhile.
	rests time.Duration
	// setUp adds what only this reader needs, and tearDown removes it. Neither is measured.
	setUp    []namedRequest
	tearDown []string
}

// The estate has so many units at first, and then estateGrowth times as many.
const smallEstate, estateGrowth = 10, 5

// A read may differ by so much between the estates, for longer indexes and for neighbouring rows at which a scan ends.
const spareRows, spareBytes = 4, 512

// TestGrowthOfReads counts the rows and bytes that a server reads from its store, for each GET and each read of
// Consul's agents. It does so in an estate (a datacenter's records), and in an estate five times as large. Each reader
// must keep two rules:
//
//   - If the response does not grow with the estate, the work does not grow. Otherwise the work grows no faster than
//     the estate.
//   - A write that does not change the response causes no work for a reader that waits.
//
// growthExceptions has the readers that break a rule, with the reasons. An exception that is no longer needed fails
// too. With -v, the test prints each cost. TestGrowthCoversEveryRead fails until a new GET or RPC method has a case.
func TestGrowthOfReads(t *testing.T) {
	t.Parallel()
	cases := growthCases()
	results := measureGrowth(t, cases, 0)
	for round := 1; round < growthRounds && !t.Failed() && len(violations(results)) > 0; round++ {
		for i, again := range measureGrowth(t, cases, round) {
			results[i].keepLeast(again)
		}
	}
	for _, v := range violations(results) {
		t.Error(v)
	}
	if testing.Verbose() {
		for _, r := range results {
			t.Log(r)
		}
	}
}

// The server's periodic tasks read a few rows, which can add to a measurement. So a violation counts only if all of so
// many rounds have it. Each round begins at another moment.
const growthRounds = 3

// growthResult is what a case has cost.
type growthResult struct {
	name         string
	small, large readCost
	wakes        []string // see needlessWakes
}

func (r growthResult) String() string {
	return fmt.Sprintf("%s: %v, and then %v", r.name, r.small, r.large)
}

func (r *growthResult) keepLeast(other growthResult) {
	if other.small.read < r.small.read {
		r.small = other.small
	}
	if other.large.read < r.large.read {
		r.large = other.large
	}
	r.wakes = slices.DeleteFunc(r.wakes, func(name string) bool { return !slices.Contains(other.wakes, name) })
}

func measureGrowth(t *testing.T, cases []growthCase, round int) []growthResult {
	results := make([]growthResult, len(cases))
	pause := time.Duration(1+round) * 130 * time.Millisecond
	Run(t, func(w *World) {
		e := newEstate(w, smallEstate)
		time.Sleep(pause)
		for i, c := range cases {
			results[i].name, results[i].small = c.name, e.measure(c)
		}
		idle := e.idleCosts()
		for i, c := range cases {
			results[i].wakes = e.needlessWakes(c, idle)
		}
	})
	Run(t, func(w *World) {
		e := newEstate(w, smallEstate*estateGrowth)
		time.Sleep(pause)
		for i, c := range cases {
			results[i].large = e.measure(c)
		}
	})
	return results
}

// violations are the rules that cases break without an exception, and the exceptions that no case needs.
func violations(results []growthResult) (all []string) {
	needed := map[string]bool{}
	for _, r := range results {
		breaks := slices.Clone(r.wakes)
		if r.large.outgrows(r.small) {
			breaks = append(breaks, grows)
		}
		breaks = slices.DeleteFunc(breaks, func(rule string) bool { return excuse(r.name, rule, needed) })
		if len(breaks) > 0 {
			all = append(all, fmt.Sprintf("%v. Fix it, or add to growthExceptions: %s", r, strings.Join(breaks, " ")))
		}
	}
	for _, x := range growthExceptions {
		for _, rule := range strings.Fields(x.breaks) {
			if !needed[x.cases+rule] {
				all = append(all, fmt.Sprintf("%s needs no exception for: %s", x.cases, rule))
			}
		}
	}
	return all
}

// excuse tells whether a case may break a rule, and notes which exceptions say so.
func excuse(name, rule string, needed map[string]bool) (excused bool) {
	for _, x := range growthExceptions {
		if slices.Contains(strings.Fields(x.breaks), rule) && regexp.MustCompile(x.cases).MatchString(name) {
			excused, needed[x.cases+rule] = true, true
		}
	}
	return excused
}

// readCost is what the first response of a reader has cost, and how long it is.
type readCost struct {
	cost
	response int
}

func (c readCost) String() string {
	return fmt.Sprintf("%d rows of %d bytes for a response of %d", c.read, c.fetched, c.response)
}

func (c readCost) outgrows(small readCost) bool {
	factor := 1
	if c.response >= 2*small.response && c.response > 0 {
		factor = estateGrowth + 1 // names get longer
	}
	return c.read > factor*small.read+spareRows || c.fetched > factor*small.fetched+spareBytes
}

// settle returns when the server and its readers have done all that needs no timer. A packet takes 10 µs.
func settle() {
	time.Sleep(200 * time.Microsecond)
	synctest.Wait()
}

// follower is a case that runs.
type follower struct {
	cancel func()
	ended  chan struct{}

	mu      sync.Mutex
	last    string
	changes int // of the response
}

// begin starts a case, and returns when it has ended or waits.
func (e *estate) begin(c growthCase) *follower {
	ctx, cancel := context.WithCancel(e.w.Context())
	f := &follower{cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(f.ended)
		if err := c.follow(ctx, e, f.see); ctx.Err() == nil {
			assert.NoError(e.w, err, c.name)
		}
	}()
	settle()
	return f
}

func (f *follower) see(response string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changes == 0 || response != f.last {
		f.last, f.changes = response, f.changes+1
	}
}

func (f *follower) seen() (last string, changes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last, f.changes
}

func (f *follower) waits() bool {
	select {
	case <-f.ended:
		return false
	default:
		return true
	}
}

func (f *follower) stop() {
	f.cancel()
	<-f.ended
	settle()
}

// prepare sets a case up, and returns what tears it down.
func (e *estate) prepare(c growthCase) func() {
	if e.add(c.setUp, 0); len(c.setUp) > 0 {
		time.Sleep(2 * time.Second) // The agent syncs, and the leader binds the gateways.
	}
	return func() {
		e.write(c.tearDown...)
		time.Sleep(c.lingers)
		settle()
	}
}

// measure returns the cost of the first response.
func (e *estate) measure(c growthCase) readCost {
	defer e.prepare(c)()
	e.write(outdatingWrites...)
	var f *follower
	used := e.meter.countRows(func() { f = e.begin(c) })
	defer f.stop()
	response, changes := f.seen()
	assert.NotZero(e.w, changes, "%s has no response", c.name)
	return readCost{used, len(response)}
}

// idleCosts are the rows that the server reads for each of the unrelatedWrites while nobody waits.
func (e *estate) idleCosts() []int {
	rows := slices.Repeat([]int{math.MaxInt}, len(unrelatedWrites))
	for range growthRounds {
		for i, u := range unrelatedWrites {
			rows[i] = min(rows[i], e.meter.countRows(func() { e.write(u.requests...) }).read)
		}
	}
	return rows
}

// needlessWakes names the unrelatedWrites that cause work for a waiting reader, and do not change its response.
func (e *estate) needlessWakes(c growthCase, idle []int) (names []string) {
	defer e.prepare(c)()
	f := e.begin(c)
	defer f.stop()
	if !f.waits() {
		return nil
	}
	for i, u := range unrelatedWrites {
		needless := true
		for round := 0; needless && round < growthRounds; round++ {
			time.Sleep(c.rests)
			_, before := f.seen()
			used := e.meter.countRows(func() { e.write(u.requests...) })
			_, after := f.seen()
			needless = after == before && used.read > idle[i]
		}
		if needless {
			names = append(names, u.name)
		}
	}
	return names
}
