package httpapi

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/api/admission"
	"concord/internal/loglimit"
	"concord/wire"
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
