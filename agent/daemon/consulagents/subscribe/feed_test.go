package subscribe

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// churning is a server on which each service changes every 100 ms.
type churning struct {
	began   time.Time
	takes   time.Duration // to serve a read
	reads   atomic.Int64
	resumes bool // its subscribers have lists already
}

const changeEvery = 100 * time.Millisecond

func (c *churning) index() uint64 { return 1 + uint64(time.Since(c.began)/changeEvery) }

func (c *churning) Do(ctx context.Context, req *wire.Request) *wire.Response {
	c.reads.Add(1)
	sleep.For(ctx, c.takes)
	for c.index() <= req.Read.MinIndex && sleep.For(ctx, changeEvery) {
	}
	list := []*catalog.CheckServiceNode{{Node: &catalog.Node{Node: "n"},
		Service: &catalog.NodeService{Port: int(c.index())}}}
	return &wire.Response{Answer: &catalog.Answer{Index: c.index(), Value: list}, Applied: c.index()}
}

// follow returns a function that begins to follow a service. The server makes no progress with writes. One arrives each
// second, and its agent gives up after some time.
func (c *churning) follow(t *testing.T, patience time.Duration) func(service string) *feed {
	log, budgets := hclog.NewNullLogger(), admission.New(admission.Config{}).ConsulAgents
	budgets.SyncWrites.SetLimit(0)
	write := func() {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		_, _ = budgets.AdmitSyncWrite(ctx, time.Now())
	}
	go func() {
		for again := true; again; again = sleep.For(t.Context(), time.Second) {
			go write()
		}
	}()
	time.Sleep(time.Minute + changeEvery/2)
	c.began = time.Now()
	s := New(c, endpoint.New(t.Context(), endpoint.Config{Datacenter: "dc1"}, nil, log).Relay(), budgets, nil, log)
	t.Cleanup(s.Close)
	return func(service string) *feed {
		f := s.feeds.join(asker{}, subject{service: service}, wire.Origin{})
		if !c.resumes {
			f.hurry()
		}
		t.Cleanup(func() { s.feeds.leave(f) })
		return f
	}
}

func TestChangesShareAnUpdateWhileWritesWait(t *testing.T) {
	inAMinute := map[time.Duration][2]uint64{0: {600, 600}, 3 * time.Second: {20, 30}, time.Hour: {12, 12}}
	for backlog, updates := range inAMinute {
		synctest.Test(t, func(t *testing.T) {
			f := new(churning).follow(t, backlog)("web")
			time.Sleep(time.Minute - 1)
			require.GreaterOrEqual(t, f.now.Load().version, updates[0], "with a backlog of %v", backlog)
			require.LessOrEqual(t, f.now.Load().version, updates[1], "with a backlog of %v", backlog)
		})
	}
}

func TestASubscriberWithANewerIndexEndsARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(churning)
		f := c.follow(t, time.Hour)("web")
		time.Sleep(time.Second)
		index := c.index()
		s, err := f.since(t.Context(), index)
		require.NoError(t, err)
		require.Equal(t, index, s.index)
		require.Equal(t, time.Second, time.Since(c.began))
	})
}

func TestOnlySubscribersThatHaveAListWaitForSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &churning{resumes: true}
		f := c.follow(t, time.Hour)("web")
		time.Sleep(10 * time.Second)
		require.Zero(t, c.reads.Load())
		f.hurry()
		synctest.Wait()
		require.EqualValues(t, 1, f.now.Load().version)
	})
}

func TestFewFeedsBeginAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &churning{takes: time.Second}
		follow := c.follow(t, 0)
		var all []*feed
		slots := admission.New(admission.Config{}).ConsulAgents.SyncReads.Limit()
		for i := range 10 * slots {
			all = append(all, follow(fmt.Sprint("web", i)))
		}
		synctest.Wait()
		require.EqualValues(t, slots, c.reads.Load())
		time.Sleep(10*time.Second + 1)
		for _, f := range all {
			require.NotZero(t, f.now.Load().version, "the updates of other feeds do not hold it up")
		}
	})
}

// staleOnly is a server that has one response to stale reads, and cannot reach a leader for others.
type staleOnly wire.Response

func (s *staleOnly) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Read.Consistency != wire.Stale {
		return &wire.Response{Code: wire.NoLeader}
	}
	if req.Read.MinIndex > 0 {
		<-ctx.Done()
	}
	return (*wire.Response)(s)
}

func TestFirstAnswersWithoutALeader(t *testing.T) {
	for name, c := range map[string]struct {
		server  staleOnly
		index   uint64
		failure string
	}{
		"a new subscriber":       {},
		"one with an older list": {index: 4},
		"one with a newer list":  {index: 9, failure: "No cluster leader"},
		"an incomplete state":    {server: staleOnly{Reason: wire.ReasonIncomplete}, failure: "No cluster leader"},
		"a leader is known":      {server: staleOnly{KnownLeader: true}, failure: "No cluster leader"},
		"an unknown token":       {server: staleOnly{Code: wire.Denied, Err: "ACL not found"}, failure: "ACL not found"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.server.Consistency, c.server.Applied, c.server.Answer = wire.Stale, 5, &catalog.Answer{Index: 5}
			log := hclog.NewNullLogger()
			s := New(&c.server, endpoint.New(t.Context(), endpoint.Config{Datacenter: "dc1"}, nil, log).Relay(),
				admission.New(admission.Config{}).ConsulAgents, nil, log)
			defer s.Close()
			f := s.feeds.join(asker{}, subject{service: "none"}, wire.Origin{})
			defer s.feeds.leave(f)
			if _, err := f.since(t.Context(), c.index); c.failure == "" {
				require.NoError(t, err, name)
			} else {
				require.ErrorContains(t, err, c.failure, name)
			}
		})
	}
}
