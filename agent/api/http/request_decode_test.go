package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// jsonBodies has a valid body for each write that takes JSON, by path.
var jsonBodies = map[string]string{
	"/v1/catalog/register":                 `{"Node":"n","Address":"1.2.3.4","Service":{"Service":"s"},"Check":{"Name":"c"}}`,
	"/v1/catalog/deregister":               `{"Node":"n","ServiceID":"s"}`,
	"/v1/snapshot/backups":                 `{"Index":1}`,
	"/v1/stream":                           `{"Reads":[{"Name":"a","Path":"/v1/kv/a"}]}`,
	"/v1/txn":                              `[{"KV":{"Verb":"set","Key":"a","Value":"aGk="}}]`,
	"/v1/coordinate/update":                `{"Node":"n","Coord":` + atOrigin + `}`,
	"/v1/operator/autopilot/configuration": `{"MinQuorum":3}`,
	"/v1/operator/keyring":                 `{"Key":"abc"}`,
	"/v1/acl/auth-method":                  `{"Name":"m","Type":"jwt"}`,
	"/v1/acl/auth-method/{method}":         `{"Type":"jwt"}`,
	"/v1/acl/binding-rule":                 `{"AuthMethod":"m","BindVars":{"Name":"n"}}`,
	"/v1/acl/binding-rule/{rule}":          `{"BindType":"service","BindName":"n"}`,
	"/v1/acl/login":                        `{"AuthMethod":"m","BearerToken":"t"}`,
	"/v1/acl/oidc/auth-url":                `{"AuthMethod":"m","RedirectURI":"http://localhost:8550/oidc/callback"}`,
	"/v1/acl/oidc/callback":                `{"AuthMethod":"m","State":"s","Code":"c"}`,
	"/v1/query":                            `{"Service":{"Failover":{"Targets":[{"Peer":"p"}]}},"DNS":{"TTL":"1s"}}`,
	"/v1/acl/bootstrap":                    `{"BootstrapSecret":""}`,
	"/v1/acl/policy":                       `{"Name":"p","Rules":""}`,
	"/v1/acl/policy/{policy}":              `{"Name":"p","Rules":""}`,
	"/v1/acl/role":                         `{"Name":"r","Policies":[{"Name":"p"}]}`,
	"/v1/acl/role/{role}":                  `{"Name":"r","ServiceIdentities":[{"ServiceName":"s"}]}`,
	"/v1/acl/token":                        `{"NodeIdentities":[{"NodeName":"n"}],"Roles":[{"Name":"r"}]}`,
	"/v1/acl/token/{accessor}":             `{"TemplatedPolicies":[{"TemplateVariables":{"Name":"s"}}]}`,
	"/v1/acl/token/{accessor}/clone":       `{"Description":"d"}`,
	"/v1/internal/acl/authorize":           `[{"Resource":"key"}]`,
	"/v1/connect/ca/configuration":         `{"Provider":"consul"}`,
	"/v1/history/undo":                     `{"Index":7}`,
	"/v1/history/revert":                   `{"Prefix":"a/","At":7}`,
	"/v1/peering/token":                    `{"PeerName":"east"}`,
	"/v1/peering/establish":                `{"PeerName":"east","PeeringToken":"x"}`,
	"/v1/internal/service-virtual-ip":      `{"Service":"web","ManualVIPs":["10.0.0.1"]}`,

	"/v1/acl/templated-policy/preview/{name}": `{"Name":"s"}`,

	"/v1/query/{query}": `{"Name":"q","Service":{"Service":"s"},"Template":{"Type":""}}`,
}

// otherBodies are those of writes that are no JSON, and of discovery chains, which are reads. In that of a session,
// Consul's clients send fields of answers.
// Package entrytext reads configuration entries, and has tests of its own. TestBodiesOfIntentions looks at intentions.
var otherBodies = []string{"/v1/config", "/v1/connect/intentions", "/v1/connect/intentions/exact",
	"/v1/connect/intentions/{intention}", "/v1/discovery-chain/{service}", "/v1/kv/{key}", "/v1/event/fire/{name}",
	"/v1/snapshot", "/v1/snapshot/dry-run", "/v1/session/create", "/v1/internal/ui/proofread"}

