//go:build system

package agenttest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// planter puts marked secrets into two datacenters, and takes some of them back.
type planter struct {
	*search
	server, client, far *Agent
	revoked             string // the secret of a deleted token
}

// mark returns a new secret, for the row of the threat model with that name.
func (p *planter) mark(row string) string {
	p.marks[row] = fmt.Sprintf("5ec2e7%02x-0000-4000-8000-0123456789ab", len(p.marks))
	return p.marks[row]
}

// start begins the primary datacenter with a snapshot, and removes the file as the log advises.
func (p *planter) start() {
	w := p.w
	old := w.Cluster(Spec{Prefix: "old-", Servers: 1, ACL: true}).Servers[0]
	old.Put("/v1/kv/first", p.mark("a purged value from `initial.snap`"))
	for _, key := range []string{"a", "b"} { // a smaller archive is loaded in memory
		old.Put("/v1/kv/large/"+key, strings.Repeat("-", 300<<10))
	}
	archive := old.Get("/v1/snapshot")
	old.Stop()

	p.marks["the gossip key"] = base64.StdEncoding.EncodeToString([]byte("a gossip key with a mark, 32 B.."))
	config := fmt.Sprintf(`log_level = "trace", encrypt = %q, acl { enable_token_persistence = true }`,
		p.marks["the gossip key"])
	primary := w.NewCluster(Spec{Servers: 1, Clients: 1, ACL: true, Config: config, ClientConfig: staleFor10m})
	secondary := w.NewCluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 1, ACL: true, Primary: primary,
		Config: config})
	p.server, p.client, p.far = primary.Servers[0], primary.Clients[0], secondary.Servers[0]
	for _, a := range []*Agent{p.server, p.client, p.far} {
		a.Config = append(a.Config, fmt.Sprintf(`audit { enabled = true
			sink "file" { type = "file", path = %q, delivery_guarantee = "blocking" } }`, a.auditFile()))
	}
	giveInitial(archive, p.server)
	primary.Start()
	secondary.Start()
	require.NoError(w, os.Remove(p.server.initialFile(".loaded")))
	p.client.Must("DELETE", "/v1/kv/?recurse", "")
	p.client.run("history", "purge", "-recurse", "")
}

// restore goes back to a snapshot from before an exclusion.
func (p *planter) restore() {
	a, file := p.client, filepath.Join(p.w.TempDir(), "snap")
	a.run("snapshot", "save", file)
	a.Put("/v1/kv/lost", p.mark("a value that a restore replaced"))
	a.Put("/v1/kv/secrets/early", p.mark("an old value of a key that was excluded later"))
	a.Put("/v1/kv/secrets/early", "rotated")
	a.writeEntry(`{"Kind":"history","ExcludePrefixes":["secrets/"]}`)
	p.arguments["index"] = undoCommand.FindStringSubmatch(a.run("snapshot", "restore", file))[1:]
	a.Put("/v1/kv/secrets/db", p.mark("an old value of an excluded key, also after a restore"))
	a.Put("/v1/kv/secrets/db", "rotated")
}

func (p *planter) keys() {
	a := p.client
	a.Put("/v1/kv/app/present", p.mark("the value of a key"))
	a.Put("/v1/kv/app/replaced", p.mark("an old value of a key"))
	a.Put("/v1/kv/app/purged", p.mark("a purged value"))
	a.Put("/v1/kv/app/read", p.mark("a purged value that a write with an idempotency key had read"))
	before := a.Must("GET", "/v1/kv/app/?recurse", "").Index()
	p.write(RootToken, "/v1/txn", `[{"KV":{"Verb":"get","Key":"app/read"}},{"KV":{"Verb":"set","Key":"seen"}}]`)
	for _, key := range []string{"replaced", "purged", "read"} {
		a.Put("/v1/kv/app/"+key, "rotated")
	}
	a.run("history", "purge", "app/purged")
	a.run("history", "purge", "app/read")
	p.parameters["at"] = []string{before, before + "&recurse"}
	p.reads = append(p.reads, []string{"/v1/txn", "PUT", "/v1/txn", `[{"KV":{"Verb":"get-tree","Key":"app/"}}]`},
		[]string{"/v1/history", "PUT", "/v1/history/revert", `{"Prefix":"","DryRun":true,"At":` + before + `}`})
}

