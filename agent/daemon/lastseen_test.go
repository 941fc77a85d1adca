package daemon

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
)

// A server that was away for too long does not start. Each start and end writes the time.
func TestServerRejoinAgeMax(t *testing.T) {
	t.Parallel()
	loopback := netip.MustParseAddr("127.0.0.1")
	cfg := Config{Bind: loopback, Advertise: loopback, BindLAN: loopback, ServerPort: port(t), SerfPort: port(t),
		SerfWANPort: -1,
		DataDir:     t.TempDir(), RejoinAgeMax: 6 * time.Hour, Node: node.Config{Name: "own", Server: true},
		Log: hclog.NewNullLogger()}
	path := filepath.Join(cfg.DataDir, lastSeen)
	for _, away := range []time.Duration{0, 5 * time.Hour, 7 * time.Hour} {
		if away > 0 {
			text := fmt.Sprintf(`{"last_seen_unix": %d}`, time.Now().Add(-away).Unix())
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		}
		a, err := Start(cfg)
		if away > cfg.RejoinAgeMax {
			require.ErrorContains(t, err, "offline for more than the configured server_rejoin_age_max (6h0m0s)")
			continue
		}
		require.NoError(t, err)
		require.NoError(t, a.Close())
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(text), fmt.Sprint(time.Now().Unix())[:7])
	}
}
