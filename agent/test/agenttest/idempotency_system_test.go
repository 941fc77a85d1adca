//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A token that fills its share leaves room for others, also at the next leader. The doctor's advice ends that.
func TestRoomOfIdempotencyKeys(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true,
			Config: `telemetry { prometheus_retention_time = "1m", disable_hostname = true }`})
		leader, a := c.Leader(), c.Clients[0]
		const readAndWrite = `[{"KV": {"Verb": "get-tree", "Key": "big/"}}, {"KV": {"Verb": "delete", "Key": "k"}}]`
		require.Equal(w, http.StatusConflict, putKeyed(a, "anonymous", "denied", "/v1/txn", readAndWrite).Status)
		require.Contains(w, leader.Get("/v1/agent/metrics?format=prometheus"), "\nconsul_idempotency_used_bytes 0\n")

		a.Put("/v1/kv/big/1", strings.Repeat("x", 500<<10))
		a.Put("/v1/kv/big/2", strings.Repeat("x", 500<<10))
		hog, taken := tokenOfRules(a, "hog", `key_prefix "" { policy = "write" }`), 0
		hogs := func() int { return putKeyed(a, hog.SecretID, fmt.Sprint(taken), "/v1/txn", readAndWrite).Status }
		for hogs() == http.StatusOK && taken < 100 {
			taken++
		}
		require.Equal(w, 66, taken, "64 MiB")
		out, _ := a.CLI("operator", "top")
		require.Contains(w, out, hog.AccessorID[:8])
		leader.Restart()
		leader = c.Leader()
		require.Equal(w, http.StatusTooManyRequests, hogs())
		require.True(w, a.Do(time.Minute, "PUT", "/v1/kv/order", "paid", "Idempotency-Key", "order").OK())
		out, _ = a.CLI("doctor", "-token="+RootToken)
		require.Contains(w, out, "idempotency-full")
		require.Contains(w, leader.Get("/v1/agent/metrics?format=prometheus"), "\nconsul_idempotency_full_shares 1\n")

		time.Sleep(10 * time.Minute)
		require.Equal(w, http.StatusOK, hogs())
		out, _ = a.CLI("doctor", "-token="+RootToken)
		require.NotContains(w, out, "idempotency-full")
	})
}
