package routecalls

import "slices"

// All are made in this order. The last one stops the agent.
var All = slices.Concat(keyCalls, historyCalls, catalogCalls, sessionAndQueryCalls, agentCalls, operatorCalls, aclCalls,
	internalCalls, meshCalls, datacenterCalls, peeringCalls, []Call{
		{Request: "GET /v1/snapshot"},
		{Request: "PUT /v1/snapshot $response", Before: "GET /v1/snapshot"},
		{Request: "PUT /v1/agent/leave"},
	})

// proxyWithCode is a service that brings a raw resource into its Envoy.
const proxyWithCode = `"Kind":"connect-proxy","Port":90,"Proxy":{"DestinationServiceName":"in-web","Config":{
	"envoy_local_cluster_json":"{\"@type\":\"type.googleapis.com/envoy.config.cluster.v3.Cluster\",\"name\":\"a\"}"}}`

var keyCalls = []Call{
	{Request: "GET /v1/kv/in-folder/key", Only: "key:read", Shows: "in-folder/key"},
	{Request: "GET /v1/kv/in-folder//key", Only: "key:read", Shows: "in-folder/key"},
	{Request: "GET /v1/kv/in-folder/?recurse", Only: "key:list", Shows: "in-folder/key"},
	{Request: "GET /v1/kv/in-folder/?recurse&since=0", Only: "key:list", Shows: "in-folder/key"},
	{Request: "GET /v1/kv/in?keys&separator=/", Only: "key:list", Shows: "in-folder/"},
	{Request: "PUT /v1/kv/in-a a"},
	{Request: "PUT /v1/kv/in-b?cas=0 a"},
	{Request: "PUT /v1/kv/in-c?ttl=1h a"},
	{Request: "PUT /v1/kv/in-d?acquire=$session a"},
	{Request: "PUT /v1/kv/in-d?release=$session a"},
	{Request: "PUT /v1/kv/in/%2e%2e/e a", Before: `PUT /v1/txn [{"KV":{"Verb":"set","Key":"in/../e"}}]`},
	{Request: "DELETE /v1/kv/in-a"},
	{Request: "DELETE /v1/kv/in-b?recurse"},

	{Request: "GET /v1/stream?read=/v1/kv/in-a", Endless: true},
	{Request: `POST /v1/stream {"Reads":[{"Path":"/v1/kv/in-a"}]}`, Endless: true},
	{Request: "GET /v1/openapi.json"},

	{Request: `PUT /v1/txn [{"KV":{"Verb":"get","Key":"in-folder/key"}}]`, Only: "key:read", Shows: `"in-folder/key"`},
	{Request: `PUT /v1/txn [{"Node":{"Verb":"get","Node":{"Node":"in-node"}}}]`, Only: "node:read", Shows: "127.0.0.9"},
	{Request: `PUT /v1/txn [{"Service":{"Verb":"get","Node":"in-node","Service":{"ID":"in-web"}}}]`,
		Only: "service:read", Shows: `"v1"`},
	{Request: `PUT /v1/txn [{"KV":{"Verb":"set","Key":"in-a"}}]`, Only: "key:write"},
	{Request: `PUT /v1/txn [{"Node":{"Verb":"set","Node":{"Node":"in-txn","Address":"127.0.0.8"}}}]`,
		Only: "node:write"},
	{Request: `PUT /v1/txn [{"Service":{"Verb":"set","Node":"in-txn","Service":{"ID":"in-a","Service":"in-a"}}}]`,
		Only: "service:write"},
	{Request: `PUT /v1/txn [{"Service":{"Verb":"set","Node":"in-txn","Service":{"ID":"in-code","Service":"in-code",` +
		proxyWithCode + `}}}]`, Only: "service:write mesh:write"},
}

const undoLast = `PUT /v1/history/undo {"Index":$lastChange}`

