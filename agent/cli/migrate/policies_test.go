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

// withPolicy is a Consul whose snapshot has only a policy with these rules.
type withPolicy struct {
	consul
	rules string
}

func (c withPolicy) Follow(context.Context, string, url.Values) (io.ReadCloser, error) {
	const kindIndex, kindPolicy = 16, 19
	var state, file bytes.Buffer
	for _, v := range []any{map[string]any{"LastIndex": 9},
		kindIndex, map[string]any{"Key": "acl-policies", "Value": 9}, kindPolicy,
		map[string]any{"ID": "11111111-1111-1111-1111-111111111111", "Name": "app", "Rules": c.rules,
			"CreateIndex": 9, "ModifyIndex": 9}} {
		codec.NewEncoder(&state, new(codec.MsgpackHandle)).MustEncode(v)
	}
	return io.NopCloser(&file), archive.Write(&file, archive.Meta{Version: 1, Index: 9, Size: int64(state.Len())}, &state)
}

func TestMisspeltRulesAreRestoredAndNamed(t *testing.T) {
	t.Parallel()
	problems, notes := check(t, nil, withPolicy{healthy("a", nil), `key-prefix "a" { policy = "deny" }`})
	require.Empty(t, problems)
	require.Contains(t, notes["acl-rule-ignored"], `"app": The unknown kind of rule "key-prefix"`)
	_, notes = check(t, nil, withPolicy{healthy("a", nil), `identity "a" { policy = "read" }`})
	require.NotContains(t, notes, "acl-rule-ignored")
}
