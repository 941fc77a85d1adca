package agenttest

import (
	"slices"
	"strings"

	"concord/agent/test/routecalls"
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
var costlyCalls = slices.Concat(costlyGETs(), costlyReads, costlyOddCalls, costlyAgentCalls, costlyWrites,
	costlyDeletions)

func costlyGETs() (all []costlyCall) {
	for _, c := range routecalls.Reads() {
		for _, request := range c.Requests(c.Read.Costly) {
			all = append(all, costlyCall{request: request, status: c.Read.CostlyStatus})
		}
	}
	return all
}

var costlyReads = calls(
	`PUT /v1/history/undo {"Index":$early,"DryRun":true}`,
	`PUT /v1/history/revert {"Key":"own/key","At":$before,"DryRun":true}`,
	`PUT /v1/history/revert {"Prefix":"","At":$before,"DryRun":true}`,
	`POST /v1/stream {"Reads":[{"Path":"/v1/history"},{"Path":"/v1/health/state/any"}]}`,
	"PUT /v1/txn "+repeated(`{"KV":{"Verb":"get-tree","Key":"own/"}}`),
	`POST /v1/acl/templated-policy/preview/builtin/service {"Name":"web"}`,
	`POST /v1/discovery-chain/web {"OverrideProtocol":"http"}`,
	`POST /v1/internal/acl/authorize [{"Resource":"acl","Access":"read"}]`,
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
	{request: "PUT /v1/connect/ca/configuration $response", before: "GET /v1/connect/ca/configuration"},
	{request: `PUT /v1/operator/keyring {"Key":"pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="}`},
	{request: "POST /v1/operator/keyring " + otherGossipKey},
	{request: "DELETE /v1/operator/keyring " + otherGossipKey},
}

var costlyAgentCalls = calls(
	`POST /v1/agent/connect/authorize {"Target":"own","ClientCertURI":"spiffe://a.consul/ns/default/dc/dc1/svc/web"}`,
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
	{request: `PUT /v1/snapshot/backups {"Interval":"1h"}`},
	{request: "PUT /v1/snapshot/dry-run $response", before: "GET /v1/snapshot"},
	{request: "PUT /v1/snapshot $response", before: "GET /v1/snapshot"},
	{request: "PUT /v1/snapshot/undo/$copy", before: "GET /v1/snapshot/copies"},
	{request: "DELETE /v1/snapshot/copy/$copy", before: "GET /v1/snapshot/copies"},
	{request: "DELETE /v1/kv/?recurse"},
	{request: "PUT /v1/agent/leave"},
}...)