// historyCalls make their own changes, because those of the fixture may be older than the history.
var historyCalls = []Call{
	{Request: "GET /v1/history/status", Before: `PUT /v1/config {"Kind":"history"}`, Shows: "Horizon"},
	{Request: "GET /v1/history?name=in-past", Before: `PUT /v1/txn [{"KV":{"Verb":"set","Key":"in-past"}},
		{"KV":{"Verb":"set","Key":"out-past"}}]`, Only: "key:read", Shows: "in-past"},
	{Request: "GET /v1/history?kind=key", Only: "key:list", Shows: "in-past"},
	{Request: "GET /v1/history?node=in-then", Only: "node:read", Shows: "in-then",
		Before: `PUT /v1/catalog/register {"Node":"in-then","Address":"127.0.0.5","Service":{"Service":"in-old"}}`},
	{Request: "GET /v1/history?kind=service", Only: "node:read service:read", Shows: "in-old"},
	{Request: "GET /v1/history?kind=entry", Only: "intentions:read", Shows: "service-intentions/in-old",
		Before: `PUT /v1/connect/intentions/exact?source=in-a&destination=in-old {"Action":"allow"}`},
	{Request: "GET /v1/history?kind=entry", Only: "mesh:read", Shows: "file-system-certificate/in-old",
		Before: `PUT /v1/config {"Kind":"file-system-certificate","Name":"in-old","Certificate":"/a","PrivateKey":"/b"}`},
	{Request: "GET /v1/history?kind=policy", Only: "acl:read", Shows: "in-old",
		Before: `PUT /v1/acl/policy {"Name":"in-old"}`},
	{Request: "GET /v1/history?kind=history", Only: "operator:read", Shows: "enable"},
	{Request: "GET /v1/kv/in-past?at=$now", Only: "key:read", Shows: "in-past"},
	{Request: "GET /v1/kv/in-?recurse&at=$now", Only: "key:list", Shows: "in-past"},
	{Request: `PUT /v1/history/revert {"Prefix":"in-past","At":"$now","DryRun":true}`},
	{Request: `PUT /v1/history/revert {"Key":"in-past","At":"$now"}`},
	{Request: `PUT /v1/history/revert {"Key":"in-past","Undo":$lastChange}`, Before: "PUT /v1/kv/in-past b"},
	{Request: "DELETE /v1/history?prefix=in-past"},
	{Request: "GET /v1/history?kind=policy&diff&authors", Only: "acl:read operator:read", Shows: `"Author"`},
	{Request: undoLast, Only: "service:write", Before: `PUT /v1/config {"Kind":"service-defaults","Name":"in-old"}`},
	{Request: undoLast, Only: "intentions:write",
		Before: `PUT /v1/connect/intentions/exact?source=in-a&destination=in-old {"Action":"deny"}`},
	{Request: undoLast, Only: "mesh:write", Before: `PUT /v1/config {"Kind":"terminating-gateway","Name":"in-old"}`},
	{Request: undoLast, Only: "operator:write",
		Before: `PUT /v1/config {"Kind":"rate-limit","Name":"global","Config":{"ReadRate":99999}}`},
	{Request: undoLast, Only: "acl:write", Before: `PUT /v1/acl/role {"Name":"in-old"}`},
}

const newCoordinate = `PUT /v1/coordinate/update {"Node":"in-node",
	"Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Height":1}}`

