package rpc_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/test/testcluster"
)

// While anti-entropy makes no progress at all, the other calls are served. One that the agent gives up is dropped.
func TestOtherCallsDoNotWaitBehindAntiEntropy(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stuck := admission.New(admission.Config{}).ConsulAgents
	stuck.SyncReads.SetLimit(0)
	stuck.SyncWrites.SetLimit(0)
	server, _ := bare(t, s, rpc.Config{Budgets: stuck})
	c, _ := piped(t, server, 4)
	session := streams(t, c)
	backlog := func(want bool) {
		require.Eventually(t, func() bool { return stuck.SyncDelay() > 0 == want }, testcluster.Patience, time.Millisecond)
	}
	held := openLine(t, session)
	require.NoError(t, held.send("Catalog.Register", obj{"Node": "late", "Address": "127.0.0.9"}))
	backlog(true)

	l, id := openLine(t, session), s.made("PUT /v1/session/create", `{"TTL": "1h"}`, "ID")
	require.Len(t, read[struct{ Sessions []obj }](t, l, "Session.Renew", obj{"SessionID": id}).Sessions, 1)
	require.True(t, read[bool](t, l, "KVS.Apply", setKey("a", "1")))
	require.Len(t, read[struct{ Nodes []obj }](t, l, "Health.ServiceNodes",
		obj{"ServiceName": "consul", "AllowStale": true}).Nodes, 1)
	require.NotEmpty(t, read[struct{ HealthChecks []obj }](t, l, "Health.NodeChecks",
		obj{"Node": "s1", "AllowStale": true, "MinQueryIndex": 2, "MaxQueryTime": time.Millisecond}).HealthChecks)

	require.NoError(t, held.Close())
	backlog(false)
	status, nodes := s.try("GET /v1/catalog/nodes", "")
	require.Equal(t, http.StatusOK, status)
	require.NotContains(t, nodes, "late")
}

func TestTheCallsOfOneSyncShareATicket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s rpc.Series
		first := s.Call(time.Minute)
		for range rpc.LongestSeries - 1 {
			require.Equal(t, first, s.Call(time.Minute), "a long wait in the queue is no pause")
		}
		second := s.Call(0)
		require.True(t, second.After(first), "an agent that never pauses must not stay in front")
		time.Sleep(time.Minute)
		require.True(t, s.Call(0).After(second))
	})
}
