package agenttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/cli"
	"concord/agent/cli/doctor"
	"concord/agent/test/busy"
	"concord/internal/version"
)

// listings are commands that list records, with the least rules that let them see all, and a rule that hides a record.
var listings = []struct{ command, all, hides string }{
	{"kv export", `key_prefix "" {policy="read"}`, `key "app/b" {policy="deny"}`},
	{"kv export /app/", `key_prefix "app/" {policy="read"}`, `key_prefix "app/b" {policy="deny"}`},
	{"kv get -recurse app/b", `key_prefix "app/b" {policy="read"}`, `key "app/b" {policy="deny"}`},
	{"kv get -keys app/", `key_prefix "app/" {policy="read"}`, `key "app/b" {policy="deny"}`},
	{"members", `node_prefix "" {policy="read"}`, `node "c1" {policy="deny"}`},
	{"catalog nodes", `node_prefix "" {policy="read"}`, `node "c1" {policy="deny"}`},
	{"catalog nodes -service=web", `node_prefix "" {policy="read"} service_prefix "w" {policy="read"}`,
		`service "web" {policy="deny"}`},
	{"catalog services", `service_prefix "" {policy="read"}`, `service "web" {policy="deny"}`},
	{"catalog services -node=s1", `node "s1" {policy="read"} service_prefix "" {policy="read"}`,
		`service "web" {policy="deny"}`},
	{"session list", `session_prefix "" {policy="read"}`, `session "s1" {policy="deny"}`},
	{"query list", `query_prefix "" {policy="read"}`, `query "q" {policy="deny"}`},
	{"query execute q", `node_prefix "" {policy="read"} service "web" {policy="read"}`, `node "s1" {policy="deny"}`},
	{"config list -kind=service-defaults", `service_prefix "" {policy="read"}`, `service "web" {policy="deny"}`},
	{"intention list", `service_prefix "" {policy="read"}`, `service "web" {policy="deny"} service "db" {policy="deny"}`},
	{"maint", `agent "s1" {policy="read"} node "s1" {policy="read"} service_prefix "" {policy="read"}`,
		`service "db" {policy="deny"}`},
}

// withListedRecords returns the server of a cluster that has something for each of listings.
func withListedRecords(w *World, spec Spec) *Agent {
	spec.Servers, spec.Clients = 1, 1
	a := w.Cluster(spec).Servers[0]
	for _, request := range []string{"kv/app/a 1", "kv/app/b 2", "kv/other 3", `agent/service/register {"Name": "web"}`,
		`agent/service/register {"Name": "db"}`, "agent/service/maintenance/db?enable=true ", "session/create {}",
		`config {"Kind": "service-defaults", "Name": "web"}`,
		`config {"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "web", "Action": "allow"}]}`} {
		path, body, _ := strings.Cut(request, " ")
		a.Put("/v1/"+path, body)
	}
	a.Must("POST", "/v1/query", `{"Name": "q", "Service": {"Service": "web"}}`)
	a.awaitLen("/v1/health/service/web", 1)
	a.awaitLen("/v1/health/service/db", 1)
	return a
}

// listAs runs a command with a token, and returns its two outputs.
func (a *Agent) listAs(token, command string) (out, warnings string, code int) {
	var stdout, stderr strings.Builder
	defer func(own string) { a.Token = own }(a.Token)
	a.Token = token
	code = a.command(cli.Streams{Out: &stdout, Err: &stderr}, strings.Fields(command))
	return stdout.String(), stderr.String(), code
}