var catalogCalls = []Call{
	{Request: `PUT /v1/catalog/register {"Node":"in-new","Address":"127.0.0.7"}`, Only: "node:write"},
	{Request: `PUT /v1/catalog/register {"Node":"in-new","Address":"127.0.0.7","Service":{"Service":"in-a"}}`,
		Only: "service:write"},
	{Request: `PUT /v1/catalog/register {"Node":"in-new","Address":"127.0.0.6","Service":{"Service":"in-code",` +
		proxyWithCode + `}}`},
	{Request: `PUT /v1/catalog/deregister {"Node":"in-new","ServiceID":"in-a"}`, Only: "service:write"},
	{Request: `PUT /v1/catalog/deregister {"Node":"in-new"}`, Only: "node:write"},
	{Request: "GET /v1/catalog/datacenters", Shows: "dc1"},
	{Request: "GET /v1/catalog/nodes", Shows: "in-node"},
	{Request: "GET /v1/catalog/nodes?near=out-node&node-meta=rack:r1", Shows: "in-node"},
	{Request: "GET /v1/catalog/nodes?since=0", Shows: "in-node"},
	{Request: "GET /v1/catalog/services", Only: "service:read", Shows: "in-web"},
	{Request: "GET /v1/catalog/services?node-meta=rack:r1", Shows: "in-web"},
	{Request: "GET /v1/catalog/services?filter=NodeMeta.rack==r1", Shows: "in-web"},
	{Request: "GET /v1/catalog/service/in-web", Shows: "in-web"},
	{Request: "GET /v1/catalog/service/in-web-proxy?merge-central-config&cached", Shows: "in-web-proxy"},
	{Request: "GET /v1/catalog/node/in-node", Shows: "in-mesh"},
	{Request: "GET /v1/catalog/node-services/in-node?filter=Kind==%22mesh-gateway%22", Shows: "in-mesh"},
	{Request: "GET /v1/catalog/connect/in-web", Shows: "in-web-proxy"},
	{Request: "GET /v1/catalog/gateway-services/in-ingress", Shows: "in-web"},

	{Request: "GET /v1/health/node/in-node", Shows: "in-alive"},
	{Request: "GET /v1/health/checks/in-web", Shows: "in-alive"},
	{Request: "GET /v1/health/state/any", Shows: "in-alive"},
	{Request: "GET /v1/health/service/in-web?passing&tag=v1", Shows: "in-alive"},
	{Request: "GET /v1/health/service/in-web?cached", Shows: "in-alive"},
	{Request: "GET /v1/health/connect/in-web", Shows: "in-web-proxy"},
	{Request: "GET /v1/health/ingress/in-web", Shows: "in-ingress"},

	{Request: "GET /v1/coordinate/datacenters"},
	{Request: "GET /v1/coordinate/nodes", Before: newCoordinate, Shows: "in-node", Awaits: true},
	{Request: "GET /v1/coordinate/node/in-node", Shows: "in-node"},
	{Request: newCoordinate},
}

const newQuery = `{"Name":"in-new","Service":{"Service":"in-web"}}`

var sessionAndQueryCalls = []Call{
	{Request: "PUT /v1/session/create"},
	{Request: "PUT /v1/kv/in-held?acquire=$id a", Before: "PUT /v1/session/create"},
	{Request: "PUT /v1/session/destroy/$id"},
	{Request: "PUT /v1/session/renew/$session"},
	{Request: "GET /v1/session/info/$session", Shows: "$session"},
	{Request: "GET /v1/session/node/in-node", Shows: "$session"},
	{Request: "GET /v1/session/list", Shows: "$session"},

	{Request: "GET /v1/query", Shows: "in-query"},
	{Request: "POST /v1/query " + newQuery},
	{Request: "GET /v1/query/$query", Shows: "in-query"},
	{Request: `PUT /v1/query/$query {"Name":"in-query","Service":{"Service":"in-web","OnlyPassing":true}}`},
	{Request: "DELETE /v1/query/$id", Before: `POST /v1/query {"Name":"in-old","Service":{"Service":"in-web"}}`},
	{Request: "GET /v1/query/in-query/execute", Shows: "in-node"},
	{Request: "GET /v1/query/in-query/execute?near=_ip", Shows: "in-node"},
	{Request: "GET /v1/query/in-query/explain", Shows: "in-web"},

	{Request: "PUT /v1/event/fire/in-new"},
	{Request: "GET /v1/event/list", Before: "PUT /v1/event/fire/in-event", Shows: "in-event", Awaits: true},
}

