package agenttest

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The data stays as it is, while a token gains and loses the permission to read it in each possible way.
func TestReadersFollowTheirPermissions(t *testing.T) {
	t.Parallel()
	const allows = `key_prefix "" { policy = "read" } service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }`
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true, Config: `dns_config { use_cache = true }`})
		leader, client := c.Leader(), c.Clients[0]
		leader.writeWaitedFor("open")
		rules := func(name, text string) string { return fmt.Sprintf(`{"Name":%q,"Rules":%q}`, name, text) }
		policy := "/v1/acl/policy/" + leader.create("/v1/acl/policy", rules("p", "")).ID
		leader.create("/v1/acl/policy", rules("all", allows))
		role := "/v1/acl/role/" + leader.create("/v1/acl/role", `{"Name":"r"}`).ID
		token := leader.create("/v1/acl/token", `{"Policies":[{"Name":"p"}],"Roles":[{"Name":"r"}]}`)
		client.Put("/v1/agent/token/dns", fmt.Sprintf(`{"Token":%q}`, token.SecretID))
		for i, change := range [][3]string{
			{"PUT", policy, rules("p", allows)}, {"PUT", policy, rules("p", "")},
			{"PUT", policy, rules("p", allows)}, {"DELETE", policy},
			{"PUT", role, `{"Name":"r","Policies":[{"Name":"all"}]}`}, {"DELETE", role},
			{"PUT", "/v1/acl/token/" + token.AccessorID, `{"Policies":[{"Name":"all"}]}`},
			{"PUT", "/v1/acl/token/" + token.AccessorID, `{}`},
		} {
			granted := i%2 == 0
			time.Sleep(time.Second)
			var all sync.WaitGroup
			for _, path := range []string{"/v1/kv/?recurse", "/v1/kv/?keys", "/v1/catalog/services?stale",
				"/v1/health/service/waits?", "/v1/health/service/waits?cached"} {
				before := leader.as(token.SecretID, "GET "+path, "").Index()
				for _, a := range c.Agents() {
					all.Go(func() {
						r := a.as(token.SecretID, "GET "+path+"&wait=20s&index="+before, "")
						assert.Equal(w, granted, strings.Contains(r.Body, "waits"), "%s at %s after %v", path, a.Name, change)
						from, _ := strconv.Atoi(before)
						to, _ := strconv.Atoi(r.Index())
						assert.Greater(w, to, from)
					})
				}
			}
			if !granted {
				all.Go(func() { assert.NoError(w, client.streamWhileAllowed(token.SecretID)) })
			}
			leader.create("/v1/acl/policy", rules(fmt.Sprint("unrelated-", i), ""))
			leader.create("/v1/acl/token", `{}`)
			time.Sleep(time.Second) // a reader that these wake returns its old result
			began := time.Now()
			leader.Must(change[0], change[1], change[2])
			all.Wait()
			require.Less(w, time.Since(began), 2*time.Second, change)
			w.Within(time.Second, "the DNS cache follows", func() bool {
				m, err := client.DNS("udp", "waits.service.consul.", dns.TypeA)
				return err == nil && len(m.Answer) > 0 == granted
			})
		}
	})
}
