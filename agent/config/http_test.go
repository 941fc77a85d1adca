package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The limits for clients of the HTTP API and of gRPC have Consul's names. Their defaults refuse no client that
// an earlier release served.
func TestLimitsOfClients(t *testing.T) {
	t.Parallel()
	usual := load(t, "-dev").Agent
	require.Equal(t, 15*time.Second, usual.HTTP.HeaderTimeout)
	require.Equal(t, 15*time.Minute, usual.HTTP.ReadTimeout)
	require.Equal(t, 15*time.Minute, usual.HTTP.WriteTimeout)
	require.Equal(t, 2*time.Minute, usual.HTTP.IdleTimeout)
	require.Equal(t, 256, usual.GRPCConfig.ConnsPerClient)
	own := load(t, "-dev", "-hcl", `limits { grpc_max_conns_per_client = 7 } http_config { read_timeout = "0s"
		write_timeout = "1s" read_header_timeout = "20s" idle_timeout = "10s" }`).Agent
	require.Equal(t, []time.Duration{0, time.Second, 20 * time.Second, 10 * time.Second}, []time.Duration{
		own.HTTP.ReadTimeout, own.HTTP.WriteTimeout, own.HTTP.HeaderTimeout, own.HTTP.IdleTimeout})
	require.Equal(t, 7, own.GRPCConfig.ConnsPerClient)
	for key, least := range map[string]string{"read_timeout": "1s", "write_timeout": "1s", "read_header_timeout": "1s",
		"idle_timeout": "10s"} {
		_, _, err := Load([]string{"-dev", "-hcl", `http_config { ` + key + ` = "500ms" }`})
		require.ErrorContains(t, err, "http_config."+key+": duration '500ms' cannot be less than: "+least)
	}
	_, _, err := Load([]string{"-dev", "-hcl", `http_config { read_header_timeout = "0s" }`})
	require.ErrorContains(t, err, "cannot be less than: 1s")
}

func TestAConfiguredLimitCountsAllConnections(t *testing.T) {
	t.Parallel()
	require.True(t, load(t, "-dev").Agent.HTTP.ExemptWaiting)
	require.False(t, load(t, "-dev", "-hcl", "limits { http_max_conns_per_client = 200 }").Agent.HTTP.ExemptWaiting)
}