var agentCalls = []Call{
	{Request: "GET /v1/agent/self"},
	{Request: "GET /v1/agent/version"},
	{Request: "GET /v1/agent/ready"},
	{Request: "GET /v1/agent/host"},
	{Request: "PUT /v1/agent/maintenance?enable=true"},
	{Request: "GET /v1/health/node/$agent", Only: "node:read", Shows: "_node_maintenance", Awaits: true},
	{Request: "PUT /v1/agent/maintenance?enable=false"},
	{Request: "GET /v1/agent/monitor", Endless: true},
	{Request: "GET /v1/agent/metrics"},
	{Request: "GET /v1/agent/metrics/stream", Endless: true},
	{Request: "GET /v1/agent/metrics/certificates"},
	{Request: "GET /v1/agent/handshakes"},
	{Request: "GET /v1/agent/members", Shows: "dc1-server"},
	{Request: "PUT /v1/agent/join/$gossip"},
	{Request: "PUT /v1/agent/switch-cluster/$gossip"},
	{Request: "PUT /v1/agent/force-leave/$agent"},
	{Request: "PUT /v1/agent/force-leave/out-node", Status: 500, Shows: "No node found"},
	{Request: "GET /v1/agent/services", Shows: "in-local"},
	{Request: "GET /v1/agent/service/in-local", Shows: "in-local"},
	{Request: `PUT /v1/agent/service/register {"Name":"in-new","Check":{"TTL":"1h"},
		"Connect":{"SidecarService":{"Check":{"TTL":"1h"}}}}`, Only: "service:write"},
	{Request: `PUT /v1/agent/service/register {"Name":"in-code",` + proxyWithCode + `}`},
	{Request: "PUT /v1/agent/service/maintenance/in-new?enable=true"},
	{Request: "GET /v1/health/checks/in-new", Shows: "_service_maintenance", Awaits: true},
	{Request: "PUT /v1/agent/service/deregister/in-new"},
	{Request: "GET /v1/agent/health/service/id/in-local?format=text", Status: 503, Shows: "critical"},
	{Request: "GET /v1/agent/health/service/name/in-local", Status: 503, Shows: "in-beat"},
	{Request: "GET /v1/agent/checks", Only: "node:read", Shows: "in-disk"},
	{Request: "GET /v1/agent/checks", Only: "service:read", Shows: "in-beat"},
	{Request: `PUT /v1/agent/check/register {"Name":"in-a","TTL":"1h"}`, Only: "node:write"},
	{Request: `PUT /v1/agent/check/register {"Name":"in-b","TTL":"1h","ServiceID":"in-local"}`, Only: "service:write"},
	{Request: "PUT /v1/agent/check/pass/in-a", Only: "node:write"},
	{Request: "PUT /v1/agent/check/pass/in-b", Only: "service:write"},
	{Request: "PUT /v1/agent/check/warn/in-a", Only: "node:write"},
	{Request: "PUT /v1/agent/check/warn/in-b", Only: "service:write"},
	{Request: "PUT /v1/agent/check/fail/in-a", Only: "node:write"},
	{Request: "PUT /v1/agent/check/fail/in-b", Only: "service:write"},
	{Request: `PUT /v1/agent/check/update/in-a {"Status":"passing"}`, Only: "node:write"},
	{Request: `PUT /v1/agent/check/update/in-b {"Status":"warning"}`, Only: "service:write"},
	{Request: "PUT /v1/agent/check/deregister/in-a", Only: "node:write"},
	{Request: "PUT /v1/agent/check/deregister/in-b", Only: "service:write"},
	{Request: `POST /v1/agent/connect/authorize {"Target":"in-web",
		"ClientCertURI":"spiffe://$domain/ns/default/dc/dc1/svc/in-db"}`, Shows: `"Authorized":true`},
	{Request: "GET /v1/agent/connect/ca/roots", Shows: "CERTIFICATE"},
	{Request: "GET /v1/agent/connect/ca/leaf/in-local", Shows: "CERTIFICATE"},
	{Request: "GET /v1/agent/connect/state/in-local-sidecar-proxy", Shows: "in-local"},
	{Request: `PUT /v1/agent/token/replication {"Token":"a secret"}`},
	{Request: "PUT /v1/agent/reload"},
	{Request: "GET /v1/status/leader"},
	{Request: "GET /v1/status/peers"},
}

