//go:build system

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// After a move from Consul, the initial management token is one that the snapshot has brought.
func TestARestoredInitialTokenStaysDeleted(t *testing.T) {
	t.Parallel()
	const other = "10000000-0000-4000-8000-0000000000a2"
	p := testcluster.NewAgent(t, "server-1", object{"server": true, "bootstrap_expect": 1, "acl": object{"enabled": true,
		"default_policy": "deny", "tokens": object{"initial_management": managementToken}}})
	status := func(method, path, token string) int {
		status, _, _, _ := p.Try(method, path+"?consistent&token="+token, nil)
		return status
	}
	await := func(token string) {
		testcluster.Eventually(t, "the token works", func() string {
			if status("GET", "/v1/acl/tokens", token) != 200 {
				return "it is refused"
			}
			return ""
		})
	}
	p.Start()
	await(managementToken)
	as := "?token=" + managementToken
	p.Must("PUT", "/v1/acl/token"+as, object{"SecretID": other, "Policies": []object{{"Name": "global-management"}}})
	accessor := testcluster.Get[struct{ AccessorID string }](p, "/v1/acl/token/self"+as).AccessorID
	p.Must("PUT", "/v1/snapshot"+as, p.Must("GET", "/v1/snapshot"+as, nil))
	p.Must("DELETE", "/v1/acl/token/"+accessor+"?token="+other, nil)

	p.Kill()
	p.Start()
	await(other)
	for range 3 { // behind all that the new leader writes
		p.Must("PUT", "/v1/kv/a?token="+other, nil)
	}
	require.Equal(t, 403, status("GET", "/v1/acl/tokens", managementToken))
}
