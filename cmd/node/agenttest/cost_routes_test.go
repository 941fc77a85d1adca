package agenttest

import (
	"slices"
	"strings"
)

// costlyCall is a form of a route that touches as much as it can.
type costlyCall struct {
	request string // "METHOD PATH BODY"; $NAME stands for a value of the state
	before  string // a request that the manager makes first, for $id, $secret and $response
	status  int    // for the management token; 0: 200
}

func calls(requests ...string) (all []costlyCall) {
	for _, r := range requests {
		all = append(all, costlyCall{request: r})
	}
	return all
}

// repeated is a transaction that has an operation as often as it may.
func repeated(op string) string { return "[" + strings.Repeat(op+",", 127) + op + "]" }

// costlyCalls are made in this order, so those that destroy the state come last.
var costlyCalls = slices.Concat(costlyReads, costlyInternalReads, costlyOddCalls, costlyAgentCalls, costlyWrites,
	costlyDeletions)

var costlyReads = calls(
	"GET /v1/kv/large/00000",
	"GET /v1/kv/?recurse",
	"GET /v1/kv/?recurse&since=0",
	"GET /v1/kv/?recurse&since=$before",
	"GET /v1/kv/?recurse&index=1",
	"GET /v1/kv/?keys",
	"GET /v1/kv/?keys&separator=/",
	"GET /v1/kv/small//00000",
	"GET /v1/kv/own/key?at=$before",
	"GET /v1/kv/?recurse&at=$before",
	"GET /v1/kv/?recurse&at=$now",
	"GET /v1/history?limit=1000",
	"GET /v1/history?name=own/key",
	"GET /v1/history?service=web",
	"GET /v1/history?accessor=$token",
	"GET /v1/history?accessor=$prefix",
	"GET /v1/history?from=1&limit=1000&diff&authors",
	"GET /v1/history?name=own/key&diff",
	"GET /v1/history/status",
	`PUT /v1/history/undo {"Index":$early,"DryRun":true}`,
	`PUT /v1/history/revert {"Key":"own/key","At":$before,"DryRun":true}`,
	`PUT /v1/history/revert {"Prefix":"","At":$before,"DryRun":true}`,
	"GET /v1/stream?read=/v1/kv/%3Frecurse",
	`POST /v1/stream {"Reads":[{"Path":"/v1/history"},{"Path":"/v1/health/state/any"}]}`,
	"PUT /v1/txn "+repeated(`{"KV":{"Verb":"get-tree","Key":"own/"}}`),

	"GET /v1/catalog/datacenters",
	"GET /v1/catalog/nodes?near=_agent&node-meta=rack:r",
	"GET /v1/catalog/nodes?since=0",
	"GET /v1/catalog/services",
	"GET /v1/catalog/services?node-meta=rack:r",
	"GET /v1/catalog/services?filter=NodeMeta.rack==r",
	"GET /v1/catalog/service/web?tag=v1",
	"GET /v1/catalog/connect/web?merge-central-config",
	"GET /v1/catalog/node/busy",
	"GET /v1/catalog/node-services/busy?merge-central-config",
	"GET /v1/catalog/gateway-services/exit",
	"GET /v1/health/node/busy",
	"GET /v1/health/checks/web",
	"GET /v1/health/state/passing",
	"GET /v1/health/service/web?passing&near=_agent",
	"GET /v1/health/service/web?peer=east",
	"GET /v1/health/connect/web",
	"GET /v1/health/ingress/web",
	"GET /v1/coordinate/datacenters",
	"GET /v1/coordinate/nodes",
	"GET /v1/session/info/$session",
	"GET /v1/session/node/busy",
	"GET /v1/session/list",
	"GET /v1/query",
	"GET /v1/query/$query",
	"GET /v1/query/query0/execute?near=_ip",
	"GET /v1/query/query0/explain",
	"GET /v1/event/list",
	"GET /v1/snapshot",

	"GET /v1/acl/replication",
	"GET /v1/acl/tokens",
	"GET /v1/acl/token/self",
	"GET /v1/acl/token/$token?expanded",
	"GET /v1/acl/policies",
	"GET /v1/acl/policy/name/policy0",
	"GET /v1/acl/policy/$policy",
	"GET /v1/acl/roles",
	"GET /v1/acl/role/name/role0",
	"GET /v1/acl/role/$role",
	"GET /v1/acl/auth-methods",
	"GET /v1/acl/auth-method/ci",
	"GET /v1/acl/binding-rules",
	"GET /v1/acl/binding-rule/$rule",
	"GET /v1/acl/templated-policies",
	"GET /v1/acl/templated-policy/name/builtin/dns",
	`POST /v1/acl/templated-policy/preview/builtin/service {"Name":"web"}`,

	"GET /v1/config/service-defaults",
	"GET /v1/connect/ca/roots",
	"GET /v1/connect/ca/configuration",
	"GET /v1/connect/intentions",
	"GET /v1/connect/intentions/match?by=source&name=web",
	"GET /v1/connect/intentions/check?source=web&destination=service0",
	"GET /v1/connect/intentions/exact?source=web&destination=service0",
	"GET /v1/connect/intentions/$intention",
	"GET /v1/discovery-chain/web",
	`POST /v1/discovery-chain/web {"OverrideProtocol":"http"}`,
	"GET /v1/exported-services",
	"GET /v1/imported-services",
	"GET /v1/peering/east",
	"GET /v1/peerings",

	"GET /v1/status/leader",
	"GET /v1/status/peers",
	"GET /v1/openapi.json",
	"GET /v1/operator/raft/configuration",
	"GET /v1/operator/autopilot/configuration",
	"GET /v1/operator/autopilot/health",
	"GET /v1/operator/autopilot/state",
	"GET /v1/operator/upgrade",
	"GET /v1/operator/keyring",
	"GET /v1/operator/clients",
	"GET /v1/operator/usage?global",
)

