package agenttest

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	apiendpoint "concord/api/endpoint"
	"concord/daemon/consulagents/pb"
	"concord/daemon/consulagents/rpc"
	"concord/daemon/consulagents/subscribe"
)

// growthCases are all readers. A route or a method with several forms has a case for each form that reads other records.
func growthCases() (all []growthCase) {
	for line := range strings.Lines(strings.TrimSpace(growthRequests)) {
		all = append(all, overHTTP(strings.TrimSpace(line)))
	}
	for line := range strings.Lines(strings.TrimSpace(growthCalls)) {
		all = append(all, overRPC(strings.TrimSpace(line)))
	}
	named := func(name string) pb.Fields { return pb.Fields{}.WithText(1, name) }
	return append(append(all, proxyCases()...),
		overGRPC("Subscribe", subscription(serviceHealthTopic, "web")),
		overGRPC("Subscribe to the mesh", subscription(meshHealthTopic, "web")),
		overGRPC("TrustBundleListByService", named("web")),
		overGRPC("TrustBundleRead", named("east")),
		overGRPC("PeeringList", nil),
		overGRPC("PeeringRead", named("east")),
		overGRPC("GetResolvedExportedServices", nil))
}

const growthRequests = `
	GET /v1/kv/home/key
	GET /v1/kv/home/?recurse
	GET /v1/kv/?keys&separator=/
	GET /v1/kv/units/?keys
	GET /v1/history?name=home/key
	GET /v1/history/status
	GET /v1/stream?read=/v1/health/service/web
	POST /v1/stream {"Reads":[{"Path":"/v1/kv/home/key"}]}
	PUT /v1/txn [{"KV":{"Verb":"get-tree","Key":"home/"}},{"Node":{"Verb":"get","Node":{"Node":"home"}}}]
	GET /v1/openapi.json
	GET /v1/snapshot
	GET /v1/event/list
	GET /v1/catalog/datacenters
	GET /v1/catalog/nodes
	GET /v1/catalog/nodes?node-meta=rack:home
	GET /v1/catalog/nodes?filter=Meta.rack==home
	GET /v1/catalog/services
	GET /v1/catalog/services?node-meta=rack:home
	GET /v1/catalog/services?filter=ServiceName==web
	GET /v1/catalog/service/web
	GET /v1/catalog/connect/web
	GET /v1/catalog/node/home
	GET /v1/catalog/node-services/home
	GET /v1/catalog/gateway-services/entry
	GET /v1/catalog/gateway-services/exit
	GET /v1/health/node/home
	GET /v1/health/checks/web
	GET /v1/health/state/any
	GET /v1/health/state/warning
	GET /v1/health/state/any?node-meta=rack:home
	GET /v1/health/state/any?filter=Status==warning
	GET /v1/health/service/web
	GET /v1/health/service/web?near=home
	GET /v1/health/service/web?peer=east
	GET /v1/health/connect/web
	GET /v1/health/connect/web?merge-central-config
	GET /v1/health/ingress/web
	GET /v1/coordinate/datacenters
	GET /v1/coordinate/nodes
	GET /v1/coordinate/node/home
	GET /v1/session/info/$session
	GET /v1/session/node/home
	GET /v1/session/list
	GET /v1/query
	GET /v1/query/$query
	GET /v1/query/web/execute
	GET /v1/query/web/explain
	GET /v1/agent/self
	GET /v1/agent/version
	GET /v1/agent/ready
	GET /v1/agent/host
	GET /v1/agent/handshakes
	GET /v1/agent/metrics
	GET /v1/agent/metrics/certificates
	GET /v1/agent/members
	GET /v1/agent/services
	GET /v1/agent/service/own
	GET /v1/agent/health/service/id/own
	GET /v1/agent/health/service/name/own
	GET /v1/agent/checks
	GET /v1/agent/connect/ca/roots
	GET /v1/agent/connect/ca/leaf/own
	POST /v1/agent/connect/authorize {"Target":"web","ClientCertURI":"spiffe://a.consul/ns/default/dc/dc1/svc/front"}
	GET /v1/status/leader
	GET /v1/status/peers
	GET /v1/operator/raft/configuration
	GET /v1/operator/autopilot/configuration
	GET /v1/operator/autopilot/health
	GET /v1/operator/autopilot/state
	GET /v1/operator/upgrade
	GET /v1/operator/keyring
	GET /v1/operator/clients
	GET /v1/operator/usage
	GET /v1/acl/replication
	GET /v1/acl/tokens
	GET /v1/acl/tokens?policy=$policy
	GET /v1/acl/token/self
	GET /v1/acl/token/$token?expanded
	GET /v1/acl/policies
	GET /v1/acl/policy/name/web
	GET /v1/acl/policy/$policy
	GET /v1/acl/roles
	GET /v1/acl/roles?policy=$policy
	GET /v1/acl/role/name/web
	GET /v1/acl/role/$role
	GET /v1/acl/auth-methods
	GET /v1/acl/auth-method/ci
	GET /v1/acl/binding-rules
	GET /v1/acl/binding-rules?authmethod=ci
	GET /v1/acl/binding-rule/$rule
	GET /v1/acl/templated-policies
	GET /v1/acl/templated-policy/name/builtin/dns
	POST /v1/internal/acl/authorize [{"Resource":"acl","Access":"read"}]
	GET /v1/internal/federation-states
	GET /v1/internal/federation-states/mesh-gateways
	GET /v1/internal/federation-state/dc1
	GET /v1/internal/config-replication
	GET /v1/internal/rpc/methods
	GET /v1/internal/ui/nodes
	GET /v1/internal/ui/node/home?verdict
	GET /v1/internal/ui/services
	GET /v1/internal/ui/exported-services?peer=east
	GET /v1/internal/ui/catalog-overview
	GET /v1/internal/ui/health
	GET /v1/internal/ui/health/services
	GET /v1/internal/ui/health/service/web
	GET /v1/internal/ui/gateway-services-nodes/entry?verdict
	GET /v1/internal/ui/gateway-intentions/entry
	GET /v1/internal/ui/service-topology/web?kind=&verdict
	GET /v1/internal/ui/service-topology/entry?kind=ingress-gateway
	GET /v1/internal/ui/locks
	GET /v1/internal/ui/locks?session=$session
	GET /v1/internal/ui/members
	GET /v1/internal/ui/log
	GET /v1/config/service-defaults
	GET /v1/config/service-defaults/web
	GET /v1/connect/ca/roots
	GET /v1/connect/ca/configuration
	GET /v1/connect/intentions
	GET /v1/connect/intentions/match?by=destination&name=web
	GET /v1/connect/intentions/match?by=source&name=front
	GET /v1/connect/intentions/check?source=front&destination=web
	GET /v1/connect/intentions/exact?source=front&destination=web
	GET /v1/connect/intentions/$intention
	GET /v1/discovery-chain/web
	POST /v1/discovery-chain/web {"OverrideProtocol":"http"}
	GET /v1/exported-services
	GET /v1/imported-services
	GET /v1/peering/east
	GET /v1/peerings`