// An unknown field in a write is a typo. Without the field, the write would do something else and still report success.
func TestUnknownFieldsOfWritesAreRefused(t *testing.T) {
	t.Parallel()
	for _, r := range endpoint.Routes() {
		method, path := r.Method, r.Pattern
		if takes, _ := r.TakesBody(); !takes || strings.HasPrefix(path, "/v1/agent/") || slices.Contains(otherBodies, path) {
			continue
		}
		good, known := jsonBodies[path]
		require.True(t, known, "%s needs a body in this table", path)
		for at := range len(good) {
			if good[at] != '{' {
				continue
			}
			f := &fake{resp: &wire.Response{}}
			w := serveFor(t.Context(), Config{Config: endpoint.Config{ACLs: true, Connect: true, Peering: true}}, f, method, path,
				good[:at+1]+`"Servic_ID":"x",`+good[at+1:])
			require.Equal(t, http.StatusBadRequest, w.Code, "%s: %s", path, w.Body)
			require.Contains(t, w.Body.String(), `unknown field "Servic_ID"`, path)
			require.Nil(t, f.asked, path)
		}
	}
}

func TestBodies(t *testing.T) {
	t.Parallel()
	const node = `{"Node":"n","Address":"1.2.3.4",`
	for name, c := range map[string]struct {
		path, body string
		status     int
		want       string
	}{
		"typo that removed a node":   {"/v1/catalog/deregister", `{"Node":"web9","ServiceName":"redis"}`, 400, `unknown field "ServiceName"`},
		"address of old clients":     {"/v1/catalog/deregister", `{"Node":"n","Address":"1.2.3.4","CheckID":"c"}`, 200, "true"},
		"token of a registration":    {"/v1/catalog/register", node + `"Token":"t","PeerName":"","CreateIndex":1,"ModifyIndex":2}`, 200, "true"},
		"token of a removal":         {"/v1/catalog/deregister", `{"Node":"n","Token":"t","PeerName":""}`, 200, "true"},
		"registration for a peer":    {"/v1/catalog/register", node + `"PeerName":"east"}`, 500, "with PeerName in them"},
		"removal for a peer":         {"/v1/catalog/deregister", `{"Node":"n","PeerName":"east"}`, 400, "PeerName cannot be deregistered"},
		"service read from an agent": {"/v1/txn", `[{"Service":{"Verb":"set","Node":"n","Service":{"ID":"s","Service":"s","ContentHash":"1f","Datacenter":"dc1","Namespace":""}}}]`, 200, `"Errors":null`},
		"default place of a node":    {"/v1/txn", `[{"Node":{"Verb":"set","Node":` + node + `"Partition":"default"}}}]`, 200, `"Errors":null`},
		"default place of a check":   {"/v1/txn", `[{"Check":{"Verb":"set","Check":{"Node":"n","CheckID":"c","Namespace":"default"}}}]`, 200, `"Errors":null`},
		"other place of a check":     {"/v1/txn", `[{"Check":{"Verb":"delete","Check":{"Node":"n","CheckID":"c","Partition":"a"}}}]`, 400, "a Consul Enterprise feature"},
		"any case":                   {"/v1/catalog/deregister", `{"node":"n","serviceid":"s"}`, 200, "true"},
		"zero byte at the end":       {"/v1/catalog/deregister", "{\"Node\":\"n\"}\x00", 200, "true"},
		"namespace":                  {"/v1/catalog/deregister", `{"Node":"n","Namespace":"a"}`, 400, "Namespaces are a Consul Enterprise feature"},
		"what clients in Go send":    {"/v1/catalog/register", node + `"Check":{"Node":"n","Name":"c","ExposedPort":0,"Definition":{"Interval":"0s","IntervalDuration":5,"HTTP":"","TCPUseTLS":false}}}`, 200, "true"},
		"check of a session":         {"/v1/catalog/register", node + `"Check":{"Name":"c","Type":"session","Definition":{"SessionName":"s"}}}`, 200, "true"},
		"mesh, nothing said":         {"/v1/catalog/register", node + `"Service":{"Service":"s","Connect":null,"Proxy":{"Mode":"","MeshGateway":{},"Upstreams":[]}}}`, 200, "true"},
		"proxy":                      {"/v1/catalog/register", node + `"Service":{"Service":"s","Port":1,"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"a"}}}`, 200, "true"},
		"proxy with a typo":          {"/v1/catalog/register", node + `"Service":{"Service":"s","Proxy":{"Destination":"a"}}}`, 400, `unknown field "Destination"`},
		"proxy of nothing":           {"/v1/catalog/register", node + `"Service":{"Service":"s","Kind":"connect-proxy"}}`, 500, "2 errors occurred:\n\t* Port or SocketPath must be set for a connect-proxy\n\t* Proxy.Dest"},
		"sidecar":                    {"/v1/catalog/register", node + `"Service":{"Service":"s","Connect":{"SidecarService":{"Port":1}}}}`, 400, "registers no sidecars"},
		"proxy is null":              {"/v1/catalog/register", node + `"Service":{"Service":"s","Proxy":null}}`, 200, "true"},
		"proxy, two spellings":       {"/v1/catalog/register", node + `"Service":{"Service":"s","Proxy":{"MeshGateway":{},"mesh_gateway":null}}}`, 200, "true"},
		"agent's check, empty":       {"/v1/catalog/register", node + `"Check":{"Name":"c","Definition":{"TTL":"0s","ScriptArgs":null,"OutputMaxSize":4096}}}`, 200, "true"},
		"agent's check":              {"/v1/catalog/register", node + `"Check":{"Name":"c","Definition":{"TTL":"1s"}}}`, 400, "/v1/agent/check/register"},
		"check is null":              {"/v1/catalog/register", node + `"Checks":[null]}`, 400, "Checks has a null"},
		"operation is null":          {"/v1/txn", `[{},null]`, 400, "an operation is null"},
		"connect":                    {"/v1/catalog/register", node + `"Service":{"Service":"s","Connect":{"Native":true}}}`, 500, "Port or SocketPath must be set"},
		"ports":                      {"/v1/catalog/register", node + `"Service":{"Service":"s","Ports":[{"Number":1}]}}`, 400, `unknown field "Number"`},
		"duration":                   {"/v1/catalog/register", node + `"Check":{"Name":"c","Definition":{"Interval":"often"}}}`, 400, `time: invalid duration "often"`},
		"default namespace of a key": {"/v1/txn", `[{"KV":{"Verb":"set","Key":"a","Namespace":"default","Partition":""}}]`, 200, `"Errors":null`},
		"other namespace of a key":   {"/v1/txn", `[{"KV":{"Verb":"set","Key":"a","Namespace":"team"}}]`, 400, "Namespaces and partitions are a Consul Enterprise feature"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := serve(t, &fake{resp: txnWritten(catalog.TxnAnswer{})}, http.MethodPut, c.path, c.body)
			require.Equal(t, c.status, w.Code, w.Body.String())
			require.Contains(t, w.Body.String(), c.want)
		})
	}
}

func TestBothSpellingsForceARotation(t *testing.T) {
	t.Parallel()
	for field, want := range map[string]bool{`"ForceWithoutCrossSigning":true`: true,
		`"force_without_cross_signing":true`: true, `"force_without_cross_signing":false`: false} {
		f := &fake{resp: &wire.Response{}}
		serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, f, http.MethodPut, "/v1/connect/ca/configuration", "{"+field+"}")
		require.Equal(t, want, f.asked.Procedure.(*wire.ConfigureAuthority).Config.ForceWithoutCrossSigning, field)
	}
}