// write makes a write with an idempotency key, which the search will repeat.
func (p *planter) write(token, path, body string) (made aclRecord) {
	headers := []string{"X-Consul-Token", token, "Idempotency-Key", fmt.Sprint("key", len(p.reads))}
	r := p.client.Do(time.Minute, "PUT", path, body, headers...)
	require.True(p.w, r.OK(), r.Body)
	require.NoError(p.w, json.Unmarshal([]byte(r.Body), &made))
	p.reads = append(p.reads, append([]string{"retry", "PUT", path, body}, headers...))
	return made
}

func (p *planter) awaitCopy(path, text string) {
	p.w.await(text+" in the secondary", func() bool { return strings.Contains(p.far.Try("GET", path, "").Body, text) })
}

func (p *planter) entries() {
	for name, row := range map[string]string{"web": "an old version of a config entry", "db": "a purged config entry"} {
		for _, value := range []string{p.mark(row), "rotated"} {
			p.client.Put("/v1/config", fmt.Sprintf(`{"Kind":"service-defaults","Name":%q,"Meta":{"a":%q}}`, name, value))
			p.awaitCopy("/v1/config/service-defaults/"+name, value)
			p.client.fresh(name+".virtual.consul", dns.TypeA)
		}
	}
	// The receipts of these undos must not keep what is purged.
	for range 2 {
		last := p.client.lastRecord("name=service-defaults/db")
		p.write(RootToken, "/v1/history/undo", fmt.Sprintf(`{"Index":%d}`, last.Index))
	}
	time.Sleep(10 * time.Second) // for their replication
	p.client.runPrinted(p.client.run("history", "purge", "-kind=entry", "service-defaults/db"))
	for _, name := range []string{"web", "db"} {
		for _, at := range []*Agent{p.client, p.far} { // each has its own indexes
			p.reads = append(p.reads, []string{"/v1/history", "PUT", "/v1/history/undo",
				fmt.Sprintf(`{"Index":%d,"DryRun":true}`, at.lastRecord("name=service-defaults/"+name).Index)})
		}
	}
	p.reads = append(p.reads, []string{"/v1/discovery-chain", "POST", "/v1/discovery-chain/db", "{}"})
}

func (p *planter) tokens() {
	const management = `{"SecretID":%q,"Policies":[{"Name":"global-management"}]}`
	a := p.client
	p.revoked = p.mark("the secret of a deleted token")
	admin := p.write(RootToken, "/v1/acl/token", fmt.Sprintf(management, p.revoked))
	p.reads = append(p.reads, []string{"/v1/txn", "PUT", "/v1/txn", `[{"KV":{"Verb":"get-tree","Key":"app/"}}]`,
		"X-Consul-Token", p.revoked})
	// The creator of this token may not get its secret again once it is deleted itself.
	token := p.write(p.revoked, "/v1/acl/token", fmt.Sprintf(management, p.mark("the secret of a token")))
	p.awaitCopy("/v1/acl/tokens", token.AccessorID)
	for _, secret := range []string{p.revoked, token.SecretID} {
		r := a.Do(time.Minute, "PUT", "/v1/agent/service/register", `{"Name":"job"}`, "X-Consul-Token", secret)
		require.True(p.w, r.OK(), r.Body)
		a.Put("/v1/agent/token/dns", fmt.Sprintf(`{"Token":%q}`, secret))
		a.fresh("consul.service.consul", dns.TypeA)
		for _, at := range []*Agent{a, p.server, p.far} {
			for _, path := range []string{"kv/a?token=", "kv/a?Token=", "kv/a?dc=dc1?token=", "acl/token/", "history?accessor=",
				"stream?read=/v1/kv/a%3Ftoken=", "stream?read=/v1/acl/token/"} {
				at.fetch("/v1/"+path+secret, RootToken)
			}
		}
	}
	local := p.far.create("/v1/acl/token",
		fmt.Sprintf(`{"Local":true,"SecretID":%q}`, p.mark("the secret of a secondary's local token")))
	for _, id := range []string{local.SecretID, local.AccessorID} {
		a.fetch("/v1/acl/token/"+id+"?dc=dc2", RootToken)
	}
	audited, err := os.ReadFile(a.auditFile())
	require.NoError(p.w, err)
	require.Contains(p.w, string(audited), local.AccessorID, "only secrets are hidden")
	a.Put("/v1/acl/token/"+token.AccessorID, `{"Description":"changed","Policies":[{"Name":"global-management"}]}`)
	a.Must("DELETE", "/v1/acl/token/"+admin.AccessorID, "")
	p.w.await("the deletion in the secondary", func() bool {
		return !p.far.Try("GET", "/v1/acl/token/"+admin.AccessorID, "").OK()
	})
	p.arguments["accessor"] = []string{admin.AccessorID, token.AccessorID}
}

