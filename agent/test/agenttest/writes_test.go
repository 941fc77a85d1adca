package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLargeWriteOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		c.Clients[0].Put("/v1/kv/k", "v")
		w.Net.Cut(c.Leader().Host, nil)
		require.Equal(w, "true", c.Clients[0].Do(40*time.Second, "PUT", "/v1/kv/large?cas=0", quarterMB).Body)
	})
}
