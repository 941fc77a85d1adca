package envoy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// The script runs for each request, so only rules that need it get it. Programs with gRPC cannot run it at all.
func TestLinesAreReadOnlyWhereNeeded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		action, name, prefix string
		invert, grpc         bool
		want                 []string
	}{
		{action: "allow", name: "X-Role", prefix: "gäst", want: []string{"x-role"}},
		{action: "deny", name: "X-Role", prefix: "gäst", invert: true, want: []string{"x-role"}},
		{action: "allow", name: "X-Role", prefix: "user"},
		{action: "deny", name: "X-Role", prefix: "gäst"},
		{action: "allow", name: ":path", prefix: "/gäst"},
		{action: "allow", name: "X-Role", prefix: "gäst", grpc: true},
	} {
		b := &builder{Proxy: &state.Proxy{TrustDomain: "td"}}
		if c.grpc {
			b.Registration.Kind = state.KindDirect
		}
		h := &entry.HTTPPermission{Header: []entry.HeaderPermission{{Name: c.name, Prefix: c.prefix, Invert: c.invert}}}
		rules, byLine := b.rules(state.Access{DefaultAllow: c.action == "deny", Intentions: []state.Intention{{
			Source: entry.Source{Name: "web", Permissions: []*entry.Permission{{Action: c.action, HTTP: h}}}}}}, true)
		require.Len(t, rules.Policies, 1, "%+v", c)
		require.Equal(t, c.want, byLine, "%+v", c)
	}
}
