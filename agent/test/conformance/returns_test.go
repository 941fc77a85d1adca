package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// returns sends back what reads answered, as it came and as Consul's client would: nothing changes but indexes.
func returns(t *testing.T, a *testcluster.Agent, records []record, all endpoints) {
	for _, r := range records {
		method, path, _ := strings.Cut(r.Again, " ")
		var send func(text []byte) // writes a record as a read gave it
		switch {
		case strings.HasPrefix(r.Read, "/v1/kv/"), strings.HasPrefix(r.Read, "/v1/agent/"):
			continue // the client does more than to decode and encode
		case strings.HasPrefix(r.Read, "/v1/catalog/node/"):
			send = func(text []byte) { registerAgain(t, a, text) }
		case strings.HasPrefix(r.Read, "/v1/query/"):
			send = func(text []byte) {
				var list []json.RawMessage
				require.NoError(t, json.Unmarshal(text, &list))
				writeAgain(t, a, method, path, list[0])
			}
		default:
			send = func(text []byte) { writeAgain(t, a, method, path, text) }
		}
		was := a.Must("GET", r.Read, nil)
		send(was)
		assert.Equal(t, lasting(t, was), lasting(t, a.Must("GET", r.Read, nil)), "%s, sent back as it came", r.Read)
		send(encodedByClient(t, was, all.of(r.Read).answer(r.Read)))
		assert.Equal(t, lasting(t, was), lasting(t, a.Must("GET", r.Read, nil)), "%s, sent back by the client", r.Read)
	}
}

func writeAgain(t *testing.T, a *testcluster.Agent, method, path string, body []byte) {
	status, _, text, err := a.Try(method, path, body)
	require.NoError(t, err)
	assert.Equal(t, http.StatusOK, status, "%s %s %s: %s", method, path, body, text)
}

// registerAgain registers the services of a node as /v1/catalog/node/ shows them.
func registerAgain(t *testing.T, a *testcluster.Agent, text []byte) {
	var node struct {
		Node     map[string]any
		Services map[string]json.RawMessage
	}
	require.NoError(t, json.Unmarshal(text, &node))
	checks := a.Must("GET", fmt.Sprint("/v1/health/node/", node.Node["Node"]), nil)
	defer func() {
		assert.Equal(t, lasting(t, checks), lasting(t, a.Must("GET", fmt.Sprint("/v1/health/node/", node.Node["Node"]), nil)))
	}()
	body := map[string]any{"Checks": json.RawMessage(checks), "ID": node.Node["ID"], "Node": node.Node["Node"], "Address": node.Node["Address"],
		"TaggedAddresses": node.Node["TaggedAddresses"], "NodeMeta": node.Node["Meta"], "Locality": node.Node["Locality"]}
	for _, s := range node.Services {
		body["Service"] = s
		registration, err := json.Marshal(body)
		require.NoError(t, err)
		writeAgain(t, a, "PUT", "/v1/catalog/register", registration)
	}
}

// agentReturns registers the services of an agent again, as its client reads them. Proxies are shown with what entries say
// about them, so nobody can register that, as in Consul.
func agentReturns(t *testing.T, a *testcluster.Agent) {
	agent := clientOf(t, a).Agent()
	was := a.Must("GET", "/v1/agent/services", nil)
	services, err := agent.Services()
	require.NoError(t, err)
	for _, s := range services {
		if s.Kind != "" {
			continue
		}
		require.NoError(t, agent.ServiceRegister(&api.AgentServiceRegistration{Kind: s.Kind, ID: s.ID, Name: s.Service, Tags: s.Tags,
			Port: s.Port, Address: s.Address, SocketPath: s.SocketPath, TaggedAddresses: s.TaggedAddresses,
			EnableTagOverride: s.EnableTagOverride, Meta: s.Meta, Weights: &s.Weights, Proxy: s.Proxy, Connect: s.Connect,
			Locality: s.Locality}), s.ID)
	}
	assert.Equal(t, lasting(t, was), lasting(t, a.Must("GET", "/v1/agent/services", nil)))
}

// encodedByClient is JSON after Consul's client has decoded and encoded it.
func encodedByClient(t *testing.T, text []byte, into any) []byte {
	var v any
	if _, isEntry := into.(*api.ConfigEntry); isEntry {
		e, err := api.DecodeConfigEntryFromJSON(text)
		require.NoError(t, err)
		v = e
	} else {
		of := reflect.New(reflect.TypeOf(into))
		require.NoError(t, json.Unmarshal(text, of.Interface()), "%s", text)
		v = of.Interface()
	}
	out, err := json.Marshal(v)
	require.NoError(t, err)
	return out
}

// lasting is a value without what each write changes.
func lasting(t *testing.T, text []byte) any {
	var v any
	require.NoError(t, json.Unmarshal(text, &v), "%s", text)
	var clean func(v any)
	clean = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, e := range v {
				clean(e)
			}
		case map[string]any:
			for _, name := range []string{"CreateIndex", "ModifyIndex", "UpdatedAt", "Hash"} {
				delete(v, name)
			}
			for _, e := range v {
				clean(e)
			}
		}
	}
	clean(v)
	return v
}

// returnsByCommands does the same with the command line.
func returnsByCommands(t *testing.T, a *testcluster.Agent, records []record) {
	file := filepath.Join(t.TempDir(), "file")
	again := func(read string, get, set []string) {
		was := a.Must("GET", read, nil)
		out, code := a.Run(get...)
		require.Zero(t, code, out)
		require.NoError(t, os.WriteFile(file, []byte(out), 0o600))
		out, code = a.Run(set...)
		require.Zero(t, code, "%s: %s", set, out)
		assert.Equal(t, lasting(t, was), lasting(t, a.Must("GET", read, nil)), "%s", get)
	}
	kinds := map[string]bool{}
	for _, r := range records {
		if path, ok := strings.CutPrefix(r.Read, "/v1/config/"); ok {
			kind, name, _ := strings.Cut(path, "/")
			if !kinds[kind] { // one of each is enough: they take a while
				again(r.Read, []string{"config", "read", "-kind", kind, "-name", name}, []string{"config", "write", file})
			}
			kinds[kind] = true
		}
	}
	again("/v1/connect/ca/configuration", []string{"connect", "ca", "get-config"},
		[]string{"connect", "ca", "set-config", "-config-file", file})
	again("/v1/kv/?recurse", []string{"kv", "export", ""}, []string{"kv", "import", "@" + file})
}
