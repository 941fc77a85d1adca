package httpapi

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/loglimit"
)

func TestAQueryWhoseResponseFoundNoMemoryDoesNotBlockAgain(t *testing.T) {
	t.Parallel()
	for _, parkFrom := range []int{0, 1000} {
		l := newLot(t, Config{}, false, func(s *Server) { s.cohorts.from = parkFrom })
		var other admission.Request
		require.True(t, l.limits.Hold(&other, admission.Caller{}, t, admission.ResponseMemory))
		a, list := l.ask(getting(watchList)), manyEntries(1000)
		(<-l.reads).reply <- answer(list)
		require.Eventually(t, func() bool { return l.limits.Responses.Waiting() == 1 }, time.Minute, time.Millisecond)
		other.Release()
		again := <-l.reads
		require.Zero(t, again.read.MinIndex)
		again.reply <- answer(list)
		a.readsList(len(list))
	}
}

const entriesOfALargeList = 2 * admission.LargeResponse / admission.EntrySize

// cachedScript keeps its Agent, which the cache asks for the client's permissions.
type cachedScript struct{ script }

func (f cachedScript) As(string) endpoint.Agent { return f }

func TestACachedQueryWhoseResponseFoundNoMemoryDoesNotBlockAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		back := cachedScript{script{Agent: &fake{}, reads: make(chan scripted, 10)}}
		s := New(Config{Config: inDC1}, back, hclog.NewNullLogger())
		defer s.cancel()
		var other admission.Request
		require.True(t, s.limits.Hold(&other, admission.Caller{}, t, admission.ResponseMemory))
		r, w := newRequest(http.MethodGet, "/v1/catalog/services?cached&index=7&wait=1m")
		var client sync.WaitGroup
		client.Go(func() { s.ServeHTTP(w, r) })
		services := map[string][]string{}
		for i := range entriesOfALargeList {
			services[fmt.Sprint("web", i)] = nil
		}
		(<-back.reads).reply <- answer(services)
		time.Sleep(time.Minute + 5*time.Second) // the wait and its jitter
		require.Equal(t, 1, s.limits.Responses.Waiting())
		freed := time.Now()
		other.Release()
		client.Wait()
		require.Zero(t, time.Since(freed))
		require.Equal(t, http.StatusOK, w.Code)
		require.Equal(t, entriesOfALargeList, strings.Count(w.Body.String(), "web"))
	})
}

func TestAQueryThatWaitsForAnotherHashHoldsNoMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one := []*catalog.Peering{{Name: "p", State: catalog.PeeringPending}}
		back := &fake{resp: answer(slices.Repeat(one, entriesOfALargeList))}
		cfg := Config{Config: inDC1}
		cfg.Peering = true
		s := New(cfg, back, hclog.NewNullLogger())
		defer s.cancel()
		r, first := newRequest(http.MethodGet, "/v1/peerings")
		s.ServeHTTP(first, r)
		require.Equal(t, http.StatusOK, first.Code, first.Body)
		r, w := newRequest(http.MethodGet, "/v1/peerings?wait=5s&hash="+first.Header().Get("X-Consul-Contenthash"))
		var client sync.WaitGroup
		begun := time.Now()
		client.Go(func() { s.ServeHTTP(w, r) })
		synctest.Wait()
		held := s.limits.Responses.Used()
		client.Wait()
		require.Zero(t, held)
		require.GreaterOrEqual(t, time.Since(begun), 5*time.Second)
		require.Equal(t, first.Body.Len(), w.Body.Len())
	})
}

func TestAResponseThatWasTooOldIsNotHeldDuringTheWaitAtTheLeader(t *testing.T) {
	t.Parallel()
	l := newLot(t, Config{}, false)
	a, list := l.ask(getting(watchList+"&max_stale=1h")), manyEntries(1000)
	old := answer(list)
	old.LastContact = 2 * time.Hour
	(<-l.reads).reply <- old
	atLeader := <-l.reads
	require.NotZero(t, atLeader.read.MinIndex)
	require.Zero(t, l.limits.Responses.Used())
	atLeader.reply <- answer(list)
	a.readsList(len(list))
}

func TestMembersOfARefusedCohortWaitOnlyForTheRestOfTheirTime(t *testing.T) {
	t.Parallel()
	l := newLot(t, Config{}, false)
	all, first := l.gather(2, getting(watchKey+"&raw"))
	l.cohorts.mu.Lock()
	for p := range l.cohorts.all {
		p.origin.Address = "192.0.2.1" // not the one in whose name the cohort asks
	}
	l.cohorts.mu.Unlock()
	first.reply <- &wire.Response{Code: wire.Busy, Err: "busy"}
	for range all {
		own := <-l.reads
		require.Less(t, own.read.Wait, first.read.Wait)
		own.reply <- keyWith("new")
	}
	for _, a := range all {
		require.Equal(t, "new", a.body())
	}
}

func TestTheLogNamesTheCauseOfAnEviction(t *testing.T) {
	t.Parallel()
	const size = 500_000
	var log lockedBuffer
	var cfg Config
	limits := admission.New(admission.Config{})
	cfg.Limits = limits
	limits.Bodies.SetLimit(size)
	_, addr := listen(t, cfg, &slowServers{fake: &fake{}}, func(s *Server) {
		s.conns.log = loglimit.New(hclog.New(&hclog.LoggerOptions{Output: &log}))
		s.conns.clientTimeout = time.Hour
	})
	put := func(sent int) net.Conn {
		c := client(t, addr, fmt.Sprintf("PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", size))
		go func() { _, _ = io.WriteString(c, strings.Repeat("x", sent)) }()
		return c
	}
	put(size / 2)
	require.Eventually(t, func() bool { return limits.Bodies.Used() == size }, time.Minute, time.Millisecond)
	require.Equal(t, http.StatusOK, status1(t, put(size)))
	require.Eventually(t, func() bool { return log.count("slow client, because other requests need its memory") == 1 },
		time.Minute, time.Millisecond)
	require.Zero(t, log.count("too many requests"))
}
