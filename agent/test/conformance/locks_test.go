package conformance

import (
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// wait waits until a channel of the client is closed.
func wait(t *testing.T, what string, ch <-chan struct{}) {
	t.Helper()
	select {
	case <-ch:
	case <-time.After(testcluster.Patience):
		t.Fatal("waited in vain for " + what)
	}
}

func sessions(t *testing.T, server, agent *api.Client) {
	id, _, err := agent.Session().Create(&api.SessionEntry{Name: "job", TTL: "30s", Behavior: api.SessionBehaviorDelete,
		LockDelay: time.Millisecond}, nil)
	require.NoError(t, err)
	s, _, err := server.Session().Info(id, nil)
	require.NoError(t, err)
	require.Equal(t, []any{"job", "client-1", "30s", time.Millisecond}, []any{s.Name, s.Node, s.TTL, s.LockDelay})
	require.Equal(t, []string{"serfHealth"}, s.NodeChecks)
	s, _, err = agent.Session().Renew(id, nil)
	require.NoError(t, err)
	require.Equal(t, id, s.ID)
	on, _, err := server.Session().Node("client-1", nil)
	require.NoError(t, err)
	require.Len(t, on, 1)

	pair := &api.KVPair{Key: "jobs/1", Value: []byte("mine"), Session: id}
	ok, _, err := server.KV().Acquire(pair, nil)
	require.NoError(t, err)
	require.True(t, ok)
	other, _, err := server.Session().CreateNoChecks(nil, nil)
	require.NoError(t, err)
	ok, _, err = agent.KV().Acquire(&api.KVPair{Key: "jobs/1", Session: other}, nil)
	require.NoError(t, err)
	require.False(t, ok, "another session holds it")
	ok, resp, _, err := agent.KV().Txn(api.KVTxnOps{{Verb: api.KVCheckSession, Key: "jobs/1", Session: id}}, nil)
	require.NoError(t, err)
	require.True(t, ok, resp)
	ok, _, err = agent.KV().Release(pair, nil)
	require.NoError(t, err)
	require.True(t, ok)
	ok, _, err = agent.KV().Acquire(pair, nil)
	require.NoError(t, err)
	require.True(t, ok)
	_, err = agent.Session().Destroy(id, nil)
	require.NoError(t, err)
	gone, _, err := server.KV().Get("jobs/1", nil)
	require.NoError(t, err)
	require.Nil(t, gone, "its session deletes what it held")
	s, _, err = agent.Session().Renew(id, nil)
	require.NoError(t, err)
	require.Nil(t, s)
	_, err = agent.Session().Destroy(other, nil)
	require.NoError(t, err)
}

// locks hands a lock from one holder to the next, and takes it from one.
func locks(t *testing.T, server, agent *api.Client) {
	options := &api.LockOptions{Key: "service/leader", Value: []byte("a"), SessionTTL: "10s", LockDelay: time.Millisecond}
	first, err := agent.LockOpts(options)
	require.NoError(t, err)
	lost, err := first.Lock(nil)
	require.NoError(t, err)
	_, err = first.Lock(nil)
	require.ErrorIs(t, err, api.ErrLockHeld)

	second, err := server.LockOpts(&api.LockOptions{Key: "service/leader", Value: []byte("b"), LockDelay: time.Millisecond})
	require.NoError(t, err)
	held := make(chan struct{})
	go func() {
		defer close(held)
		_, err := second.Lock(nil)
		require.NoError(t, err)
	}()
	require.NoError(t, first.Unlock())
	wait(t, "the second holder", held)
	wait(t, "the first one to hear of it", lost)
	require.ErrorIs(t, first.Destroy(), api.ErrLockInUse)
	require.NoError(t, second.Unlock())
	require.NoError(t, second.Destroy())

	lost, err = first.Lock(nil)
	require.NoError(t, err)
	p, _, err := server.KV().Get("service/leader", nil)
	require.NoError(t, err)
	_, err = server.Session().Destroy(p.Session, nil)
	require.NoError(t, err)
	wait(t, "the holder whose session is gone", lost)
}

func semaphores(t *testing.T, server, agent *api.Client) {
	var holders []*api.Semaphore
	for _, c := range []*api.Client{server, agent, agent} {
		s, err := c.SemaphorePrefix("workers", 2)
		require.NoError(t, err)
		holders = append(holders, s)
	}
	for _, s := range holders[:2] {
		_, err := s.Acquire(nil)
		require.NoError(t, err)
	}
	held := make(chan struct{})
	go func() {
		defer close(held)
		_, err := holders[2].Acquire(nil)
		require.NoError(t, err)
	}()
	require.NoError(t, holders[0].Release())
	wait(t, "the third holder", held)
	require.ErrorIs(t, holders[0].Destroy(), api.ErrSemaphoreInUse)
	require.NoError(t, holders[1].Release())
	require.NoError(t, holders[2].Release())
	require.NoError(t, holders[0].Destroy())
}