var costlyInternalReads = calls(
	`POST /v1/internal/acl/authorize [{"Resource":"acl","Access":"read"}]`,
	"GET /v1/internal/federation-states",
	"GET /v1/internal/federation-states/mesh-gateways",
	"GET /v1/internal/federation-state/dc1",
	"GET /v1/internal/config-replication",
	"GET /v1/internal/rpc/methods",
	"GET /v1/internal/ui/nodes?verdict",
	"GET /v1/internal/ui/node/busy?verdict",
	"GET /v1/internal/ui/services",
	"GET /v1/internal/ui/exported-services?peer=east",
	"GET /v1/internal/ui/catalog-overview",
	"GET /v1/internal/ui/health",
	"GET /v1/internal/ui/health/services",
	"GET /v1/internal/ui/health/service/web",
	"GET /v1/internal/ui/gateway-services-nodes/exit",
	"GET /v1/internal/ui/gateway-intentions/exit",
	"GET /v1/internal/ui/service-topology/web?kind=",
	"GET /v1/internal/ui/locks",
	"GET /v1/internal/ui/members",
	"GET /v1/internal/ui/log",
	"POST /v1/internal/ui/proofread?language=json {}",
)

const otherGossipKey = `{"Key":"3lg9DxVfKNzI8O+IQ5Ek+Q=="}`

// costlyOddCalls need a preparation, or fail in this cluster of one server once they are permitted.
var costlyOddCalls = []costlyCall{
	{request: "PUT /v1/txn " + repeated(`{"KV":{"Verb":"get-tree","Key":"small/"}}`), status: 409},
	{request: "PUT /v1/txn " + repeated(`{"KV":{"Verb":"get","Key":"large/00000"}}`), status: 409},
	{request: `PUT /v1/txn [{"KV":{"Verb":"set","Key":"own/a"}},` +
		strings.Repeat(`{"KV":{"Verb":"get-tree","Key":"small/"}},`, 126) +
		`{"KV":{"Verb":"get","Key":"own/a"}}]`, status: 409},
	{request: `PUT /v1/txn [{"Node":{"Verb":"get","Node":{"Node":"busy"}}}` +
		strings.Repeat(`,{"KV":{"Verb":"get-tree","Key":"small/"}}`, 127) + `]`, status: 409},
	{request: "GET /v1/coordinate/node/busy", status: 404},
	{request: "GET /v1/internal/ui/metrics-proxy/query", status: 404},
	{request: "DELETE /v1/operator/raft/peer?id=nobody", status: 500},
	{request: "POST /v1/operator/raft/transfer-leader", status: 500},
	{request: "PUT /v1/operator/raft/transfer-leader", status: 500},
	{request: "POST /v1/operator/upgrade/finish"},
	{request: "PUT /v1/operator/upgrade/finish"},
	{request: "PUT /v1/agent/force-leave/nobody", status: 500},
	{request: "PUT /v1/acl/bootstrap", status: 403},
	{request: `POST /v1/acl/login {"AuthMethod":"ci","BearerToken":"a.b.c"}`, status: 500},
	{request: `POST /v1/acl/oidc/auth-url {"AuthMethod":"ci","RedirectURI":"http://localhost/"}`, status: 500},
	{request: `POST /v1/acl/oidc/callback {"AuthMethod":"ci","State":"a","Code":"b"}`, status: 500},
	{request: "POST /v1/acl/logout", status: 403},
	{request: `POST /v1/peering/establish {"PeerName":"west","PeeringToken":"e30="}`, status: 500},
	{request: "GET /v1/agent/health/service/id/own", status: 503},
	{request: "GET /v1/agent/health/service/name/own", status: 503},
	{request: "PUT /v1/connect/ca/configuration $response", before: "GET /v1/connect/ca/configuration"},
	{request: `PUT /v1/operator/keyring {"Key":"pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="}`},
	{request: "POST /v1/operator/keyring " + otherGossipKey},
	{request: "DELETE /v1/operator/keyring " + otherGossipKey},
}

