//go:build system

package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The last server starts just before the others would log again that they wait. The first election is then no outage,
// and nobody advises a recovery.
func TestALateBootstrapIsNoOutage(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3})
		c.Servers[0].Start()
		c.Servers[1].Start()
		time.Sleep(6*time.Second - 10*time.Millisecond) // two election timeouts
		c.Servers[2].Start()
		c.Leader()
		for _, s := range c.Servers {
			require.NotContains(w, s.Log(), "no cluster leader", s.Name)
		}
	})
}

func TestDoctorNamesServersThatExpectAnotherNumber(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3})
		for i, expect := range []string{"3", "2", "0"} {
			c.Servers[i].Config = append(c.Servers[i].Config, "bootstrap_expect = "+expect)
			c.Servers[i].Start()
		}
		awaitAlive(lanPool, 3, c.Servers[0])
		advice, _ := c.Servers[0].CLI("doctor")
		require.Contains(w, advice, "2 on s2")
		require.NotContains(w, advice, "on s3", "a server may name no number")
		require.NotContains(w, advice, "on s1")
		for _, s := range c.Servers[1:] {
			s.Config = s.Config[:len(s.Config)-1]
			s.Restart()
		}
		c.Leader()
	})
}