func TestListsWarnOfWhatACLsHide(t *testing.T) {
	busy.Excuse(t, "it compares whole lists")
	t.Parallel()
	Run(t, func(w *World) {
		a := withListedRecords(w, Spec{ACL: true})
		policy := a.create("/v1/acl/policy", `{"Name": "p"}`)
		token := a.create("/v1/acl/token", `{"Policies": [{"Name": "p"}]}`).SecretID
		a.run("acl", "token", "update", "-accessor-id=anonymous", "-policy-name=p")
		grant := func(rules string) {
			a.Put("/v1/acl/policy/"+policy.ID, fmt.Sprintf(`{"Name": "p", "Rules": %q}`, rules))
		}
		for _, l := range listings {
			whole, warnings, _ := a.listAs(RootToken, l.command)
			require.Empty(w, warnings, l.command)
			grant(l.all)
			for _, secret := range []string{token, "", "anonymous"} {
				out, warnings, code := a.listAs(secret, l.command)
				require.Equal(w, []any{whole, "", 0}, []any{out, warnings, code}, "%s with %q", l.command, secret)
			}
			grant(l.all + " " + l.hides)
			for secret, want := range map[string]string{token: "ACLs hide some", "": "Without a token, ACLs may hide",
				"anonymous": "Without a token, ACLs may hide"} {
				out, warnings, code := a.listAs(secret, l.command)
				require.NotEqual(w, whole, out, l.command)
				require.NotContains(w, out, "ACLs")
				require.Contains(w, warnings, want, "%s with %q", l.command, secret)
				export := strings.HasPrefix(l.command, "kv export")
				require.Equal(w, export || l.command == "intention list", code != 0, l.command)
				require.False(w, export && out != "", "a part of an export was written")
			}
		}

		grant("")
		out, warnings, code := a.listAs("", "kv export -incomplete")
		require.Equal(w, []any{"[]\n", 0}, []any{out, code})
		require.Contains(w, warnings, "Without a token")

		grant(`key_prefix "other" {policy="read"}`)
		a.run("acl", "set-agent-token", "default", token)
		_, warnings, _ = a.listAs("", "kv export none/")
		require.Empty(w, warnings, "the servers tell the default token what they hide")
		_, warnings, _ = a.listAs("", "kv export")
		require.Contains(w, warnings, "ACLs hide some keys")
	})
}

func TestListsInAnOpenClusterWarnOnlyOfADenial(t *testing.T) {
	t.Parallel()
	for name, spec := range map[string]Spec{"without ACLs": {},
		"allowed by default": {ACL: true, Config: `acl { default_policy = "allow" }`}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				a := withListedRecords(w, spec)
				for _, l := range listings {
					_, warnings, code := a.listAs("", l.command)
					require.Equal(w, []any{"", 0}, []any{warnings, code}, l.command)
				}
				require.NotContains(w, a.Log(), "Request error")
				if spec.ACL {
					a.run("acl", "policy", "create", "-name=p", `-rules=key "app/b" {policy="deny"}`)
					a.run("acl", "token", "update", "-accessor-id=anonymous", "-policy-name=p")
					_, warnings, _ := a.listAs("", "kv export")
					require.Contains(w, warnings, "Without a token")
				}
			})
		})
	}
}

func TestDoctorNotesADNSTokenThatFindsNothing(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, Config: `acl { tokens { dns = "" } }`})
		c.Servers[0].Put("/v1/catalog/register", `{"Node": "n", "Address": "192.0.2.1", "Service": {"Service": "web"}}`)
		finding := func(a *Agent) (f doctor.Finding) {
			found := a.examine()
			if i := slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Name == "dns-token-denied" }); i >= 0 {
				f = found[i]
			}
			return f
		}
		for _, a := range c.Agents() {
			f := finding(a)
			require.Equal(w, doctor.Note, f.Severity, "a cluster that uses no DNS keeps its exit code")
			require.Contains(w, f.What, "the anonymous token, which may read no service")
			require.Equal(w, dns.RcodeNameError, a.lookup("web.service.consul", dns.TypeA).Rcode)

			o := &operator{site: &site{World: w}, advice: strings.ReplaceAll(f.Remedy, version.Program()+" ", "")}
			secret := o.find(a.run(strings.Fields(o.command("acl token"))...), `SecretID: +(\S+)`)[0]
			a.run(strings.Fields(strings.Replace(o.command("acl set-agent-token"), "SECRET", secret, 1))...)
			require.Len(w, a.lookup("web.service.consul", dns.TypeA).Answer, 1)
			require.Zero(w, finding(a))
		}

		a := c.Clients[0]
		a.Put("/v1/acl/policy", `{"Name": "services", "Rules": "service \"web\" { policy = \"read\" }"}`)
		a.run("acl", "set-agent-token", "dns", a.create("/v1/acl/token", `{"Policies": [{"Name": "services"}]}`).SecretID)
		require.Contains(w, finding(a).What, "the dns token, which may read no node")
		a.run("acl", "set-agent-token", "dns", "")
		a.run("acl", "set-agent-token", "default", "unknown-secret")
		f := finding(a)
		require.Contains(w, f.What, "the default token, which does not exist")
		require.NotContains(w, f.What, "unknown-secret")

		require.Contains(w, f.Remedy, "set ports.dns = -1, and restart")
		a.Config = append(a.Config, "ports { dns = -1 }")
		a.Restart()
		a.awaitLeader()
		require.Zero(w, finding(a))
	})
}
