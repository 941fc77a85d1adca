package agenttest

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// The outage guide's remedy for full disks is a deletion. The smallest disk has no room to apply it.
func TestTheSmallestDiskReturnsAfterADeletion(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		small, others := c.Servers[0], c.Servers[1:]
		for a, size := range map[*Agent]int64{small: 8 << 20, others[0]: 16 << 20, others[1]: 16 << 20} {
			keepOnlyState(a)
			a.LimitDisk(size - allocated(a.DataDir))
		}
		each(c.Servers, func(a *Agent) { a.Start() })
		healthy := func() bool { return others[0].Try("GET", "/v1/operator/autopilot/health", "").OK() }
		w.await("a healthy cluster", healthy)
		time.Sleep(5 * time.Second) // until each server has checked the others
		// This client never ends its request, so the agent cannot end in an orderly way.
		slow, err := small.Host.Dial(context.Background(), "tcp", "127.0.0.1:8500", network.Options{})
		require.NoError(w, err)
		defer slow.Close()
		_, err = fmt.Fprint(slow, "PUT /v1/kv/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\n")
		require.NoError(w, err)

		value := make([]byte, 64<<10)
		for n, status := 0, 0; status != http.StatusServiceUnavailable; n++ {
			rand.Read(value)
			status = others[0].Try("PUT", fmt.Sprint("/v1/kv/fill/", n), string(value)).Status
		}
		others[0].Must("DELETE", "/v1/kv/fill/?recurse", "")
		small.awaitLog("deleting its old state")
		w.await("the failure tolerance", healthy)
		require.NotContains(w, small.Log(), "waits for space")
		others[1].Crash()
		w.await("a write with the small disk", func() bool { return others[0].Try("PUT", "/v1/kv/new", "").OK() })
	})
}