// GossipKey is the one that the agents must have.
const GossipKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="

const (
	firstGossipKey  = `{"Key":"` + GossipKey + `"}`
	secondGossipKey = `{"Key":"3lg9DxVfKNzI8O+IQ5Ek+Q=="}`
)

var operatorCalls = []Call{
	{Request: "GET /v1/operator/raft/configuration"},
	{Request: "GET /v1/operator/raft/configuration?stale"},
	{Request: "DELETE /v1/operator/raft/peer?id=nobody", Status: 500, Shows: "not found"},
	{Request: "POST /v1/operator/raft/transfer-leader", Status: 500, Shows: "cannot find peer"},
	{Request: "PUT /v1/operator/raft/transfer-leader", Status: 500, Shows: "cannot find peer"},
	{Request: "GET /v1/operator/autopilot/configuration"},
	{Request: "PUT /v1/operator/autopilot/configuration $response", Before: "GET /v1/operator/autopilot/configuration"},
	{Request: "GET /v1/operator/autopilot/health", Shows: `{"Healthy":true`, Awaits: true},
	{Request: "GET /v1/operator/autopilot/state", Only: "operator:read", Shows: "dc1-server"},
	{Request: "GET /v1/operator/autopilot/state", Shows: "consul-version", Awaits: true},
	{Request: "GET /v1/operator/upgrade", Only: "operator:read", Shows: `"Phase":"finished"`},
	{Request: "GET /v1/operator/upgrade?stale", Only: "operator:read", Shows: `"Phase":"finished"`},
	{Request: "GET /v1/operator/upgrade?servers-only", Only: "operator:read", Shows: `"Clients":[]`},
	{Request: "GET /v1/operator/upgrade", Shows: `"Clients":[{`},
	{Request: "POST /v1/operator/upgrade/finish", Only: "operator:write", Shows: `"Phase":"finished"`},
	{Request: "POST /v1/operator/upgrade/finish", Shows: `"Clients":[{`},
	{Request: "PUT /v1/operator/upgrade/finish", Only: "operator:write", Shows: `"Phase":"finished"`},
	{Request: "PUT /v1/operator/upgrade/finish", Shows: `"Clients":[{`},
	{Request: "GET /v1/operator/keyring"},
	{Request: "POST /v1/operator/keyring " + secondGossipKey},
	{Request: "PUT /v1/operator/keyring " + firstGossipKey},
	{Request: "DELETE /v1/operator/keyring " + secondGossipKey},
	{Request: "GET /v1/operator/clients"},
	{Request: "GET /v1/operator/usage"},
}

const (
	logIn     = `POST /v1/acl/login {"AuthMethod":"ci","BearerToken":"$jwt"}`
	newToken  = "PUT /v1/acl/token {}"
	newRule   = `{"AuthMethod":"ci","BindType":"node","BindName":"in-node"}`
	newMethod = `{"Name":"new","Type":"jwt","Config":{"JWTValidationPubKeys":[$publicKey]}}`
)