var costlyAgentCalls = calls(
	"GET /v1/agent/self",
	"GET /v1/agent/version",
	"GET /v1/agent/ready",
	"GET /v1/agent/host",
	"GET /v1/agent/monitor",
	"GET /v1/agent/metrics",
	"GET /v1/agent/metrics/stream",
	"GET /v1/agent/metrics/certificates",
	"GET /v1/agent/handshakes",
	"GET /v1/agent/members",
	"GET /v1/agent/services",
	"GET /v1/agent/service/own",
	"GET /v1/agent/checks",
	`POST /v1/agent/connect/authorize {"Target":"own","ClientCertURI":"spiffe://a.consul/ns/default/dc/dc1/svc/web"}`,
	"GET /v1/agent/connect/ca/roots",
	"GET /v1/agent/connect/ca/leaf/own",
	"GET /v1/agent/connect/state/own-sidecar-proxy",
	"PUT /v1/agent/join/10.0.0.1",
	"PUT /v1/agent/switch-cluster/10.0.0.1",
	"PUT /v1/agent/maintenance?enable=true",
	`PUT /v1/agent/service/register {"ID":"other","Name":"own"}`,
	"PUT /v1/agent/service/maintenance/other?enable=true",
	"PUT /v1/agent/service/deregister/other",
	`PUT /v1/agent/check/register {"Name":"other","TTL":"1h","ServiceID":"own"}`,
	"PUT /v1/agent/check/pass/beat",
	"PUT /v1/agent/check/warn/beat",
	"PUT /v1/agent/check/fail/beat",
	`PUT /v1/agent/check/update/beat {"Status":"passing"}`,
	"PUT /v1/agent/check/deregister/beat",
	`PUT /v1/agent/token/replication {"Token":"a secret"}`,
	"PUT /v1/agent/reload",
)

var costlyWrites = calls(
	"PUT /v1/kv/own/key new",
	`PUT /v1/history/undo {"Index":$early}`,
	`PUT /v1/history/revert {"Key":"own/key","At":$before}`,
	`PUT /v1/history/revert {"Prefix":"own/","At":$before}`,
	`PUT /v1/catalog/register {"Node":"own","Address":"10.9.0.3","Service":{"Service":"own"}}`,
	`PUT /v1/catalog/register {"Node":"busy","Address":"10.9.0.4"}`,
	`PUT /v1/coordinate/update {"Node":"own","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Height":1}}`,
	`PUT /v1/session/create {"Node":"own","NodeChecks":[]}`,
	"PUT /v1/session/renew/$session",
	`POST /v1/query {"Name":"own","Service":{"Service":"own"}}`,
	`PUT /v1/query/$query {"Name":"renamed","Service":{"Service":"web"}}`,
	"PUT /v1/event/fire/own",
	"PUT /v1/operator/autopilot/configuration {}",
	`PUT /v1/internal/service-virtual-ip {"Service":"web","ManualVIPs":["192.0.2.1"]}`,
	"PUT /v1/acl/token {}",
	"PUT /v1/acl/token/$token {}",
	"PUT /v1/acl/token/$token/clone {}",
	`PUT /v1/acl/policy {"Name":"new"}`,
	`PUT /v1/acl/policy/$policy {"Name":"renamed"}`,
	`PUT /v1/acl/role {"Name":"new"}`,
	`PUT /v1/acl/role/$role {"Name":"renamed"}`,
	"PUT /v1/acl/auth-method "+strings.Replace(jwtMethod, `"ci"`, `"new"`, 1),
	"PUT /v1/acl/auth-method/ci "+jwtMethod,
	`PUT /v1/acl/binding-rule {"AuthMethod":"ci","BindType":"role","BindName":"new"}`,
	`PUT /v1/acl/binding-rule/$rule {"AuthMethod":"ci","BindType":"role","BindName":"renamed"}`,
	`PUT /v1/config {"Kind":"service-defaults","Name":"own","Protocol":"http"}`,
	`PUT /v1/config {"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`,
	`POST /v1/connect/intentions {"SourceName":"web","DestinationName":"own","Action":"allow"}`,
	`PUT /v1/connect/intentions/$intention {"SourceName":"web","DestinationName":"service299","Action":"deny"}`,
	`PUT /v1/connect/intentions/exact?source=a&destination=own {"Action":"deny"}`,
	`POST /v1/peering/token {"PeerName":"north"}`,
)

var costlyDeletions = append(calls(
	"DELETE /v1/connect/intentions/exact?source=a&destination=own",
	"DELETE /v1/connect/intentions/$intention",
	"DELETE /v1/config/proxy-defaults/global",
	"DELETE /v1/peering/east",
	"DELETE /v1/query/$query",
	"DELETE /v1/acl/token/$token",
	"DELETE /v1/acl/policy/$policy",
	"DELETE /v1/acl/role/$role",
	"DELETE /v1/acl/binding-rule/$rule",
	"DELETE /v1/acl/auth-method/ci",
	"PUT /v1/session/destroy/$holder",
	`PUT /v1/catalog/deregister {"Node":"busy"}`,
	"DELETE /v1/history?prefix=small/",
	"PUT /v1/txn "+repeated(`{"KV":{"Verb":"delete-tree","Key":"small/"}}`),
), []costlyCall{
	{request: "PUT /v1/snapshot $response", before: "GET /v1/snapshot"},
	{request: "DELETE /v1/kv/?recurse"},
	{request: "PUT /v1/agent/leave"},
}...)
