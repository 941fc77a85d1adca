package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/swim"
)

func TestForeignAgentsCountAsMembers(t *testing.T) {
	t.Parallel()
	n := &Node{now: 2 * swim.FlapWindow}
	alive := swim.Member{Update: swim.Update{Name: "c1", State: swim.StateAlive}}
	dead := swim.Member{Update: swim.Update{Name: "c1", State: swim.StateDead}, Since: swim.FlapWindow}
	require.Equal(t, []swim.Metric{swim.MetricJoin}, n.foreignMetrics(&swim.Member{}, swim.StateAlive))
	require.Empty(t, n.foreignMetrics(&swim.Member{}, swim.StateDead))
	require.Equal(t, []swim.Metric{swim.MetricFailed}, n.foreignMetrics(&alive, swim.StateDead))
	require.Equal(t, []swim.Metric{swim.MetricLeft}, n.foreignMetrics(&alive, swim.StateLeft))
	require.Equal(t, []swim.Metric{swim.MetricJoin}, n.foreignMetrics(&dead, swim.StateAlive))
	dead.Since++
	require.Equal(t, []swim.Metric{swim.MetricJoin, swim.MetricFlap}, n.foreignMetrics(&dead, swim.StateAlive))
}
