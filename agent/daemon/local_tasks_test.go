package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/node/local"
)

// TestNothingUnsavedIsAcknowledged: a registration that cannot be written is refused, and has no effect.
func TestNothingUnsavedIsAcknowledged(t *testing.T) {
	t.Parallel()
	loopback := netip.MustParseAddr("127.0.0.1")
	cfg := Config{Bind: loopback, Advertise: loopback, BindLAN: loopback, ServerPort: port(t), SerfPort: port(t),
		SerfWANPort: -1, Log: hclog.NewNullLogger(), DataDir: t.TempDir(), Node: node.Config{Name: "full"}}
	a, err := Start(cfg)
	require.NoError(t, err)
	defer func() { require.NoError(t, a.Close()) }()
	register := func(port int) error {
		return a.As("").Change(context.Background(), func(a endpoint.AgentState) error {
			return a.AddService(local.ServiceDefinition{Name: "web", Port: port})
		})
	}
	// A folder in the way of the temporary file makes writing fail.
	sum := sha256.Sum256([]byte("web"))
	obstacle := filepath.Join(cfg.DataDir, "services", hex.EncodeToString(sum[:])+".tmp")
	require.NoError(t, os.Mkdir(obstacle, 0o700))
	require.ErrorContains(t, register(80), "is a directory")
	services, err := a.Services(context.Background())
	require.NoError(t, err)
	require.Empty(t, services)

	require.NoError(t, os.Remove(obstacle))
	require.NoError(t, register(80))
	require.NoError(t, os.Mkdir(obstacle, 0o700))
	require.ErrorContains(t, register(81), "is a directory")
	services, err = a.Services(context.Background())
	require.NoError(t, err)
	require.Len(t, services, 1)
	require.Equal(t, 80, services[0].Service.Port, "what is on the disk is in force again")
}