// routesWithoutState have no case: they pass on a log, metrics or another server's response, as time goes by.
var routesWithoutState = []string{"/v1/agent/monitor", "/v1/agent/metrics/stream", "/v1/internal/ui/metrics-proxy/{path}"}

// usualRPCArgs name the subjects. A method ignores the arguments of the others.
var usualRPCArgs = rpcArgs{"Datacenter": "dc1", "Token": RootToken, "Node": "home", "ServiceName": "web", "Name": "web",
	"Key": "home/key", "Kind": "service-defaults", "QueryIDOrName": "web"}

const growthCalls = `
	Status.Ping
	Status.Leader
	Status.Peers
	KVS.Get
	KVS.List
	KVS.ListKeys {"Prefix":"home/"}
	Txn.Read {"Ops":[{"KV":{"Verb":"get","DirEnt":{"Key":"home/key"}}}]}
	Catalog.ListDatacenters
	Catalog.ListNodes
	Catalog.ListServices
	Catalog.ServiceList
	Catalog.ServiceNodes
	Catalog.NodeServices
	Catalog.NodeServiceList {"MergeCentralConfig":true}
	Catalog.GatewayServices {"ServiceName":"entry"}
	Catalog.VirtualIPForService
	Health.NodeChecks
	Health.ServiceChecks
	Health.ChecksInState {"State":"warning"}
	Health.ServiceNodes
	Health.ServiceNodes {"Connect":true}
	Coordinate.ListDatacenters
	Coordinate.ListNodes
	Coordinate.Node
	Session.Get {"SessionID":"$session"}
	Session.List
	Session.NodeSessions
	PreparedQuery.Get {"QueryID":"$query"}
	PreparedQuery.List
	PreparedQuery.Execute
	PreparedQuery.Explain
	Operator.RaftGetConfiguration
	Operator.AutopilotGetConfiguration
	Operator.AutopilotState
	Operator.ServerHealth
	Operator.Usage
	Internal.KeyringOperation {"Operation":"list"}
	ACL.Authorize {"Requests":[{"Resource":"acl","Access":"read"}]}
	ACL.ReplicationStatus
	ACL.TokenList {"IncludeLocal":true,"IncludeGlobal":true,"ServiceName":""}
	ACL.TokenRead {"TokenID":"$token","TokenIDType":"accessor"}
	ACL.TokenRead {"TokenID":"` + RootToken + `","TokenIDType":"secret"}
	ACL.PolicyList
	ACL.PolicyRead {"PolicyID":"$policy"}
	ACL.PolicyResolve {"PolicyIDs":["00000000-0000-0000-0000-000000000001"]}
	ACL.RoleList
	ACL.RoleRead {"RoleID":"$role"}
	ACL.RoleResolve
	ACL.AuthMethodList
	ACL.AuthMethodRead {"AuthMethodName":"ci"}
	ACL.BindingRuleList
	ACL.BindingRuleRead {"BindingRuleID":"$rule"}
	ConfigEntry.Get
	ConfigEntry.List
	ConfigEntry.ResolveServiceConfig {"Upstreams":["db"]}
	ConnectCA.Roots
	ConnectCA.ConfigurationGet
	DiscoveryChain.Get
	Intention.List
	Intention.Get {"Exact":{"SourceName":"front","DestinationName":"web"}}
	Intention.Match {"Match":{"Type":"destination","Entries":[{"Name":"web"}]}}
	Intention.Check {"Check":{"SourceName":"front","DestinationName":"web","SourceType":"consul"}}
	FederationState.Get
	FederationState.List
	FederationState.ListMeshGateways
	Internal.NodeDump
	Internal.NodeInfo
	Internal.CatalogOverview
	Internal.ServiceDump
	Internal.ServiceDump {"UseServiceKind":true,"ServiceKind":"mesh-gateway"}
	Internal.ServiceTopology
	Internal.ServiceGateways {"ServiceName":"legacy","ServiceKind":"terminating-gateway"}
	Internal.GatewayServiceDump {"ServiceName":"entry"}
	Internal.GatewayIntentions {"Match":{"Type":"destination","Entries":[{"Name":"entry"}]}}
	Internal.IntentionUpstreams {"ServiceName":"front"}
	Internal.IntentionUpstreamsDestination {"ServiceName":"front"}
	Internal.PeeredUpstreams
	Internal.ExportedPeeredServices
	Internal.ExportedServicesForPeer {"PeerName":"east"}`

