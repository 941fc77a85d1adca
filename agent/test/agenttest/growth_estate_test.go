package agenttest

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// estate is a server with the subjects that readers ask about, and with many units that have nothing to do with them.
type estate struct {
	*largeState
	writes int
}

func registration(node, service string) string {
	return fmt.Sprintf(`PUT /v1/catalog/register {"Node":%q,"SkipNodeUpdate":true,"Service":%s}`, node, service)
}

func sidecarOf(service, upstream string) string {
	return fmt.Sprintf(`{"Service":"%s-proxy","Kind":"connect-proxy","Port":81,"Proxy":{"DestinationServiceName":%[1]q,
		"Upstreams":[{"DestinationName":%q,"LocalBindPort":1}]}}`, service, upstream)
}

func coordinateOf(node string) string {
	return fmt.Sprintf(`PUT /v1/coordinate/update {"Node":%q,"Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Height":1}}`, node)
}

// namedRequest is a write. If it has a name, $NAME is the ID of its record afterwards.
type namedRequest struct{ name, request string }

// subjects are all on the node home. In the mesh, front calls web, and web calls db. Gateways lead to web and to legacy.
var subjects = []namedRequest{
	{"", `PUT /v1/catalog/register {"Node":"home","Address":"10.9.0.2","NodeMeta":{"rack":"home"},
		"Service":{"Service":"web","Tags":["v1"],"Port":80},"Checks":[{"CheckID":"host","Status":"passing"},
		{"CheckID":"alive","ServiceID":"web","Status":"warning"}]}`},
	{"", registration("home", `{"Service":"db","Port":80}`)},
	{"", registration("home", `{"Service":"front","Port":80}`)},
	{"", registration("home", `{"Service":"legacy","Port":80}`)},
	{"", registration("home", sidecarOf("web", "db"))},
	{"", registration("home", sidecarOf("db", "legacy"))},
	{"", registration("home", sidecarOf("front", "web"))},
	{"", registration("home", `{"Service":"entry","Kind":"ingress-gateway","Port":82}`)},
	{"", registration("home", `{"Service":"exit","Kind":"terminating-gateway","Port":83}`)},
	{"", registration("home", `{"Service":"border","Kind":"mesh-gateway","Port":84}`)},
	{"", coordinateOf("home")},
	{"", `PUT /v1/config {"Kind":"ingress-gateway","Name":"entry","Listeners":[{"Port":1,"Services":[{"Name":"web"}]}]}`},
	{"", `PUT /v1/config {"Kind":"terminating-gateway","Name":"exit","Services":[{"Name":"legacy"}]}`},
	{"", `PUT /v1/config {"Kind":"service-defaults","Name":"web","Meta":{"a":"b"}}`},
	{"intention", `POST /v1/connect/intentions {"SourceName":"front","DestinationName":"web","Action":"allow"}`},
	{"", `POST /v1/peering/token {"PeerName":"east"}`},
	{"", `PUT /v1/config {"Kind":"exported-services","Name":"default",
		"Services":[{"Name":"web","Consumers":[{"Peer":"east"}]}]}`},
	{"session", `PUT /v1/session/create {"Node":"home","NodeChecks":[]}`},
	{"", `PUT /v1/kv/home/key?acquire=$session value`},
	{"query", `POST /v1/query {"Name":"web","Service":{"Service":"web"}}`},
	{"policy", `PUT /v1/acl/policy {"Name":"web"}`},
	{"role", `PUT /v1/acl/role {"Name":"web","Policies":[{"Name":"web"}]}`},
	{"token", `PUT /v1/acl/token {"Policies":[{"Name":"web"}],"Roles":[{"Name":"web"}]}`},
	{"", "PUT /v1/acl/auth-method " + jwtMethod},
	{"rule", `PUT /v1/acl/binding-rule {"AuthMethod":"ci","BindType":"role","BindName":"web"}`},
	{"", `PUT /v1/agent/service/register {"Name":"own","Port":80,"Check":{"TTL":"24h","Status":"passing"},
		"Connect":{"SidecarService":{"Check":{"TTL":"24h"},
		"Proxy":{"Upstreams":[{"DestinationName":"web","LocalBindPort":1}]}}}}`},
}

