package agenttest

import (
	"encoding/base64"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/routecalls"
	"concord/catalog"
)

// The size of the state in which costs are measured.
const (
	historyBudget = 4 << 20
	largeKeys     = 320 // below large/, which together have ten times the budget
	largeValue    = 128 << 10
	heldKeys      = 64     // as large, and locked by $holder on the node busy
	smallKeys     = 12_000 // below small/
	manyRecords   = 300    // of each other kind
)

// narrowRules let a token write the keys below own/, and the node, the service and the others that are called own.
const narrowRules = `key_prefix "own/" { policy = "write" }
	node "own" { policy = "write" }, service "own" { policy = "write", intentions = "write" }
	session "own" { policy = "write" }, query "own" { policy = "write" }, event "own" { policy = "write" }`

// largeState is a server with many records of each kind, and a full history.
type largeState struct {
	*Agent
	meter  *meter
	values map[string]string // of $NAME in requests
}

// manyOfEach are written manyRecords times, with # for the number. $NAME is the ID of the last one.
var manyOfEach = []struct{ name, request string }{
	{"", `PUT /v1/catalog/register {"Node":"node#","Address":"10.9.0.1","NodeMeta":{"rack":"r"},
		"Service":{"Service":"web","Tags":["v1"],"Port":80},"Checks":[{"CheckID":"host","Status":"passing"},
		{"CheckID":"alive","ServiceID":"web","Status":"passing","Output":"$padding"}]}`},
	{"", `PUT /v1/catalog/register {"Node":"node#","SkipNodeUpdate":true,"Service":{"Service":"web-proxy","Port":81,
		"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"web",
		"Upstreams":[{"DestinationName":"service#","LocalBindPort":1}]}}}`},
	{"", `PUT /v1/catalog/register {"Node":"busy","Address":"10.9.0.2",
		"Service":{"Service":"service#","Port":80,"Connect":{"Native":true}},
		"Checks":[{"CheckID":"check#","ServiceID":"service#","Status":"passing"}]}`},
	{"session", `PUT /v1/session/create {"Node":"busy","NodeChecks":[],"Name":"$padding"}`},
	{"", `PUT /v1/kv/locked/#?acquire=$session`},
	{"", `PUT /v1/kv/mortal/#?ttl=24h $padding`},
	{"query", `POST /v1/query {"Name":"query#","Service":{"Service":"web"}}`},
	{"policy", `PUT /v1/acl/policy {"Name":"policy#","Rules":"key \"#\" { policy = \"read\" }"}`},
	{"role", `PUT /v1/acl/role {"Name":"role#","Policies":[{"Name":"policy0"}]}`},
	{"token", `PUT /v1/acl/token {"Roles":[{"Name":"role0"}],"Description":"$padding","ExpirationTTL":"24h"}`},
	{"rule", `PUT /v1/acl/binding-rule {"AuthMethod":"ci","BindType":"role","BindName":"role#"}`},
	{"", `PUT /v1/config {"Kind":"service-defaults","Name":"service#","Meta":{"a":"b"}}`},
	{"intention", `POST /v1/connect/intentions {"SourceName":"web","DestinationName":"service#","Action":"allow"}`},
}

const jwtMethod = `{"Name":"ci","Type":"jwt","Config":` + jwtSettings + `}`

// newMeteredServer starts a server without records, with further configuration.
func newMeteredServer(w *World, config ...string) *largeState {
	s := &largeState{meter: newMeter(), values: map[string]string{"padding": strings.Repeat("x", 500),
		"copy": "1"}} // a caller who may not restore leaves no copy
	s.Agent = w.NewAgent("s1", fmt.Sprintf(`log_level = "warn", encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
		acl { enabled = true, default_policy = "deny", tokens { initial_management = %q, agent = %[1]q } }`, RootToken))
	s.Flags, s.State, s.Token = []string{"-dev"}, s.meter, RootToken
	s.Config = append(s.Config, config...)
	s.Start().awaitLen("/v1/catalog/nodes", 1)
	return s
}

