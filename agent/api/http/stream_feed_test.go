package httpapi

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/cputime"
)

// slowList is a list that takes a while to read.
type slowList struct {
	took  time.Duration
	waits bool // all that time it waits for the servers, or for a processor

	mu      sync.Mutex
	index   int
	changed chan struct{}
	spent   time.Duration
	reading atomic.Bool
}

func (l *slowList) change() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	close(l.changed)
	l.changed = make(chan struct{})
}

// read responds as a server does: at once, or after the change that the client waits for.
func (l *slowList) read(ctx context.Context, r wire.Read) *wire.Response {
	for {
		l.mu.Lock()
		index, changed := l.index, l.changed
		l.mu.Unlock()
		if uint64(index) > r.MinIndex {
			l.reading.Store(true)
			time.Sleep(l.took)
			l.reading.Store(false)
			l.mu.Lock()
			defer l.mu.Unlock()
			if !l.waits {
				l.spent += l.took
				cputime.MeterOf(ctx).Add(l.took)
			}
			return &wire.Response{Answer: &catalog.Answer{Value: index, Index: uint64(index)}}
		}
		select {
		case <-changed:
		case <-time.After(r.Wait):
			r.MinIndex = 0
		case <-ctx.Done():
			return admission.Canceled
		}
	}
}

// slowLists is a backend that serves its lists as the services of the gateways 0, 1 and so on.
type slowLists struct {
	endpoint.Agent
	all []*slowList
}

func (b slowLists) As(string) endpoint.Agent { return b }

func (b slowLists) Do(ctx context.Context, req *wire.Request) *wire.Response {
	i, _ := strconv.Atoi(req.Read.Query.(*catalog.GatewayServicesQuery).Gateway)
	return b.all[i].read(ctx, *req.Read)
}

// followLists makes a stream that writes nothing follow lists until the end of the test.
func followLists(t *testing.T, lists ...*slowList) *stream {
	s := New(Config{}, slowLists{all: lists}, unforgiving())
	all := &feeds{s: s}
	st := &stream{of: all}
	for i, l := range lists {
		l.index, l.changed = 1, make(chan struct{})
		r, err := s.resolve(fmt.Sprint("/v1/catalog/gateway-services/", i))
		require.NoError(t, err)
		st.reads = append(st.reads, fedRead{read: &r.followed})
		st.has.add("", 0)
	}
	st.writing.Store(writingOld)
	require.NoError(t, all.join(st, ""))
	t.Cleanup(func() {
		s.cancel()
		time.Sleep(time.Minute) // a reading may be under way
	})
	return st
}

// Lists that change all the time take a small part of a processor core together, however long a reading takes.
func TestFeedsRest(t *testing.T) {
	t.Parallel()
	for _, took := range []time.Duration{time.Millisecond, 20 * time.Millisecond, time.Second / 2} {
		synctest.Test(t, func(t *testing.T) {
			lists := []*slowList{{took: took}, {took: took}, {took: took}}
			followLists(t, lists...)
			for range 600 * 4 {
				time.Sleep(time.Second / 4)
				for _, l := range lists {
					l.change()
				}
			}
			var spent time.Duration
			for _, l := range lists {
				l.mu.Lock()
				spent += l.spent
				l.mu.Unlock()
			}
			require.Less(t, spent, 10*time.Minute/20)
			require.Greater(t, spent, 30*took, "they are still read")
		})
	}
}

func TestAFeedDoesNotRestForItsWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		list := &slowList{took: 1200 * time.Millisecond, waits: true}
		st := followLists(t, list)
		time.Sleep(20 * time.Second)
		list.change()
		time.Sleep(2 * list.took)
		require.Equal(t, "2", string(st.reads[0].feed.now.Load().body))
	})
}

// Each of many small reads takes long by the clock, because the others use the processor. None pauses for that.
func TestManySmallReadsDoNotPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lists := make([]*slowList, 1000)
		for i := range lists {
			lists[i] = &slowList{took: 20 * time.Millisecond, waits: true}
		}
		st := followLists(t, lists...)
		time.Sleep(3 * time.Second)
		for _, l := range lists {
			l.change()
		}
		time.Sleep(time.Second)
		for i := range st.reads {
			require.Equal(t, "2", string(st.reads[i].feed.now.Load().body))
		}
	})
}

// manyNodes is a backend whose every list has the same nodes.
type manyNodes struct {
	endpoint.Agent
	nodes []*catalog.Node
}

func (b manyNodes) As(string) endpoint.Agent { return b }

func (b manyNodes) Do(context.Context, *wire.Request) *wire.Response {
	return &wire.Response{Answer: &catalog.Answer{Value: b.nodes, Index: 1}}
}

// A filter that leaves nothing has cost the list that it has read, and its own work.
func TestAFeedIsChargedForWhatItsFilterDrops(t *testing.T) {
	t.Parallel()
	work := func(t *testing.T, nodes int, expression string) time.Duration {
		s := New(Config{}, manyNodes{nodes: slices.Repeat([]*catalog.Node{{Node: strings.Repeat("n", 500)}}, nodes)},
			unforgiving())
		defer s.cancel()
		r, err := s.resolve("/v1/catalog/nodes?filter=" + url.QueryEscape(expression))
		require.NoError(t, err)
		ctx, meter := cputime.WithMeter(t.Context())
		f := &feed{of: &feeds{s: s, sizes: map[string]int{}}, read: &r.followed}
		result, _ := f.evaluate(ctx, cursor{})
		require.Equal(t, "[]", strings.TrimSpace(string(result.body)), result.err)
		return meter.Total()
	}
	const cheap = `Node == "x"`
	var estimated time.Duration
	synctest.Test(t, func(t *testing.T) { // its clock stands still, so only the estimates count
		require.GreaterOrEqual(t, work(t, 20_000, cheap), costlyEvaluation)
		estimated = work(t, 100, cheap)
	})
	costly := strings.Repeat(`Node matches "n.*[xy]" or `, 100) + cheap
	require.Greater(t, work(t, 100, costly), 100*estimated)
}

// After a calm time, a change is shown at once. The next one follows soon if the list is small.
func TestFirstChangeIsShownAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		list := &slowList{took: 10 * time.Millisecond}
		waits := &slowList{took: 5 * time.Second, waits: true} // for a leader
		st := followLists(t, list, waits)
		shows := func(within time.Duration) {
			t.Helper()
			list.change()
			time.Sleep(within)
			synctest.Wait()
			require.Equal(t, strconv.Itoa(list.index), string(st.reads[0].feed.now.Load().body))
		}
		for range 3 {
			time.Sleep(time.Hour)
			if synctest.Wait(); list.reading.Load() { // a calm feed also reads, at random times
				time.Sleep(list.took)
				synctest.Wait()
			}
			shows(list.took)
			shows(time.Second / 2)
		}
		for range 3 {
			waits.change()
			time.Sleep(2 * waits.took)
			synctest.Wait()
			require.Equal(t, strconv.Itoa(waits.index), string(st.reads[1].feed.now.Load().body))
		}
	})
}
