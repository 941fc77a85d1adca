package agenttest

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	apiendpoint "concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/pb"
	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/daemon/consulagents/subscribe"
	"concord/agent/test/routecalls"
)

// growthCases are all readers. A route or a method with several forms has a case for each form that reads other records.
func growthCases() (all []growthCase) {
	for _, c := range routecalls.Reads() {
		for _, request := range c.Requests(c.Read.Growth) {
			all = append(all, overHTTP(request))
		}
	}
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
		overGRPC("GetImportedServices", nil),
		overGRPC("GetResolvedExportedServices", nil))
}

// growthRequests read with another method than GET.
const growthRequests = `
	POST /v1/stream {"Reads":[{"Path":"/v1/kv/home/key"}]}
	PUT /v1/txn [{"KV":{"Verb":"get-tree","Key":"home/"}},{"Node":{"Verb":"get","Node":{"Node":"home"}}}]
	POST /v1/agent/connect/authorize {"Target":"web","ClientCertURI":"spiffe://a.consul/ns/default/dc/dc1/svc/front"}
	POST /v1/internal/acl/authorize [{"Resource":"acl","Access":"read"}]
	POST /v1/discovery-chain/web {"OverrideProtocol":"http"}`

// routesWithoutState have no case: they pass on a log, metrics or another server's response, as time goes by, or read
// the copy of a replaced state.
var routesWithoutState = []string{"/v1/agent/monitor", "/v1/agent/metrics/stream", "/v1/internal/ui/metrics-proxy/{path}",
	"/v1/snapshot/copy/{index}"}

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
		assert.True(t, r.Method != "GET" || slices.Contains(routes, r.Pattern), "GET %s needs Growth in routecalls.All", r.Pattern)
	}
	for _, m := range slices.Concat(rpc.Methods(), subscribe.Paths()) {
		assert.True(t, slices.Contains(methods, path.Base(m)), "add %s to growthCases, or to writingMethods", m)
	}
}
