package bootstrap

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// The guide to the mesh offers these settings to Envoys with many clusters, which pay for each expression.
func TestFewerExpressionsForTags(t *testing.T) {
	t.Parallel()
	expressions := func(omitOld bool, config map[string]any) int {
		o := &Options{Agent: Agent{Address: "127.0.0.1:8502"}, Admin: "127.0.0.1:19000", Central: true, OmitOldTags: omitOld,
			Proxy: &state.Proxy{Registration: state.Registration{Config: catalog.ProxyConfig{Config: config}}}}
		text, err := o.JSON()
		require.NoError(t, err)
		return strings.Count(string(text), `"regex"`)
	}
	require.Equal(t, 25, expressions(false, nil))
	require.Equal(t, 16, expressions(true, nil))
	require.Zero(t, expressions(false, map[string]any{"envoy_stats_config_json": "{}"}))
}