var aclCalls = []Call{
	{Request: "PUT /v1/acl/bootstrap", Status: 403, Shows: "bootstrap no longer allowed"},
	{Request: logIn, Shows: "SecretID"},
	{Request: `POST /v1/acl/oidc/auth-url {"AuthMethod":"ci","RedirectURI":"http://localhost/"}`, Status: 500,
		Shows: "not of type oidc"},
	{Request: `POST /v1/acl/oidc/callback {"AuthMethod":"ci","State":"a","Code":"b"}`, Status: 500, Shows: "missing jwt"},
	{Request: "POST /v1/acl/logout?token=$secret", Before: logIn},
	{Request: "GET /v1/acl/replication"},
	{Request: "GET /v1/acl/tokens"},
	{Request: newToken},
	{Request: "GET /v1/acl/token/self"},
	{Request: "GET /v1/acl/token/$id?expanded", Shows: "key_prefix",
		Before: `PUT /v1/acl/token {"Policies":[{"Name":"global-management"}]}`},
	{Request: `PUT /v1/acl/token/$id {"Description":"a"}`, Before: newToken},
	{Request: "PUT /v1/acl/token/$id/clone {}", Before: newToken},
	{Request: "DELETE /v1/acl/token/$id", Before: newToken},
	{Request: "GET /v1/acl/policies"},
	{Request: `PUT /v1/acl/policy {"Name":"new"}`},
	{Request: "GET /v1/acl/policy/name/new"},
	{Request: "GET /v1/acl/policy/$id", Before: "GET /v1/acl/policy/name/new"},
	{Request: `PUT /v1/acl/policy/$id {"Name":"new","Description":"a"}`, Before: "GET /v1/acl/policy/name/new"},
	{Request: "DELETE /v1/acl/policy/$id", Before: "GET /v1/acl/policy/name/new"},
	{Request: "GET /v1/acl/roles"},
	{Request: `PUT /v1/acl/role {"Name":"new"}`},
	{Request: "GET /v1/acl/role/name/new"},
	{Request: "GET /v1/acl/role/$id", Before: "GET /v1/acl/role/name/new"},
	{Request: `PUT /v1/acl/role/$id {"Name":"new","Description":"a"}`, Before: "GET /v1/acl/role/name/new"},
	{Request: "DELETE /v1/acl/role/$id", Before: "GET /v1/acl/role/name/new"},
	{Request: "GET /v1/acl/auth-methods"},
	{Request: "PUT /v1/acl/auth-method " + newMethod},
	{Request: "GET /v1/acl/auth-method/new"},
	{Request: `PUT /v1/acl/auth-method/new {"Description":"a",` + newMethod[1:]},
	{Request: "DELETE /v1/acl/auth-method/new"},
	{Request: "GET /v1/acl/binding-rules"},
	{Request: "PUT /v1/acl/binding-rule " + newRule},
	{Request: "GET /v1/acl/binding-rule/$id", Before: "PUT /v1/acl/binding-rule " + newRule},
	{Request: `PUT /v1/acl/binding-rule/$id {"Description":"a",` + newRule[1:],
		Before: "PUT /v1/acl/binding-rule " + newRule},
	{Request: "DELETE /v1/acl/binding-rule/$id", Before: "PUT /v1/acl/binding-rule " + newRule},
	{Request: "GET /v1/acl/templated-policies"},
	{Request: "GET /v1/acl/templated-policy/name/builtin/dns"},
	{Request: `POST /v1/acl/templated-policy/preview/builtin/service {"Name":"web"}`},
}

var internalCalls = []Call{
	{Request: `POST /v1/internal/acl/authorize [{"Resource":"acl","Access":"read"}]`, Shows: `"Allow":false`},
	{Request: "GET /v1/internal/federation-states"},
	{Request: "GET /v1/internal/federation-states/mesh-gateways", Shows: "in-mesh"},
	{Request: "GET /v1/internal/federation-state/dc1"},
	{Request: "GET /v1/internal/config-replication"},
	{Request: "GET /v1/internal/rpc/methods"},
	{Request: `PUT /v1/internal/service-virtual-ip {"Service":"in-web","ManualVIPs":["192.0.2.1"]}`},
	{Request: "GET /v1/internal/ui/nodes", Shows: "in-mesh"},
	{Request: "GET /v1/internal/ui/node/in-node", Shows: "in-mesh"},
	{Request: "GET /v1/internal/ui/services", Only: "node:read service:read", Shows: "in-web"},
	{Request: "GET /v1/internal/ui/services?index=1", Only: "node:read service:read", Shows: "in-web"},
	{Request: "GET /v1/internal/ui/catalog-overview", Shows: "in-web"},
	{Request: "GET /v1/internal/ui/health?stale&pinned", Shows: `"Instances":{"`},
	{Request: "GET /v1/internal/ui/health", Shows: `"Instances":{"`},
	{Request: "GET /v1/internal/ui/health/services", Only: "node:read service:read", Shows: "in-node"},
	{Request: "GET /v1/internal/ui/health/services?index=1", Only: "node:read service:read", Shows: "in-node"},
	{Request: "GET /v1/internal/ui/health/service/in-web", Shows: "in-node"},
	{Request: "GET /v1/internal/ui/gateway-services-nodes/in-ingress", Shows: "in-node"},
	{Request: "GET /v1/internal/ui/gateway-services-nodes/in-ingress?index=1", Shows: "in-node"},
	{Request: "GET /v1/internal/ui/gateway-intentions/in-ingress", Shows: "in-db"},
	{Request: "GET /v1/internal/ui/service-topology/in-web?kind=", Shows: `"HasExact":true`},
	{Request: "GET /v1/internal/ui/service-topology/in-web?kind=&index=1", Shows: `"HasExact":true`},
	{Request: "GET /v1/internal/ui/locks", Shows: "in-folder/key"},
	{Request: "GET /v1/internal/ui/members", Shows: "dc1-server"},
	{Request: "GET /v1/internal/ui/log"},
	{Request: "POST /v1/internal/ui/proofread?language=json {}"},
	{Request: "GET /v1/internal/ui/metrics-proxy/query", Shows: "some metrics", AllNames: true},
}

