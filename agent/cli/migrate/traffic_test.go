package migrate

import (
	"bytes"
	"context"
	"io"
	"net/url"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/stretchr/testify/require"

	"concord/agent/node/archive"
)

// withUDPCheck is a Consul whose snapshot has only a node with such a check.
type withUDPCheck struct{ consul }

func (withUDPCheck) Follow(context.Context, string, url.Values) (io.ReadCloser, error) {
	const kindRegister = 0
	var state, file bytes.Buffer
	for _, v := range []any{map[string]any{"LastIndex": 9},
		kindRegister, map[string]any{"Node": "n1", "Address": "10.0.0.1"},
		kindRegister, map[string]any{"Node": "n1", "Address": "10.0.0.1",
			"Check": map[string]any{"Node": "n1", "CheckID": "syslog", "Type": "udp", "Status": "passing"}}} {
		codec.NewEncoder(&state, new(codec.MsgpackHandle)).MustEncode(v)
	}
	return io.NopCloser(&file), archive.Write(&file, archive.Meta{Version: 1, Index: 9, Size: int64(state.Len())}, &state)
}

// Programs go on at the exit code 0, so the finding must not be a problem.
func TestTrafficIsANote(t *testing.T) {
	t.Parallel()
	problems, notes := check(t, nil, withUDPCheck{healthy("a", nil)})
	require.Empty(t, problems)
	require.Contains(t, notes["traffic-may-stop"], `"n1/syslog"`)
}

func TestDefaultIntentionPolicy(t *testing.T) {
	t.Parallel()
	const denies = `"ACLResolverSettings": {"ACLDefaultPolicy": "deny"}, `
	for settings, allows := range map[string]bool{
		denies + `"ACLsEnabled": false`:                                   true,
		denies + `"ACLsEnabled": true`:                                    false,
		denies + `"ACLsEnabled": true, "DefaultIntentionPolicy": "allow"`: true,
		`"DefaultIntentionPolicy": "deny"`:                                false,
	} {
		d := new(datacenter)
		require.NoError(t, d.meet(consul{self: serverSays("a", "dc1", settings)}))
		require.Equal(t, allows, d.defaultAllow(), settings)
	}
}
