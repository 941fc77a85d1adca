package agenttest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/agent/test/routecalls"
	"concord/catalog"
	"concord/internal/ca"
)

// withACLServer runs a test with one server that has ACLs.
func withACLServer(t *testing.T, test func(w *World, a *Agent)) {
	t.Parallel()
	Run(t, func(w *World) { test(w, w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]) })
}

func (w *World) fileWith(text string) string {
	file := filepath.Join(w.TempDir(), "file")
	require.NoError(w, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func TestIdentitiesOfOneName(t *testing.T) {
	withACLServer(t, func(w *World, a *Agent) {
		const role, token = "acl role update -name=r ", "acl token update -accessor-id=" + spareID + " "
		in := func(dc string) string {
			return w.fileWith(`TemplatedPolicy "builtin/dns" { Datacenters = ["` + dc + `"] }`)
		}
		for _, step := range [][2]string{
			{"acl role create -name=r S=web:dc2 S=web:dc1 S=db", "[{web [dc1 dc2]} {db []}]"},
			{role + "S=db:dc2", "[{web [dc1 dc2]} {db [dc2]}]"},
			{role + "S=db:dc3 S=db:dc1,dc3", "[{web [dc1 dc2]} {db [dc1 dc3]}]"},
			{role + "S=web:dc3 S=web S=db S=db:dc1", "[{web []} {db []}]"},
			{role + "-no-merge -templated-policy=builtin/dns", "[] dns[]"},
			{role + "-templated-policy-file=" + in("dc2"), "[] dns[dc2]"},
			{role + "-append-templated-policy-file=" + in("dc1"), "[] dns[dc1 dc2]"},
			{"acl token create -accessor=" + spareID + " S=db S=web:dc2 S=web:dc1", "[{db []} {web [dc1 dc2]}]"},
			{token + "-append-service-identity=web:dc3", "[{db []} {web [dc1 dc2 dc3]}]"},
			{token + "-merge-service-identities S=web:dc3", "[{db []} {web [dc3]}]"},
			{token + "-append-service-identity=web", "[{db []} {web []}]"},
			{token + "S=web:dc2", "[{web [dc2]}]"},
		} {
			var g catalog.Grants
			out := a.run(strings.Fields(strings.ReplaceAll(step[0], " S=", " -service-identity=") + " -format=json")...)
			require.NoError(w, json.Unmarshal([]byte(out), &g), out)
			got := fmt.Sprint(g.ServiceIdentities)
			for _, p := range g.TemplatedPolicies {
				got += fmt.Sprint(" dns", p.Datacenters)
			}
			require.Equal(w, step[1], got, step[0])
		}
		a.run(strings.Fields(role + "-node-identity=n:dc1")...)
		require.Regexp(w, "n:dc1 stays.*-no-merge", a.run(strings.Fields(role+"-node-identity=n:dc2")...))
		require.NotContains(w, a.run(strings.Fields(role+"-node-identity=n:dc2 -no-merge")...), "(Datacenter: dc1)")
	})
}

// kubernetesConfig is that of an auth method. Only a login would contact its host.
func kubernetesConfig(w *World) string {
	_, pair, err := ca.New(ca.Root{CommonName: "k", URI: &url.URL{Scheme: "spiffe", Host: "k"}, Valid: ca.Day}, time.Now())
	require.NoError(w, err)
	return fmt.Sprintf(`{"Host":"https://%s","CACert":%q,"ServiceAccountJWT":"%sAAAA"}`, issuerAddress, pair.Cert,
		unsignedJWT)
}

// An export job reads with a token that sees no secrets, and an operator writes its files back.
func TestAReadThatIsWrittenBackChangesNothing(t *testing.T) {
	busy.Excuse(t, "it compares the whole state")
	t.Parallel()
	Run(t, func(w *World) {
		s := &stage{Cluster: w.Cluster(stageSpec("dc1", 1, 0)), values: routecalls.Values{}}
		a := s.Servers[0]
		s.witness = a
		s.addAuthMethods()
		a.awaitText("/v1/connect/ca/roots", "BEGIN CERTIFICATE", true)
		a.Put("/v1/acl/policy", `{"Name":"export","Rules":"operator = \"write\""}`) // The CA's configuration needs it.
		a.run("acl", "token", "create", "-secret="+readerSecret, "-policy-name=builtin/global-read-only",
			"-policy-name=export")
		for _, c := range writtenBack(w) {
			var created struct{ ID, AccessorID string }
			_ = json.Unmarshal([]byte(s.manage(c.create)), &created) // Some respond with true.
			path := "/v1/" + strings.ReplaceAll(c.path, "$id", created.ID+created.AccessorID)
			read := a.Do(time.Minute, "GET", path, "", "X-Consul-Token", readerSecret)
			require.True(w, read.OK(), "%s: %s", path, read.Body)
			require.Equal(w, c.hides, strings.Contains(read.Body, "hidden"), "%s: %s", path, read.Body)
			whole := withoutIndexes(a.Get(path))
			if strings.HasPrefix(c.path, "config/") {
				path = "/v1/config"
			}
			before := s.rows()
			r := a.Do(time.Minute, "PUT", path, strings.Trim(read.Body, "[]\n"))
			require.Equal(w, c.refused, !r.OK(), "%s: %s", path, r.Body)
			if c.hides && strings.Contains(read.Body, issuerAddress) {
				moved := strings.ReplaceAll(read.Body, issuerAddress, issuerAddress+"/other")
				require.False(w, a.Do(time.Minute, "PUT", path, moved).OK(), "%s: a secret went to another URL", path)
				copied := strings.Replace(read.Body, `"Name":"`, `"Name":"copy-`, 1)
				require.Contains(w, a.Do(time.Minute, "PUT", "/v1/acl/auth-method", copied).Body, " itself: ", path)
			}
			if changed := s.rows().changesSince(before); strings.HasPrefix(c.path, "connect/ca/") {
				require.LessOrEqual(w, len(changed), 1, "only the configuration gets a new index")
				require.Contains(w, whole, "PRIVATE KEY")
				require.JSONEq(w, whole, withoutIndexes(a.Get(path)))
			} else {
				require.Empty(w, changed, path)
			}
		}
		a.run("services", "export", "-name=db", "-consumer-peers=east")
		require.Contains(w, a.Get("/v1/config/exported-services/default"), `"Meta":{"a":"b"}`)
	})
}

type writeBack struct {
	path, create   string
	hides, refused bool
}

func writtenBack(w *World) []writeBack {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(w, err)
	key := fmt.Sprintf("%q", pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY",
		Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)}))
	method := func(name, kind, config string) writeBack {
		return writeBack{path: "acl/auth-method/" + name, hides: true, create: fmt.Sprintf(
			`PUT /v1/acl/auth-method {"Name":%q,"Type":%q,"MaxTokenTTL":"1h","Config":%s}`, name, kind, config)}
	}
	oidc := func(name, secret string) writeBack {
		return method(name, "oidc", `{"AllowedRedirectURIs":["http://localhost/"],`+secret+
			`,"OIDCClientID":"c","OIDCDiscoveryURL":"`+issuerURL+`"}`)
	}
	const grants = `"Description":"d","Policies":[{"Name":"export"}],"NodeIdentities":[{"NodeName":"n","Datacenter":"dc1"}],
		"ServiceIdentities":[{"ServiceName":"web","Datacenters":["dc2"]}],
		"TemplatedPolicies":[{"TemplateName":"builtin/service","TemplateVariables":{"Name":"a"},"Datacenters":["dc2"]}]}`
	return []writeBack{
		oidc("secret", `"OIDCClientSecret":"s3cret"`),
		oidc("spelling", `"oidcclientsecret":"s3cret"`),
		oidc("empty", `"OIDCClientSecret":""`),
		oidc("key", `"OIDCClientAssertion":{"PrivateKey":{"PemKey":`+key+`}}`),
		method("kubernetes", "kubernetes", kubernetesConfig(w)),
		{path: "acl/token/$id", create: `PUT /v1/acl/token {"Name":"t","ExpirationTTL":"9h",` + grants, hides: true},
		{path: "acl/role/$id", create: `PUT /v1/acl/role {"Name":"r",` + grants},
		{path: "acl/policy/$id", create: `PUT /v1/acl/policy {"Name":"p","Rules":"acl = \"read\"","Datacenters":["dc2"]}`},
		{path: "acl/binding-rule/$id", create: `PUT /v1/acl/binding-rule {"AuthMethod":"jwt",
			"BindType":"templated-policy","BindName":"builtin/service","BindVars":{"Name":"a"}}`},
		{path: "query/$id", create: `POST /v1/query {"Name":"q","Token":"` + RootToken + `","Service":{"Service":"web"}}`,
			hides: true, refused: true}, // Consul refuses it too.
		{path: "connect/intentions/exact?source=web&destination=db", create: writeIntention},
		{path: "config/service-intentions/pay", create: `PUT /v1/config {"Kind":"service-intentions","Name":"pay",
			"Sources":[{"Name":"web","Peer":"east","Action":"allow"}]}`},
		{path: "config/exported-services/default", create: `PUT /v1/config {"Kind":"exported-services","Name":"default",
			"Meta":{"a":"b"},"Services":[{"Name":"web","Consumers":[{"Peer":"east"}]}]}`},
		{path: "connect/ca/configuration", hides: true, create: `PUT /v1/connect/ca/configuration {"Provider":"consul",
			"Config":{"PrivateKey":` + key + `,"PrivateKeyBits":2048,"PrivateKeyType":"rsa"}}`},
	}
}