const (
	exactIntention = "/v1/connect/intentions/exact?source=in-a&destination=in-b"
	oldIntention   = `{"SourceName":"in-c","DestinationName":"in-d","Action":"deny"}`
	otherGateway   = `{"Kind":"terminating-gateway","Name":"in-exit"}`
)

var meshCalls = []Call{
	{Request: `PUT /v1/config {"Kind":"service-defaults","Name":"in-a"}`, Only: "service:write"},
	{Request: `PUT /v1/config?cas=1 {"Kind":"service-defaults","Name":"in-a"}`, Only: "service:write", Shows: "true"},
	{Request: `PUT /v1/config {"Kind":"service-intentions","Name":"in-a","Sources":[{"Name":"b","Action":"deny"}]}`,
		Only: "intentions:write"},
	{Request: `PUT /v1/config {"Kind":"exported-services","Name":"default",
		"Services":[{"Name":"in-web","Consumers":[{"Peer":"partner"}]},{"Name":"out-web","Consumers":[{"Peer":"partner"}]}]}`,
		Only: "mesh:write"},
	{Request: "PUT /v1/config " + otherGateway, Only: "mesh:write"},
	{Request: "PUT /v1/config?cas=1 " + otherGateway, Only: "mesh:write"},
	{Request: `PUT /v1/config {"Kind":"rate-limit","Name":"global","Config":{"ReadRate":100000}}`,
		Only: "operator:write"},
	{Request: "GET /v1/config/service-defaults", Only: "service:read", Shows: "in-a"},
	{Request: "GET /v1/config/service-intentions/in-a", Only: "intentions:read", Shows: "in-a"},
	{Request: "GET /v1/config/exported-services/default", Only: "mesh:read", Shows: "in-web"},
	{Request: "GET /v1/config/rate-limit/global", Only: "operator:read", Shows: "100000"},
	{Request: "DELETE /v1/config/service-defaults/in-a", Only: "service:write"},
	{Request: "DELETE /v1/config/service-intentions/in-a", Only: "intentions:write"},
	{Request: "DELETE /v1/config/terminating-gateway/in-exit?cas=1", Only: "mesh:write", Shows: "false"},
	{Request: "DELETE /v1/config/terminating-gateway/in-exit", Only: "mesh:write"},
	{Request: "DELETE /v1/config/rate-limit/global", Only: "operator:write"},

	{Request: "GET /v1/connect/ca/roots", Shows: "CERTIFICATE"},
	{Request: "GET /v1/connect/ca/configuration"},
	{Request: "PUT /v1/connect/ca/configuration $response", Before: "GET /v1/connect/ca/configuration"},
	{Request: "GET /v1/connect/intentions", Shows: "$intention"},
	{Request: "POST /v1/connect/intentions " + oldIntention},
	{Request: "GET /v1/connect/intentions/match?by=destination&name=in-web", Shows: "$intention"},
	{Request: "GET /v1/connect/intentions/check?source=in-db&destination=in-web", Shows: "true"},
	{Request: "PUT " + exactIntention + ` {"Action":"deny"}`},
	{Request: "GET " + exactIntention, Shows: "deny"},
	{Request: "DELETE " + exactIntention},
	{Request: "DELETE " + exactIntention}, // which finds nothing to delete
	{Request: "GET /v1/connect/intentions/$intention", Shows: "in-db"},
	{Request: `PUT /v1/connect/intentions/$intention {"SourceName":"in-db","DestinationName":"in-web","Action":"deny"}`},
	{Request: "DELETE /v1/connect/intentions/$intention"},
	{Request: "GET /v1/discovery-chain/in-web", Shows: "in-web"},
	{Request: `POST /v1/discovery-chain/in-web {"OverrideProtocol":"http"}`, Shows: "in-web"},
}

