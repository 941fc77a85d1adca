package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A cached token answers at once when no server takes a connection, but never while one does.
func TestExpiredTokensWaitForNoStoppedServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true, ClientConfig: `acl { token_ttl = "1ms" }`})
		a, leader := c.Clients[0], c.Leader()
		kept, revoked := leader.grant("kept", serviceRules, ""), leader.grant("revoked", serviceRules, "")
		a.registerWeb(revoked, "web", "5s")
		a.registerWeb(kept, "web", "5s")
		leader.revoke(revoked)
		for _, s := range c.Followers() {
			s.Crash()
		}
		const heartbeat = "check/pass/service:web"
		require.Equal(w, 403, a.as(revoked.SecretID, "PUT /v1/agent/"+heartbeat, "").Status)
		leader.Crash()
		for range 20 { // meanwhile gossip gives the servers up
			time.Sleep(time.Second)
			began := time.Now()
			a.putAs(kept, heartbeat, "")
			require.Less(w, time.Since(began), time.Second)
		}
	})
}
