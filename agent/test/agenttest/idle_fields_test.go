package agenttest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The command tells its user, and the agent's log tells the operator about the writes of programs.
func TestAFieldWithoutEffectIsNamed(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		const resolver = `{"Kind":"service-resolver","Name":"api","Failover":{"*":{"Service":"other","Namespace":`
		require.NotContains(w, a.writeEntry(resolver+`"default"}}}`), "Warning")
		require.Contains(w, a.writeEntry(resolver+`"team"}}}`), "Warning: Failover.Namespace has no effect")
		require.Contains(w, a.Log(), "Failover.Namespace has no effect")
	})
}
