//go:build system

package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A client agent without sessions stops without leaving, as after SIGQUIT, and is back within three seconds.
func TestQuickRestartKeepsServices(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ClientConfig: `service { name = "web", port = 80 }`})
		leader, client := c.Leader(), c.Clients[0]
		const path = "/v1/health/service/web?passing"
		leader.awaitLen(path, 1)
		time.Sleep(time.Minute) // until its guards have connected
		index := leader.Must("GET", path, "").Index()
		client.Stop()
		time.Sleep(3 * time.Second)
		require.Contains(w, leader.Log(), "EventMemberFailed: "+client.Name)
		client.Start()
		time.Sleep(time.Minute)
		require.Equal(w, index, leader.Must("GET", path, "").Index(), "its health has changed")

		client.Stop()
		w.Within(5*time.Second, "its failure", func() bool { return len(get[[]any](leader, path)) == 0 })
	})
}
