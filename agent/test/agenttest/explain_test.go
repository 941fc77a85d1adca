package agenttest

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	dnsapi "concord/agent/api/dns"
	"concord/catalog"
)

func (a *Agent) tokenFor(name, rules string) string {
	a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%q}`, name, rules))
	var t catalog.Token
	require.NoError(a.w, json.Unmarshal([]byte(a.Put("/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, name))), &t))
	return t.SecretID
}

// Each instance is on a node with its name. What explain includes must be what DNS returns.
func TestExplainNamesEachCause(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, Config: "dns_config { only_passing = true }"}).Clients[0]
		a.Put("/v1/agent/token/dns", fmt.Sprintf(`{"Token":%q}`, a.tokenFor("dns", `node_prefix "" { policy = "read" }
			node "unread" { policy = "deny" }
			service_prefix "" { policy = "read" }
			service "secret" { policy = "deny" }`)))
		for i, instance := range [][3]string{
			{"good", `"Service":"web","Tags":["V2"],"Ports":[{"Name":"admin","Port":81,"Default":true}]`},
			{"failing", `"Service":"web"`, `"Name":"http","Status":"critical","ServiceID":"web","Output":"refused"`},
			{"warned", `"Service":"web"`, `"Name":"disk","Status":"warning"`},
			{"drained", `"Service":"web"`, `"CheckID":"_node_maintenance","Name":"m","Status":"critical","Notes":"kernel"`},
			{"unread", `"Service":"web"`},
			{"six", `"Service":"web","Address":"2001:db8::1"`},
			{"named", `"Service":"web","Address":"web.example.com"`},
			{"dotted", `"Service":"my.db"`},
			{"spaced", `"Service":"my db"`},
			{"hidden", `"Service":"secret"`},
			{"alias", `"Service":"mail","Address":"mail.example.com"`},
		} {
			checks := ""
			if instance[2] != "" {
				checks = "{" + instance[2] + "}"
			}
			a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"192.0.2.%d","Service":{%s},"Checks":[%s]}`,
				instance[0], i+1, instance[1], checks))
		}
		const others = "drained:maintenance failing:check "
		for _, c := range [][3]string{
			{"web", "A", others + "named:address six:address unread:token warned:check good:"},
			{"WEB.service.dc1.consul.", "SRV", others + "unread:token warned:check good: named: six:"},
			{"v2.web", "A", "drained:tag,maintenance failing:tag,check named:tag six:tag,address unread:tag,token warned:tag,check good:"},
			{"admin.port.web.service", "SRV", "drained:port,maintenance failing:port,check named:port six:port unread:port,token " +
				"warned:port,check good:"},
			{"my.db", "A", "dotted:name"},
			{"my db", "A", "spaced:name"},
			{"secret", "A", "hidden:token"},
			{"mail", "A", "alias:"},
			{"MAIL.SERVICE", "A", "alias:"},
			{"nothing", "A", ""},
		} {
			e := get[dnsapi.Explanation](a, "/v1/agent/dns/explain/"+url.PathEscape(c[0])+"?type="+c[1])
			var verdicts, explained, returned []string
			for _, v := range e.Instances {
				var kinds []string
				for _, cause := range v.Causes {
					kinds = append(kinds, cause.Kind)
				}
				verdicts, explained = append(verdicts, v.Node+":"+strings.Join(kinds, ",")), append(explained, v.Records...)
			}
			require.Equal(w, c[2], strings.Join(verdicts, " "), c[0])
			m, err := a.DNS("tcp", e.Name, dns.StringToType[c[1]])
			require.NoError(w, err)
			for _, rr := range m.Answer {
				returned = append(returned, strings.Join(strings.Fields(rr.String())[3:], " "))
			}
			require.ElementsMatch(w, returned, explained, c[0])
		}
		require.Contains(w, a.finds("explain", "secret"), `token: DNS uses the dns token, which lacks service:read on "secret"`)
		require.Contains(w, a.refuses("explain", "c1.node.consul"), "is no name of a service")
		require.Contains(w, a.refuses("explain", "web.service.example"), "is not in this agent's domain")

		a.Token = a.tokenFor("narrow", `node "failing" { policy = "read" } service "web" { policy = "read" }`)
		out := a.finds("explain", "web")
		require.Contains(w, out, `check: its check "http" is critical: refused`)
		require.Contains(w, out, "0 of 1 instance")
		require.NotRegexp(w, `good|192\.0\.2|kernel`, out)
		require.Equal(w, a.finds("explain", "nothing"), strings.ReplaceAll(a.finds("explain", "mail"), "mail", "nothing"))
	})
}
