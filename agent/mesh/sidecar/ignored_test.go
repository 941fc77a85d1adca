package sidecar

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
)

func TestIgnoredSettingsAreLoggedOnce(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	p, s := New(hclog.New(&hclog.LoggerOptions{Output: &log})), &state.Proxy{}
	s.Registration.Config.Config = map[string]any{"protocol": "http"}
	p.warnOfIgnored(s)
	require.Empty(t, log.String())

	s.Registration.Config.Config["envoy_statsd_url"] = "udp://secret"
	p.warnOfIgnored(s)
	p.warnOfIgnored(s)
	require.Equal(t, 1, strings.Count(log.String(), "envoy_statsd_url"))
	require.NotContains(t, log.String(), "secret")
}
