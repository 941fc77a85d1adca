package blocking

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

var failed = &wire.Response{Code: wire.NoLeader}

func result(cluster, index uint64) *wire.Response {
	return &wire.Response{Answer: &catalog.Answer{Index: index, Epoch: catalog.Epoch{Cluster: cluster}}}
}

// server gives the responses of a script, and cancels its context with the last one.
type server struct {
	ctx      context.Context
	requests []*wire.Request
	pauses   []time.Duration // before each request
}

// serve runs a test in virtual time, with a query that a server with these responses answers.
func serve(t *testing.T, script []*wire.Response, test func(*testing.T, *server, *Query)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s, last := &server{ctx: ctx}, time.Now()
		test(t, s, &Query{Retry: time.Second, Do: func(_ context.Context, req *wire.Request) *wire.Response {
			s.requests, s.pauses, last = append(s.requests, req), append(s.pauses, time.Since(last)), time.Now()
			if len(s.requests) == len(script) {
				cancel()
			}
			return script[len(s.requests)-1]
		}})
	})
}

func seconds(list ...time.Duration) []time.Duration {
	for i := range list {
		list[i] *= time.Second
	}
	return list
}

// requirePauses allows each pause to be up to a half shorter.
func requirePauses(t *testing.T, want, got []time.Duration) {
	t.Helper()
	require.Len(t, got, len(want))
	for i := range want {
		require.True(t, want[i]/2 <= got[i] && got[i] <= want[i], "pause %d of %v is not from %v", i, got, want)
	}
}

func TestEachReadNamesTheLastResult(t *testing.T) {
	script := []*wire.Response{result(7, 0), result(7, 50), failed, result(8, 3), result(0, 4), failed}
	serve(t, script, func(t *testing.T, s *server, q *Query) {
		require.Equal(t, script, slices.Collect(q.Responses(s.ctx)))
		var got [][2]uint64
		for _, req := range s.requests {
			got = append(got, [2]uint64{req.Read.Cluster, req.Read.MinIndex})
		}
		require.Equal(t, [][2]uint64{
			{0, 0},  // the first read does not block
			{7, 1},  // all others do, even after index 0
			{7, 50}, // the index goes up
			{7, 50}, // a failure keeps it
			{8, 3},  // it goes back in a rebuilt cluster
			{0, 4},  // a server of an earlier release names no cluster
		}, got)
	})
}

func TestPausesDoubleUntilASuccess(t *testing.T) {
	script := []*wire.Response{failed, failed, failed, failed, failed, result(1, 1), failed, failed}
	serve(t, script, func(t *testing.T, s *server, q *Query) {
		q.MaxRetry = 5 * time.Second
		began := time.Now()
		require.Len(t, slices.Collect(q.Results(s.ctx)), 1)
		requirePauses(t, seconds(0, 1, 2, 4, 5, 5, 0, 1), s.pauses)
		for _, pause := range s.pauses {
			began = began.Add(pause)
		}
		require.Zero(t, time.Since(began), "the context cuts the last pause short")
	})
}

func TestPausesDoNotGrowWithoutMaxRetry(t *testing.T) {
	serve(t, []*wire.Response{failed, failed, failed, failed}, func(t *testing.T, s *server, q *Query) {
		require.Empty(t, slices.Collect(q.Results(s.ctx)))
		requirePauses(t, seconds(0, 1, 1, 1), s.pauses)
	})
}

func TestQueriesThatFailTogetherReturnApart(t *testing.T) {
	serve(t, slices.Repeat([]*wire.Response{failed}, 200), func(t *testing.T, s *server, q *Query) {
		require.Empty(t, slices.Collect(q.Results(s.ctx)))
		require.Greater(t, slices.Max(s.pauses)-slices.Min(s.pauses[1:]), q.Retry/4)
	})
}

func TestTheCallerSeesAFailureBeforeThePause(t *testing.T) {
	serve(t, []*wire.Response{failed, failed}, func(t *testing.T, s *server, q *Query) {
		began := time.Now()
		for range q.Responses(s.ctx) {
			break
		}
		require.Zero(t, time.Since(began))
		require.Len(t, s.requests, 1)
	})
}

func TestBeforeRunsAfterThePauseAndEndsTheLoop(t *testing.T) {
	serve(t, []*wire.Response{failed, result(1, 1), failed}, func(t *testing.T, s *server, q *Query) {
		var calls []time.Duration
		began := time.Now()
		q.Before = func() bool {
			calls = append(calls, time.Since(began))
			return len(calls) < 3
		}
		require.Len(t, slices.Collect(q.Responses(s.ctx)), 2)
		require.Equal(t, []time.Duration{0, s.pauses[1], s.pauses[1]}, calls)
		requirePauses(t, seconds(0, 1), s.pauses)
	})
}

func TestTheLoopChangesLaterRequestsOnly(t *testing.T) {
	serve(t, []*wire.Response{result(1, 5), result(1, 6), failed}, func(t *testing.T, s *server, q *Query) {
		q.Request.Token, q.Read.Wait = "first", time.Minute
		for range q.Results(s.ctx) {
			if len(s.requests) == 2 {
				break
			}
			q.Request.Token, q.Read.Wait, q.Read.MinIndex = "second", time.Hour, 0
		}
		require.Equal(t, []*wire.Request{
			{Token: "first", Read: &wire.Read{Wait: time.Minute}},
			{Token: "second", Read: &wire.Read{Wait: time.Hour, Cluster: 1}},
		}, s.requests)
	})
}
