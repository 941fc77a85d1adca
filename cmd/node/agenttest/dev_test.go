package agenttest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Notes for Docker start a cluster this way.
func TestDevAgentsJoinTheFirst(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		dev := func(name string, flags ...string) *Agent {
			a := w.NewAgent(name)
			a.Flags = append(flags, "-dev")
			return a.Start()
		}
		first := dev("d1")
		first.Put("/v1/kv/k", "v")
		for _, a := range []*Agent{dev("d2", "-join="+first.IP.String()), dev("d3", "-retry-join="+first.IP.String())} {
			a.awaitLen("/v1/status/peers", 3)
			require.Equal(w, "v", a.Get("/v1/kv/k?raw"))
		}
		dev("alone", "-join="+w.NewAgent("off").IP.String()).awaitLeader()
	})
}
