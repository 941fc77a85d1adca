package agenttest

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// After a move from Consul, the initial management token is one that the snapshot has brought.
func TestARestoredInitialTokenStaysDeleted(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const tokens = "/v1/acl/tokens?consistent"
		a := w.NewAgent("server", fmt.Sprintf(`server = true, bootstrap_expect = 1
			acl { enabled = true, default_policy = "deny", tokens { initial_management = %q } }`, RootToken))
		a.Token = RootToken
		a.Start().awaitText(tokens, "global-management", true)
		other := a.create("/v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`)
		initial := get[aclRecord](a, "/v1/acl/token/self")
		a.Put("/v1/snapshot", a.Get("/v1/snapshot"))
		a.Token = other.SecretID
		a.revoke(initial)

		a.Crash()
		a.Start().awaitText(tokens, other.AccessorID, true)
		time.Sleep(time.Minute) // for all that the new leader writes
		a.Put("/v1/kv/a", "")
		require.Equal(w, http.StatusForbidden, a.as(RootToken, "GET "+tokens, "").Status)
	})
}

func TestABackupFromBeforeTheACLsLeavesThemStarted(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		old := w.NewAgent("old", `server = true, bootstrap_expect = 1`)
		old.Start().Put("/v1/kv/data", "precious")
		backup := old.Get("/v1/snapshot")
		old.Crash()
		a := w.NewAgent("server", fmt.Sprintf(`server = true, bootstrap_expect = 1
			acl { enabled = true, default_policy = "deny", tokens { initial_management = %q } }`, RootToken))
		a.Token = RootToken
		a.Start().awaitText("/v1/acl/tokens?consistent", "global-management", true)
		a.Put("/v1/snapshot", backup)
		require.Equal(w, "precious", a.Get("/v1/kv/data?raw"))
		require.Equal(w, http.StatusForbidden, a.as("", "PUT /v1/acl/bootstrap", "").Status)
	})
}
