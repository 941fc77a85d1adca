package migrate

import (
	"bytes"
	"context"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/stretchr/testify/require"

	"concord/agent/node/archive"
)

// withVault is a Consul whose snapshot has only a CA in Vault, which logs in with this auth method.
type withVault struct {
	consul
	kind, file string
}

func (c withVault) Follow(context.Context, string, url.Values) (io.ReadCloser, error) {
	const kindIndex, kindCAConfig = 16, 15
	var state, file bytes.Buffer
	for _, v := range []any{map[string]any{"LastIndex": 9},
		kindIndex, map[string]any{"Key": "connect-ca-config", "Value": 9}, kindCAConfig,
		map[string]any{"ClusterID": "c", "Provider": "vault", "Config": map[string]any{"Address": "https://vault.example",
			"RootPKIPath": "a", "IntermediatePKIPath": "b",
			"AuthMethod": map[string]any{"Type": c.kind, "Params": map[string]any{"role_id_file_path": c.file}}}}} {
		codec.NewEncoder(&state, new(codec.MsgpackHandle)).MustEncode(v)
	}
	return io.NopCloser(&file), archive.Write(&file, archive.Meta{Version: 1, Index: 9, Size: int64(state.Len())}, &state)
}

func TestVaultSettings(t *testing.T) {
	t.Parallel()
	problems, notes := check(t, nil, withVault{healthy("a", nil), "approle", "/run/secrets/role"})
	require.Empty(t, problems)
	require.Contains(t, notes["vault-role"], "leaf-cert")

	problems, _ = check(t, nil, withVault{healthy("a", nil), "userpass", ""})
	require.Contains(t, problems["unusable"], `"userpass" is not supported`)

	outside := withVault{healthy("a", nil), "approle", "/etc/role"}
	problems, _ = check(t, nil, outside)
	require.Contains(t, problems["vault-login"], "is neither below")

	named := serverSays("a", "dc1", `"SkipLeaveOnInt": true, "ConnectCAConfig":
		{"AuthMethod": {"type": "approle", "params": {"role_id_file_path": "/etc/role"}}}`)
	problems, _ = check(t, nil, withVault{healthy("a", consul{self: named}), "approle", "/etc/role"})
	require.Empty(t, problems)

	for dirs, allows := range map[string]bool{"/srv, /etc": true, "/etc/role2": false} {
		for file, allowed := range map[string]bool{"/etc/role": allows, "/run/secrets/role": false} {
			found, err := Check(t.Context(), []API{withVault{healthy("a", nil), "approle", file}}, nil, "-dev", "-token-dirs="+dirs)
			require.NoError(t, err)
			require.Equal(t, allowed, found[0].Name != "vault-login", "%s with %s", file, dirs)
		}
	}

	file := filepath.Join(t.TempDir(), "consul.hcl")
	require.NoError(t, os.WriteFile(file, []byte(`server = true, data_dir = "/d", bind_addr = "10.0.0.1"
		connect { ca_config { auth_method { type = "approle", params { role_id_file_path = "/etc/role" } } } }`), 0o600))
	found, err := Check(t.Context(), []API{outside}, nil, "-config-file="+file)
	require.NoError(t, err)
	for _, f := range found {
		require.NotEqual(t, "vault-login", f.Name)
	}
}
