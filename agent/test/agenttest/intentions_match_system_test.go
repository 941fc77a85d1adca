//go:build system

package agenttest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The agent finds the intentions of many sources in one list. Each source gets the same as if it were asked for alone.
func TestMatchOfManySources(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		for _, to := range []string{"db", "cache", "*"} {
			a.Put("/v1/config", fmt.Sprintf(`{"Kind": "service-intentions", "Name": %q, "Sources": [
				{"Name": "app-web", "Action": "allow"}, {"Name": "app-web", "Peer": "east", "Action": "deny"},
				{"Name": "app-API", "Action": "deny"}, {"Name": "hidden", "Action": "allow"},
				{"Name": "*", "Action": "deny"}]}`, to))
		}
		a.Put("/v1/acl/policy", `{"Name": "apps", "Rules": "service_prefix \"app-\" { policy = \"read\" }"}`)
		var token struct{ SecretID string }
		require.NoError(w, json.Unmarshal([]byte(a.Put("/v1/acl/token", `{"Policies": [{"Name": "apps"}]}`)), &token))
		match := func(status int, names ...string) (found map[string]json.RawMessage) {
			r := a.Do(time.Minute, "GET", "/v1/connect/intentions/match?by=source&name="+strings.Join(names, "&name="), "",
				"X-Consul-Token", token.SecretID)
			require.Equal(w, status, r.Status, r.Body)
			if r.OK() {
				require.Equal(w, "true", r.Header.Get("X-Consul-Results-Filtered-By-ACLs"), "the source * is hidden")
				require.NoError(w, json.Unmarshal([]byte(r.Body), &found))
			}
			return found
		}
		var names []string
		for i := range 20 {
			names = append(names, fmt.Sprint("app-", i))
		}
		names = append(names, "app-web", "app-api", "default/app-web")
		all := match(200, names...)
		for _, name := range names {
			require.JSONEq(w, string(match(200, name)[name]), string(all[name]), name)
		}
		match(403, append(names, "hidden")...)
	})
}