// writingMethods of Consul's agents need no case.
var writingMethods = strings.Fields(`KVS.Apply Txn.Apply Catalog.Register Catalog.Deregister Coordinate.Update
	Session.Apply Session.Renew PreparedQuery.Apply Internal.EventFire Internal.AssignManualServiceVIPs
	Operator.AutopilotSetConfiguration Operator.RaftRemovePeerByAddress Operator.RaftRemovePeerByID
	ACL.BootstrapTokens ACL.Login ACL.Logout ACL.TokenSet ACL.TokenClone ACL.TokenDelete ACL.PolicySet ACL.PolicyDelete
	ACL.RoleSet ACL.RoleDelete ACL.AuthMethodSet ACL.AuthMethodDelete ACL.BindingRuleSet ACL.BindingRuleDelete
	ConfigEntry.Apply ConfigEntry.Delete Intention.Apply ConnectCA.Sign ConnectCA.ConfigurationSet
	GenerateToken Establish PeeringDelete TransferLeader`)

func TestGrowthCoversEveryRead(t *testing.T) {
	t.Parallel()
	routes, methods := slices.Clone(routesWithoutState), slices.Clone(writingMethods)
	for _, c := range growthCases() {
		if methods = append(methods, strings.Fields(c.name)[0]); strings.HasPrefix(c.name, "GET ") {
			routes = append(routes, routeOfRequest(c.name).Pattern)
		}
	}
	for _, r := range apiendpoint.Routes() {
		assert.True(t, r.Method != "GET" || slices.Contains(routes, r.Pattern), "add GET %s to growthRequests", r.Pattern)
	}
	for _, m := range slices.Concat(rpc.Methods(), subscribe.Paths()) {
		assert.True(t, slices.Contains(methods, path.Base(m)), "add %s to growthCases, or to writingMethods", m)
	}
}