// estateUnit is written for each unit, with # for its number.
var estateUnit = []namedRequest{
	{"", `PUT /v1/catalog/register {"Node":"node#","Address":"10.9.0.1","NodeMeta":{"rack":"r#"},
		"Service":{"Service":"service#","Tags":["v#"],"Port":80},"Checks":[{"CheckID":"host","Status":"passing"},
		{"CheckID":"alive","ServiceID":"service#","Status":"passing"}]}`},
	{"", registration("node#", sidecarOf("service#", "service0"))},
	{"", coordinateOf("node#")},
	{"", `PUT /v1/config {"Kind":"service-defaults","Name":"service#"}`},
	{"", `PUT /v1/config {"Kind":"service-resolver","Name":"service#","ConnectTimeout":"1s"}`},
	{"", `PUT /v1/connect/intentions/exact?source=service0&destination=service# {"Action":"allow"}`},
	{"otherSession", `PUT /v1/session/create {"Node":"node#","NodeChecks":[]}`},
	{"", `PUT /v1/kv/units/#/key?acquire=$otherSession value`},
	{"otherQuery", `POST /v1/query {"Name":"query#","Service":{"Service":"service#"}}`},
	{"otherPolicy", `PUT /v1/acl/policy {"Name":"policy#"}`},
	{"otherRole", `PUT /v1/acl/role {"Name":"role#","Policies":[{"Name":"policy#"}]}`},
	{"otherToken", `PUT /v1/acl/token {"Policies":[{"Name":"policy#"}],"Roles":[{"Name":"role#"}]}`},
	{"", `PUT /v1/acl/auth-method {"Name":"method#","Type":"jwt","Config":` + jwtSettings + `}`},
	{"", `PUT /v1/acl/binding-rule {"AuthMethod":"method#","BindType":"role","BindName":"role#"}`},
}

// unrelatedWrite changes a unit, and leaves the size of the estate as it is. # is a new number each time.
type unrelatedWrite struct {
	name     string
	requests []string
}

func comesAndGoes(service string) []string {
	return []string{registration("node1", service), `PUT /v1/catalog/deregister {"Node":"node1","ServiceID":"new"}`}
}

const (
	defaultsWrite  = `PUT /v1/config {"Kind":"service-defaults","Name":"service1","Meta":{"n":"#"}}`
	intentionWrite = `PUT /v1/connect/intentions/exact?source=service0&destination=service1 {"Action":"allow","Description":"#"}`
	queryWrite     = `PUT /v1/query/$otherQuery {"Name":"other","Service":{"Service":"service1","Tags":["#"]}}`
	policyWrite    = `PUT /v1/acl/policy/$otherPolicy {"Name":"other","Description":"#"}`
	roleWrite      = `PUT /v1/acl/role/$otherRole {"Name":"other","Description":"#"}`
)

var unrelatedWrites = []unrelatedWrite{
	{"key", []string{`PUT /v1/kv/units/1/other #`}},
	{"node", []string{`PUT /v1/catalog/register {"Node":"node1","Address":"10.9.0.1","NodeMeta":{"n":"#"}}`}},
	{"instance", comesAndGoes(`{"ID":"new","Service":"service1","Port":80}`)},
	{"sidecar", comesAndGoes(`{"ID":"new",` + sidecarOf("service1", "service0")[1:])},
	{"check", []string{`PUT /v1/catalog/register {"Node":"node1","SkipNodeUpdate":true,
		"Check":{"CheckID":"alive","ServiceID":"service1","Status":"passing","Output":"#"}}`}},
	{"session", []string{`PUT /v1/session/create {"Node":"node1","NodeChecks":[]}`, `PUT /v1/session/destroy/$id`}},
	{"defaults", []string{defaultsWrite}},
	{"intention", []string{intentionWrite}},
	{"query", []string{queryWrite}},
	{"token", []string{`PUT /v1/acl/token/$otherToken {"Description":"#"}`}},
	{"policy", []string{policyWrite}},
	{"role", []string{roleWrite}},
}

// outdatingWrites come before each measurement, so that a case does not find the answers of another in the cache.
var outdatingWrites = []string{defaultsWrite, intentionWrite, queryWrite, policyWrite, roleWrite,
	`PUT /v1/catalog/register {"Node":"home","Address":"10.9.0.2","NodeMeta":{"rack":"home","n":"#"},
		"Service":{"Service":"web","Tags":["v1"],"Port":80,"Meta":{"n":"#"}},
		"Check":{"CheckID":"alive","ServiceID":"web","Status":"warning","Output":"#"}}`}

func newEstate(w *World, units int) *estate {
	e := &estate{largeState: newMeteredServer(w, "consul_agents = true")}
	e.add(subjects, 0)
	for i := range units {
		e.add(estateUnit, i)
	}
	time.Sleep(10 * time.Second) // The agent syncs, and the leader stores the coordinates.
	return e
}

func (e *estate) add(all []namedRequest, number int) {
	for _, r := range all {
		if e.manage(strings.ReplaceAll(r.request, "#", strconv.Itoa(number))); r.name != "" {
			e.values[r.name] = e.values["id"]
		}
	}
}

// write makes requests, and lets the readers see the effect of each.
func (e *estate) write(requests ...string) {
	for _, r := range requests {
		e.writes++
		e.manage(strings.ReplaceAll(r, "#", fmt.Sprintf("%06d", e.writes)))
		settle()
	}
}
