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

// withAuthMethod is a Consul whose snapshot has only an auth method with these audiences.
type withAuthMethod struct {
	consul
	audiences []string
}

func (c withAuthMethod) Follow(context.Context, string, url.Values) (io.ReadCloser, error) {
	const kindIndex, kindAuthMethod = 16, 27
	var state, file bytes.Buffer
	for _, v := range []any{map[string]any{"LastIndex": 9},
		kindIndex, map[string]any{"Key": "acl-auth-methods", "Value": 9}, kindAuthMethod,
		map[string]any{"Name": "ci", "Type": "jwt", "CreateIndex": 9, "ModifyIndex": 9,
			"Config": map[string]any{"OIDCDiscoveryURL": "https://ci.example", "BoundAudiences": c.audiences}}} {
		codec.NewEncoder(&state, new(codec.MsgpackHandle)).MustEncode(v)
	}
	return io.NopCloser(&file), archive.Write(&file, archive.Meta{Version: 1, Index: 9, Size: int64(state.Len())}, &state)
}

func TestUnboundAudiences(t *testing.T) {
	t.Parallel()
	problems, notes := check(t, nil, withAuthMethod{healthy("a", nil), nil})
	require.Empty(t, problems)
	require.Contains(t, notes["unbound-audiences"], `"ci"`)
	_, notes = check(t, nil, withAuthMethod{healthy("a", nil), []string{"concord"}})
	require.NotContains(t, notes, "unbound-audiences")
}
