package daemon

import (
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/node/local/definitions"
)

func TestSuccessorKeepsWhatHasNoFile(t *testing.T) {
	t.Parallel()
	loopback := netip.MustParseAddr("127.0.0.1")
	cfg := Config{Bind: loopback, Advertise: loopback, BindLAN: loopback, ServerPort: port(t), SerfPort: port(t),
		SerfWANPort: -1, Log: hclog.NewNullLogger(), DataDir: t.TempDir(), Node: node.Config{Name: "full"}}
	cfg.ACL.Tokens.Agent = "configured"
	a, err := Start(cfg)
	require.NoError(t, err)
	for _, kind := range kinds {
		require.NoError(t, a.setToken(kind, "for "+kind))
	}
	a.tasks.saver.apply = func(ops []local.PersistOp, _ time.Time) (failed []*definitions.SaveError) {
		for _, op := range ops {
			failed = append(failed, &definitions.SaveError{Op: op, Err: syscall.ENOSPC})
		}
		return failed
	}
	require.NoError(t, a.As("").Change(t.Context(), func(s endpoint.AgentState) error { return s.Maintenance("", true, "") }))

	for range 2 {
		require.NoError(t, a.Close())
		a, err = Start(a.Successor())
		require.NoError(t, err)
	}
	defer func() { require.NoError(t, a.Close()) }()
	for _, kind := range kinds {
		require.Equal(t, "for "+kind, *a.tokens.now.Load().names()[kind])
	}
	checks, err := a.Checks(t.Context())
	require.NoError(t, err)
	require.Len(t, checks, 1)
	require.Equal(t, local.KindMaintenance, checks[0].Definition.Kind())
}