func newLargeState(w *World) *largeState {
	s := newMeteredServer(w)
	s.values["busy"] = "busy"
	s.manage(fmt.Sprintf(`PUT /v1/config {"Kind":"history","MaxBytes":%d}`, historyBudget))
	s.manage("PUT /v1/acl/auth-method " + jwtMethod)
	s.manage(`PUT /v1/config {"Kind":"service-defaults","Name":"own"}`) // An undo of it scans all later records.
	s.values["early"] = fmt.Sprint(s.lastRecord("kind=entry").Index)
	for i := range manyRecords {
		for _, r := range manyOfEach {
			if s.manage(strings.ReplaceAll(r.request, "#", strconv.Itoa(i))); r.name != "" {
				s.values[r.name] = s.values["id"]
			}
		}
	}
	s.manage(`PUT /v1/config {"Kind":"terminating-gateway","Name":"exit","Services":[{"Name":"*"}]}`)
	s.manage(`PUT /v1/config {"Kind":"ingress-gateway","Name":"entry",
		"Listeners":[{"Port":1,"Protocol":"http","Services":[{"Name":"*"}]}]}`)
	s.manage(`POST /v1/peering/token {"PeerName":"east"}`)
	s.manage(`PUT /v1/config {"Kind":"exported-services","Name":"default",
		"Services":[{"Name":"*","Consumers":[{"Peer":"east"}]}]}`)
	s.manage(`PUT /v1/agent/service/register {"Name":"own","Port":80,"Check":{"CheckID":"beat","TTL":"24h"},
		"Connect":{"SidecarService":{"Proxy":{"Mode":"transparent"},"Check":{"TTL":"24h"}}}}`)
	s.manage(fmt.Sprintf(`PUT /v1/acl/policy {"Name":"narrow","Rules":%q}`, narrowRules))
	s.manage(`PUT /v1/acl/token {"Policies":[{"Name":"narrow"}]}`)
	s.values["narrow"] = s.values["secret"]
	s.values["prefix"] = s.values["id"][:8]
	s.fillKeys()
	time.Sleep(10 * time.Second) // The agent syncs, and the leader binds the gateways.
	return s
}

// fillKeys fills the history with small records, which make a scan longest. At $before, large/ was still empty.
func (s *largeState) fillKeys() {
	s.manage(`PUT /v1/session/create {"Node":"busy","NodeChecks":[]}`)
	s.values["holder"] = s.values["id"]
	for i := range heldKeys {
		s.Put(fmt.Sprintf("/v1/kv/held/%d?acquire=%s", i, s.values["holder"]), strings.Repeat("h", largeValue))
	}
	s.setKeys("small/", smallKeys, 200, 'a')
	s.setKeys("small/", smallKeys, 200, 'b')
	s.Put("/v1/kv/own/key", "old")
	s.values["before"] = s.Must("GET", "/v1/kv/own/key", "").Index()
	s.setKeys("large/", largeKeys, largeValue, 'a')
	s.setKeys("small/", smallKeys/3, 200, 'c')
	status := get[catalog.HistoryStatus](s.Agent, "/v1/history/status")
	require.Greater(s.w, status.Budgets[0].Bytes, status.Budgets[0].MaxBytes*3/4, "the history is not full")
	require.GreaterOrEqual(s.w, s.meter.Size(), uint64(10*historyBudget))
}

func (s *largeState) setKeys(prefix string, n, size int, letter rune) {
	value := base64.StdEncoding.EncodeToString([]byte(strings.Repeat(string(letter), size)))
	var ops []string
	for i := range n {
		ops = append(ops, fmt.Sprintf(`{"KV":{"Verb":"set","Key":"%s%05d","Value":%q}}`, prefix, i, value))
		if len(ops) == catalog.MaxTxnOps || len(ops)*size >= 256<<10 || i == n-1 {
			s.Put("/v1/txn", "["+strings.Join(ops, ",")+"]")
			ops = nil
		}
	}
}

// cutRequest splits "METHOD PATH BODY".
func cutRequest(request string) (method, path, body string) {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ = strings.Cut(rest, " ")
	return method, path, body
}

// parts splits a request, and replaces each $NAME.
func (s *largeState) parts(request string) (method, path, body string) {
	method, path, body = cutRequest(request)
	return method, s.expand(path), s.expand(body)
}

// expand replaces each $NAME.
func (s *largeState) expand(text string) string {
	return os.Expand(text, func(name string) string {
		require.NotEmpty(s.w, s.values[name], "$%s in %s", name, text)
		return s.values[name]
	})
}

// manage makes a request with the management token, and keeps the values of its response.
func (s *largeState) manage(request string) {
	routecalls.Values(s.values).Keep(s.Must(s.parts(request)).Body)
}