// services registers an instance for good, and one that goes after DNS has seen it.
func (p *planter) services() {
	a := p.client
	for name, row := range map[string]string{"web": "the `Meta` of a service", "db": "the `Meta` of a purged service"} {
		a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name":%q,"Address":"192.0.2.%d","Meta":{"a":%q}}`, name,
			len(name), p.mark(row)))
		a.awaitLen("/v1/catalog/service/"+name, 1)
		require.NotEmpty(p.w, a.fresh(name+".service.consul", dns.TypeA))
		require.NotEmpty(p.w, a.fresh(fmt.Sprint(len(name), ".2.0.192.in-addr.arpa"), dns.TypePTR))
	}
	a.Put("/v1/agent/service/deregister/db", "")
	a.awaitLen("/v1/catalog/service/db", 0)
	a.run("history", "purge", "-kind=service", "db")

}

// post returns the ID of what it creates.
func (p *planter) post(path, body string) string {
	var made struct{ ID string }
	require.NoError(p.w, json.Unmarshal([]byte(p.client.Must("POST", path, body).Body), &made))
	return made.ID
}

func (p *planter) queries() {
	a := p.client
	session := a.create("/v1/session/create", `{"NodeChecks":[]}`).ID
	unnamed := p.post("/v1/query", fmt.Sprintf(`{"Session":%q,"Service":{"Service":"job"}}`, session))
	p.marks["the ID of a prepared query without a name"] = unnamed
	require.NotEmpty(p.w, a.fresh(unnamed+".query.consul", dns.TypeA))
	a.Get("/v1/query/" + unnamed + "/execute")
	named := p.post("/v1/query", fmt.Sprintf(`{"Name":"job","Token":%q,"Service":{"Service":"job"}}`,
		p.marks["the secret of a token"]))
	require.NotEmpty(p.w, a.fresh("job.query.consul", dns.TypeA))
	p.arguments["session"], p.arguments["query"] = []string{session}, []string{named}
}

// subjects gives the remaining routes something to show.
func (p *planter) subjects() {
	a := p.client
	// This route waits for gossip in three pools, which often takes longer than fetch does.
	p.reads = append(p.reads, []string{"/v1/operator", "GET", "/v1/operator/keyring", ""})
	p.arguments["role"] = []string{a.create("/v1/acl/role", `{"Name":"web"}`).ID}
	p.arguments["policy"] = []string{a.create("/v1/acl/policy", `{"Name":"web"}`).ID}
	a.Put("/v1/agent/service/register", `{"Name":"mesh","Port":80,"Connect":{"SidecarService":{}}}`)
	a.Put("/v1/acl/auth-method", fmt.Sprintf(`{"Name":"web","Type":"jwt","Config":{"JWTValidationPubKeys":[%q]}}`,
		a.Get("/v1/connect/ca/roots?pem")))
	p.arguments["rule"] = []string{a.create("/v1/acl/binding-rule",
		`{"AuthMethod":"web","BindType":"role","BindName":"web"}`).ID}
	p.arguments["intention"] = []string{p.post("/v1/connect/intentions",
		`{"SourceName":"db","DestinationName":"web","Action":"deny"}`)}
}

