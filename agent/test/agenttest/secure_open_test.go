package agenttest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSecureOnOpenDataAdvisesNoEmptyDirectory(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1})
		c.Servers[0].Put("/v1/kv/k", "precious")
		for _, a := range c.Agents() {
			open := a.Config
			a.Stop()
			a.Config = append(open[:len(open):len(open)], closedConfig)
			err := a.TryStart()
			require.ErrorContains(w, err, `"Secure a running cluster"`)
			require.NotContains(w, err.Error(), "empty")
			a.Config = open
			w.await("the data", shows(a.Start(), "/v1/kv/k?raw", "precious"))
		}
	})
}