// datacenterCalls go on to another datacenter, where the same permissions count.
var datacenterCalls = []Call{
	{Request: "PUT /v1/kv/in-far?dc=dc2 a"},
	{Request: "GET /v1/kv/in-?keys&separator=/&dc=dc2", Only: "key:list", Shows: "in-far"},
	{Request: "PUT /v1/event/fire/in-far?dc=dc2"},
	{Request: "GET /v1/operator/usage?global", Shows: "dc2"},
	{Request: "GET /v1/internal/federation-state/dc2", Shows: "dc2"},
	{Request: "GET /v1/snapshot?dc=dc2"},
	{Request: "GET /v1/query/in-far/execute", Shows: "in-node", At: "secondary",
		Before: `POST /v1/query {"Name":"in-far","Service":{"Service":"in-web","Failover":{"Datacenters":["dc1"]}}}`},
	{Request: `PUT /v1/acl/policy {"Name":"far"}`, At: "secondary"},
	{Request: "PUT /v1/config " + otherGateway, Only: "mesh:write", At: "secondary"},
	{Request: "PUT /v1/config?cas=1 " + otherGateway, Only: "mesh:write", At: "secondary"},
	{Request: "PUT " + exactIntention + ` {"Action":"deny"}`, At: "secondary"},
	{Request: "DELETE " + exactIntention, At: "secondary"},
	{Request: "GET /v1/agent/connect/ca/leaf/in-far", Shows: "CERTIFICATE", At: "secondary", Awaits: true},
	{Request: "PUT /v1/snapshot?dc=dc2 $response", Before: "GET /v1/snapshot?dc=dc2"},
}

var peeringCalls = []Call{
	{Request: `POST /v1/peering/token {"PeerName":"north"}`},
	{Request: "GET /v1/peering/partner", Shows: "ACTIVE", Awaits: true},
	{Request: "GET /v1/peerings", Shows: "partner"},
	{Request: "GET /v1/imported-services", Shows: "far", Awaits: true},
	{Request: "GET /v1/exported-services", Shows: "in-web"},
	{Request: "GET /v1/health/service/far?peer=partner", Shows: "far", AllNames: true, Awaits: true},
	{Request: "GET /v1/internal/ui/services?peer=partner", Only: "node:read service:read", Shows: "far", AllNames: true},
	{Request: "GET /v1/internal/ui/services", Shows: "far", AllNames: true},
	{Request: "GET /v1/internal/ui/health/services", Shows: "far", AllNames: true},
	{Request: "GET /v1/internal/ui/health/service/far?peer=partner", Shows: `"Total":1`, AllNames: true},
	{Request: "GET /v1/internal/ui/node/n?peer=partner", Shows: "far", AllNames: true},
	{Request: "GET /v1/internal/ui/exported-services?peer=partner", Shows: "in-web"},
	{Request: "DELETE /v1/peering/partner"},
	{Request: `POST /v1/peering/establish {"PeerName":"again","PeeringToken":"$invitation"}`},
}