// documentedCopies reads the table that the threat model refers to.
func documentedCopies(t *testing.T) map[sighting]bool {
	page, err := os.ReadFile("testdata/copies.md")
	require.NoError(t, err)
	_, table, ok := strings.Cut(string(page), "| in a secondary datacenter |\n|---|---|---|\n")
	require.True(t, ok)
	table, _, _ = strings.Cut(table, "\n\n")
	all := map[sighting]bool{}
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		for i, datacenter := range []string{"primary", "secondary"} {
			for _, place := range regexp.MustCompile(`[^,]*[^, ]`).FindAllString(cells[2+i], -1) {
				all[sighting{strings.TrimSpace(cells[1]), datacenter, strings.Trim(place, " `")}] = true
			}
		}
	}
	return all
}

// The table names every place that has a secret, and no other.
func TestEveryCopyOfASecretIsKnown(t *testing.T) {
	t.Parallel()
	s := &search{marks: map[string]string{}, found: map[sighting]bool{}, answered: map[string]bool{},
		arguments: map[string][]string{"key": {"", "app/replaced", "app/purged", "app/read", "secrets/db"},
			"service": {"web", "db"}, "node": {"c1"}, "state": {"any"}, "kind": {"service-defaults"},
			"name": {"web", "db", "builtin/service"}, "datacenter": {"dc1"}, "gateway": {"web"}, "id": {"mesh-sidecar-proxy"},
			"method": {"web"}, "peer": {"none"}, "path": {"none"}},
		parameters: map[string][]string{"limit": {"1000", "1000&diff&authors"}, "since": {"0", "0&recurse"},
			"loglevel": {"trace"},
			"by":       {"name", "token", "source&name=db"}, "source": {"db&destination=web"}, "kind": {"entry", "service", "token"},
			"read": {"/v1/history%3Findex=1&read=/v1/kv/%3Frecurse"}}}
	Run(t, func(w *World) {
		s.w = w
		p := &planter{search: s}
		for _, step := range []func(){p.start, p.restore, p.keys, p.entries, p.tokens, p.services, p.queries, p.subjects} {
			step()
		}
		agents := map[*Agent]string{p.server: "primary", p.client: "primary", p.far: "secondary"}
		for range 2 { // before and after a crash
			time.Sleep(40 * time.Second) // for acl.token_ttl, and for files that are written with a delay
			for a, datacenter := range agents {
				s.routes(datacenter, a, p.revoked)
				s.files(datacenter, a)
			}
			for a, datacenter := range agents {
				if a.Crash(); a != p.client {
					s.state(datacenter, a)
				}
			}
			for a := range agents {
				a.Start()
			}
			w.await("the way to the primary", func() bool { return p.far.Try("GET", "/v1/catalog/nodes?dc=dc1", "").OK() })
			p.client.awaitLeader()
		}
	})
	// Only the routes for a peer and for a server of metrics have nothing to show here. Give a new route a subject.
	assert.Equal(t, []string{"/v1/internal/ui/exported-services", "/v1/internal/ui/metrics-proxy/{path}",
		"/v1/peering/{peer}"}, s.unanswered())
	documented := documentedCopies(t)
	for at := range s.found {
		assert.True(t, documented[at], "a copy that testdata/copies.md does not list: %+v", at)
	}
	for at := range documented {
		assert.True(t, s.found[at], "testdata/copies.md lists a copy that is not there: %+v", at)
	}
}
