package command

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/client"
	"concord/catalog/acl"
)

// Consul and earlier releases ignore ?read-all, and allow the prefix although a rule below it denies.
func TestOnlyAnAgentThatKnowsReadAllRulesOutHiddenKeys(t *testing.T) {
	t.Parallel()
	for header, value := range map[string]string{"X-Concord-ACLs": "true", "X-Consul-Default-ACL-Policy": "deny"} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(header, value)
			w.Write([]byte(`[{"Allow": true}]`))
		}))
		defer agent.Close()
		api, err := client.New(client.Options{Addr: agent.URL})
		require.NoError(t, err)
		require.NoError(t, api.Get("/v1/kv/", nil, new(any)))
		require.True(t, api.HasACLs())
		require.Equal(t, value == "true", (&call{api: api}).readsAll([]scope{{kind: acl.Key}}), header)
	}
}
