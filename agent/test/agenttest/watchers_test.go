package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Beyond a few, blocking queries are parked and share their reads. Each still gets what it would have got alone.
func TestManyWatchers(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const watchers = 40
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true})
		for _, a := range c.Agents() {
			a.Put("/v1/kv/k", "before")
			token := a.create("/v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`)
			watch := func(secret, wait string) func(check func(Response)) {
				path := "/v1/kv/k?raw&wait=" + wait + "&index=" + a.Must("GET", "/v1/kv/k", "").Index()
				got := make(chan Response, watchers)
				for range watchers {
					go func() { got <- a.Do(time.Hour, "GET", path, "", "X-Consul-Token", secret) }()
					time.Sleep(50 * time.Millisecond)
				}
				return func(check func(Response)) {
					for range watchers {
						check(<-got)
					}
				}
			}
			watch(RootToken, "16s")(func(r Response) {
				require.Equal(w, "before", r.Body)
				require.InDelta(w, 16.55, r.Took.Seconds(), 0.55, "the wait, and at most a sixteenth more")
			})
			revoked, allowed := watch(token.SecretID, "5m"), watch(RootToken, "5m")
			a.Must("DELETE", "/v1/acl/token/"+token.AccessorID, "")
			revoked(func(r Response) { require.Equal(w, 403, r.Status, r.Body) })
			written := time.Now()
			a.Put("/v1/kv/k", "after")
			allowed(func(r Response) { require.Equal(w, "after", r.Body) })
			require.Less(w, time.Since(written), 200*time.Millisecond)
		}
	})
}
