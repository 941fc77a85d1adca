package rpc_test

import (
	"slices"

	"concord/agent/daemon/consulagents/pb"
)

// permissionCases adds what the calls need to a furnished site. They run in their order, so deletions come last.
func permissionCases(s *site, is ids) []permissionCase {
	register := func(service string) {
		s.must("PUT /v1/catalog/register", `{"Node": "hush", "Address": "127.0.0.9", "NodeMeta": {"rack": "r1"},
			"Service": `+service+`}`)
	}
	register(`{"Service": "hush-gate", "Kind": "terminating-gateway", "Port": 1}`)
	register(`{"Service": "hush-mesh", "Kind": "mesh-gateway", "Port": 2}`)
	register(`{"Service": "hush-side", "Kind": "connect-proxy", "Port": 3, "Proxy": {"DestinationServiceName": "hush"}}`)
	register(`{"Service": "hush2-side", "Kind": "connect-proxy", "Port": 4, "Proxy": {"DestinationServiceName": "hush2",
		"Upstreams": [{"DestinationName": "hush", "LocalBindPort": 5}]}}`)
	s.must("POST /v1/peering/token", `{"PeerName": "hush", "ServerExternalAddresses": ["127.0.0.9:1"]}`)
	for _, entry := range []string{
		`"terminating-gateway", "Name": "hush-gate", "Services": [{"Name": "hush"}]`,
		`"exported-services", "Name": "default", "Services": [{"Name": "hush", "Consumers": [{"Peer": "hush"}]}]`,
		`"service-defaults", "Name": "hush-far", "Destination": {"Addresses": ["far.example"], "Port": 1}`,
		`"service-intentions", "Name": "hush-far", "Sources": [{"Name": "hush2", "Action": "allow"}]`,
		`"mesh", "Meta": {"a": "hush"}`} {
		s.must("PUT /v1/config", `{"Kind": `+entry+`}`)
	}
	s.must("PUT /v1/coordinate/update", `{"Node": "hush", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1, "Height": 1}}`)
	s.await("/v1/coordinate/nodes", "hush")
	s.await("/v1/operator/autopilot/health", "Servers")
	return slices.Concat(catalogCases(), keyCases(is), operatorCases(), meshCases(s), entryCases(), grpcCases(s),
		aclCases(is), lastCases(is))
}

// What replies have of the service and the node.
const ofService, ofNode = `Service(Name)?:hush\b`, `Node:hush\b`

func catalogCases() []permissionCase {
	return []permissionCase{
		{method: "Status.Ping"},
		{method: "Status.Leader", row: "GET /v1/status/leader"},
		{method: "Status.Peers", row: "GET /v1/status/peers"},
		{method: "Catalog.ListDatacenters", row: "GET /v1/catalog/datacenters"},
		{method: "Coordinate.ListDatacenters", row: "GET /v1/coordinate/datacenters"},
		{method: "Coordinate.ListNodes", row: "GET /v1/coordinate/nodes", shows: ofNode},
		{method: "Coordinate.Node", row: "GET /v1/coordinate/node/{node}"},
		{method: "Coordinate.Update", row: "PUT /v1/coordinate/update"},
		{method: "Catalog.Register", row: "PUT /v1/catalog/register", only: "node:write",
			args: obj{"Node": "hush4", "SkipNodeUpdate": false, "Service": nil}},
		{method: "Catalog.Register", row: "PUT /v1/catalog/register", only: "service:write",
			args: obj{"Service": obj{"Service": "hush5"}}},
		{method: "Catalog.Register", row: "PUT /v1/catalog/register", only: "service:write mesh:write",
			args: obj{"Service": obj{"Kind": "connect-proxy", "Service": "hush6", "Port": 1,
				"Proxy": obj{"DestinationServiceName": "hush5", "Config": obj{"envoy_local_cluster_json": "{}"}}}}},
		{method: "Catalog.ListNodes", row: "GET /v1/catalog/nodes", shows: ofNode},
		{method: "Catalog.ListServices", row: "GET /v1/catalog/services", only: "service:read", shows: "hush"},
		{method: "Catalog.ListServices", row: "GET /v1/catalog/services", shows: "hush",
			args: obj{"NodeMetaFilters": obj{"rack": "r1"}}},
		{method: "Catalog.ServiceList", row: "GET /v1/catalog/services", only: "service:read", shows: "hush"},
		{method: "Catalog.ServiceNodes", row: "GET /v1/catalog/service/{service}", shows: ofService},
		{method: "Catalog.ServiceNodes", row: "GET /v1/catalog/connect/{service}", args: obj{"Connect": true},
			shows: "hush-side"},
		{method: "Catalog.NodeServices", row: "GET /v1/catalog/node/{node}", shows: ofService},
		{method: "Catalog.NodeServiceList", row: "GET /v1/catalog/node-services/{node}", shows: ofService},
		{method: "Health.NodeChecks", row: "GET /v1/health/node/{node}", shows: ofService},
		{method: "Health.ServiceChecks", row: "GET /v1/health/checks/{service}", shows: ofService},
		{method: "Health.ChecksInState", row: "GET /v1/health/state/{state}", shows: ofService},
		{method: "Health.ServiceNodes", row: "GET /v1/health/service/{service}", shows: ofService},
		{method: "Health.ServiceNodes", row: "GET /v1/health/connect/{service}", args: obj{"Connect": true},
			shows: "hush-side"},
		{method: "Internal.NodeDump", row: "GET /v1/internal/ui/nodes", shows: ofService},
		{method: "Internal.NodeInfo", row: "GET /v1/internal/ui/node/{node}", shows: ofService},
		{method: "Internal.ServiceDump", row: "GET /v1/internal/ui/services", only: "node:read service:read",
			shows: `Node:map.*` + ofService},
		{method: "Internal.CatalogOverview", row: "GET /v1/internal/ui/catalog-overview"},
		{method: "Internal.EventFire", row: "PUT /v1/event/fire/{name}"},
	}
}

func keyCases(is ids) []permissionCase {
	txn := func(op obj) obj { return obj{"Ops": []obj{op}} }
	const results = `Results:\[map`
	return []permissionCase{
		{method: "KVS.Apply", row: "PUT /v1/kv/{key}"},
		{method: "KVS.Get", row: "GET /v1/kv/{key}", only: "key:read"},
		{method: "KVS.List", row: "GET /v1/kv/{key}", only: "key:read", shows: "hush"},
		{method: "KVS.ListKeys", row: "GET /v1/kv/{key}", only: "key:read", shows: "hush"},
		{method: "Txn.Read", row: "PUT /v1/txn", only: "key:read", shows: results,
			args: txn(obj{"KV": obj{"Verb": "get", "DirEnt": obj{"Key": "hush"}}})},
		{method: "Txn.Apply", row: "PUT /v1/txn", only: "node:write", shows: results},
		{method: "Txn.Apply", row: "PUT /v1/txn", only: "key:write", shows: results,
			args: txn(obj{"KV": obj{"Verb": "set", "DirEnt": obj{"Key": "hush"}}})},
		{method: "Txn.Apply", row: "PUT /v1/txn", only: "service:write", shows: results,
			args: txn(obj{"Service": obj{"Verb": "set", "Node": "hush", "Service": obj{"ID": "hush7", "Service": "hush7"}}})},
		{method: "Session.Apply", row: "PUT /v1/session/create"},
		{method: "Session.Renew", row: "PUT /v1/session/renew/{session}"},
		{method: "Session.Get", row: "GET /v1/session/info/{session}", shows: is.session},
		{method: "Session.List", row: "GET /v1/session/list", shows: is.session},
		{method: "Session.NodeSessions", row: "GET /v1/session/node/{node}", shows: is.session},
		{method: "PreparedQuery.Apply", row: "POST /v1/query"},
		{method: "PreparedQuery.Get", row: "GET /v1/query/{query}"},
		{method: "PreparedQuery.List", row: "GET /v1/query", shows: is.query},
		{method: "PreparedQuery.Explain", row: "GET /v1/query/{query}/explain"},
		{method: "PreparedQuery.Execute", row: "GET /v1/query/{query}/execute", shows: ofNode},
	}
}

func operatorCases() []permissionCase {
	const autopilot = " /v1/operator/autopilot/"
	return []permissionCase{
		{method: "Operator.RaftGetConfiguration", row: "GET /v1/operator/raft/configuration"},
		{method: "Operator.RaftRemovePeerByAddress", row: "DELETE /v1/operator/raft/peer", fails: "not found"},
		{method: "Operator.RaftRemovePeerByID", row: "DELETE /v1/operator/raft/peer", fails: "not found"},
		{method: "Operator.AutopilotGetConfiguration", row: "GET" + autopilot + "configuration"},
		{method: "Operator.AutopilotSetConfiguration", row: "PUT" + autopilot + "configuration"},
		{method: "Operator.ServerHealth", row: "GET" + autopilot + "health"},
		{method: "Operator.AutopilotState", row: "GET" + autopilot + "state", only: "operator:read"},
		{method: "Operator.Usage", row: "GET /v1/operator/usage"},
		{method: "Internal.KeyringOperation", row: "GET /v1/operator/keyring"},
		{method: "Internal.KeyringOperation", row: "POST /v1/operator/keyring",
			args: obj{"Operation": "install", "Key": "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}},
		{method: "FederationState.Get", row: "GET /v1/internal/federation-state/{datacenter}"},
		{method: "FederationState.List", row: "GET /v1/internal/federation-states"},
		{method: "FederationState.ListMeshGateways", row: "GET /v1/internal/federation-states/mesh-gateways",
			shows: "hush-mesh"},
		{method: "Snapshot", row: "GET /v1/snapshot"},
		{method: "Snapshot", row: "PUT /v1/snapshot", args: obj{"Op": 1}, fails: "EOF"},
	}
}

func meshCases(s *site) []permissionCase {
	agent, gate := signingRequest(s, "/agent/client/dc/dc1/id/hush"), obj{"ServiceName": "hush-gate"}
	caller := obj{"ServiceName": "hush2"}
	return []permissionCase{
		{method: "ConnectCA.Roots", row: "GET /v1/connect/ca/roots"},
		{method: "ConnectCA.ConfigurationGet", row: "GET /v1/connect/ca/configuration"},
		{method: "ConnectCA.Sign", only: "service:write"},
		{method: "ConnectCA.Sign", only: "node:write", args: obj{"CSR": agent}},
		{method: "ConnectCA.Sign", only: "mesh:write", args: obj{"CSR": signingRequest(s, "/gateway/mesh/dc/dc1")}},
		{method: "AutoEncrypt.Sign", args: obj{"CSR": agent}},
		{method: "AutoConfig.InitialConfiguration", fails: "auto_config is not enabled",
			args: []byte(pb.Fields{}.WithText(1, "dc1").WithText(2, "hush").WithText(7, agent))},
		{method: "ConnectCA.ConfigurationSet", row: "PUT /v1/connect/ca/configuration"},
		{method: "DiscoveryChain.Get", row: "GET /v1/discovery-chain/{service}"},
		{method: "Catalog.VirtualIPForService"},
		{method: "Internal.AssignManualServiceVIPs", row: "PUT /v1/internal/service-virtual-ip",
			args: obj{"Service": "hush", "ManualVIPs": []string{"127.0.0.99"}}},
		{method: "Catalog.GatewayServices", row: "GET /v1/catalog/gateway-services/{gateway}", args: gate},
		{method: "Internal.GatewayServiceDump", row: "GET /v1/internal/ui/gateway-services-nodes/{gateway}", args: gate,
			shows: ofNode},
		{method: "Internal.GatewayIntentions", row: "GET /v1/internal/ui/gateway-intentions/{gateway}", shows: "hush2",
			args: obj{"Match": obj{"Type": "destination", "Entries": []obj{{"Name": "hush-gate"}}}}},
		{method: "Internal.ServiceGateways", args: obj{"ServiceKind": "terminating-gateway"}, shows: "hush-gate"},
		{method: "Internal.ServiceTopology", row: "GET /v1/internal/ui/service-topology/{service}", args: caller,
			shows: `UpstreamDecisions:map\[hush:map\[Allowed:true.*` + ofNode},
		{method: "Internal.IntentionUpstreams", args: caller, shows: `Name:hush\b`},
		{method: "Internal.IntentionUpstreamsDestination", args: caller, shows: "hush-far"},
		{method: "Internal.PeeredUpstreams"},
		{method: "Internal.ExportedPeeredServices", shows: "Name:hush"},
		{method: "Internal.ExportedServicesForPeer", row: "GET /v1/internal/ui/exported-services", shows: "Name:hush",
			args: obj{"PeerName": "hush"}},
	}
}

func entryCases() []permissionCase {
	const entries, intentions = " /v1/config/{kind}/{name}", " /v1/connect/intentions"
	mesh := obj{"Kind": "mesh", "Name": "mesh"}
	return []permissionCase{
		{method: "ConfigEntry.Get", row: "GET" + entries, only: "service:read"},
		{method: "ConfigEntry.Get", row: "GET" + entries, only: "intentions:read", args: obj{"Kind": "service-intentions"}},
		{method: "ConfigEntry.List", row: "GET" + entries, only: "service:read", shows: "hush"},
		{method: "ConfigEntry.ResolveServiceConfig"},
		{method: "ConfigEntry.Apply", row: "PUT /v1/config", only: "service:write"},
		{method: "ConfigEntry.Apply", row: "PUT /v1/config", only: "mesh:write", args: obj{"Kind": "mesh", "Entry": obj{}}},
		{method: "ConfigEntry.Delete", row: "DELETE" + entries, only: "mesh:write", args: obj{"Kind": "mesh", "Entry": mesh}},
		{method: "Intention.List", row: "GET" + intentions, shows: "hush2"},
		{method: "Intention.Get", row: "GET" + intentions + "/exact"},
		{method: "Intention.Match", row: "GET" + intentions + "/match"},
		{method: "Intention.Check", row: "GET" + intentions + "/check"},
		{method: "Intention.Apply", row: "PUT" + intentions + "/exact"},
	}
}

func grpcCases(s *site) []permissionCase {
	token := s.made("POST /v1/peering/token", `{"PeerName": "hush4", "ServerExternalAddresses": ["127.0.0.9:1"]}`,
		"PeeringToken")
	name := pb.Fields{}.WithText(1, "hush")
	return []permissionCase{
		{method: "Subscribe", args: pb.Fields{}.WithUint(1, 1).WithText(2, "hush").WithText(5, "dc1"), shows: "hush"},
		{method: "TrustBundleListByService", args: name},
		{method: "TrustBundleRead", args: name},
		{method: "PeeringList", row: "GET /v1/peerings"},
		{method: "PeeringRead", row: "GET /v1/peering/{peer}", args: name},
		{method: "GetResolvedExportedServices", row: "GET /v1/exported-services"},
		{method: "GetImportedServices", row: "GET /v1/imported-services"},
		{method: "GenerateToken", row: "POST /v1/peering/token",
			args: pb.Fields{}.WithText(1, "hush2").WithText(6, "127.0.0.9:1")},
		{method: "Establish", row: "POST /v1/peering/establish", args: pb.Fields{}.WithText(1, "hush3").WithText(2, token),
			fails: "from this cluster"},
		{method: "PeeringDelete", row: "DELETE /v1/peering/{peer}", args: name},
		{method: "TransferLeader", row: "POST /v1/operator/raft/transfer-leader", args: name, fails: "hush"},
	}
}

func aclCases(is ids) []permissionCase {
	return []permissionCase{
		{method: "ACL.BootstrapTokens", row: "PUT /v1/acl/bootstrap", fails: "no longer allowed"},
		{method: "ACL.Login", row: "POST /v1/acl/login", fails: "token"},
		{method: "ACL.Logout", row: "POST /v1/acl/logout", fails: "login"},
		{method: "ACL.Authorize", row: "POST /v1/internal/acl/authorize"},
		{method: "ACL.ReplicationStatus", row: "GET /v1/acl/replication"},
		{method: "ACL.PolicyResolve", args: obj{"PolicyIDs": nil}},
		{method: "ACL.RoleResolve", args: obj{"RoleIDs": nil}},
		{method: "ACL.TokenList", row: "GET /v1/acl/tokens"},
		{method: "ACL.TokenRead", row: "GET /v1/acl/token/{accessor}"},
		{method: "ACL.TokenSet", row: "PUT /v1/acl/token"},
		{method: "ACL.TokenSet", row: "PUT /v1/acl/token/{accessor}", args: obj{"ACLToken": obj{"AccessorID": is.token}}},
		{method: "ACL.TokenClone", row: "PUT /v1/acl/token/{accessor}/clone"},
		{method: "ACL.PolicyList", row: "GET /v1/acl/policies"},
		{method: "ACL.PolicyRead", row: "GET /v1/acl/policy/name/{name}"},
		{method: "ACL.PolicySet", row: "PUT /v1/acl/policy"},
		{method: "ACL.PolicySet", row: "PUT /v1/acl/policy", args: obj{"Policy": obj{"Name": "hush3", "Rules": "key {"}},
			fails: "arse"}, // the rules of others are not parsed
		{method: "ACL.PolicySet", row: "PUT /v1/acl/policy", fails: "denies nothing",
			args: obj{"Policy": obj{"Name": "hush3", "Rules": `kv = "deny"`}}},
		{method: "ACL.RoleList", row: "GET /v1/acl/roles"},
		{method: "ACL.RoleRead", row: "GET /v1/acl/role/{role}"},
		{method: "ACL.RoleSet", row: "PUT /v1/acl/role"},
		{method: "ACL.AuthMethodList", row: "GET /v1/acl/auth-methods"},
		{method: "ACL.AuthMethodRead", row: "GET /v1/acl/auth-method/{method}"},
		{method: "ACL.AuthMethodSet", row: "PUT /v1/acl/auth-method"},
		{method: "ACL.BindingRuleList", row: "GET /v1/acl/binding-rules"},
		{method: "ACL.BindingRuleRead", row: "GET /v1/acl/binding-rule/{rule}"},
		{method: "ACL.BindingRuleSet", row: "PUT /v1/acl/binding-rule"},
	}
}

// lastCases delete what the others use.
func lastCases(is ids) []permissionCase {
	return []permissionCase{
		{method: "ACL.TokenDelete", row: "DELETE /v1/acl/token/{accessor}"},
		{method: "ACL.PolicyDelete", row: "DELETE /v1/acl/policy/{policy}"},
		{method: "ACL.RoleDelete", row: "DELETE /v1/acl/role/{role}"},
		{method: "ACL.BindingRuleDelete", row: "DELETE /v1/acl/binding-rule/{rule}"},
		{method: "ACL.AuthMethodDelete", row: "DELETE /v1/acl/auth-method/{method}"},
		{method: "KVS.Apply", row: "DELETE /v1/kv/{key}", args: obj{"Op": "delete-tree"}},
		{method: "Session.Apply", row: "PUT /v1/session/destroy/{session}",
			args: obj{"Op": "destroy", "Session": obj{"ID": is.session}}},
		{method: "PreparedQuery.Apply", row: "DELETE /v1/query/{query}",
			args: obj{"Op": "delete", "Query": obj{"ID": is.query}}},
		{method: "Intention.Apply", row: "DELETE /v1/connect/intentions/exact", args: obj{"Op": "delete"}},
		{method: "ConfigEntry.Delete", row: "DELETE /v1/config/{kind}/{name}", only: "service:write"},
		{method: "Catalog.Deregister", row: "PUT /v1/catalog/deregister", only: "service:write"},
		{method: "Catalog.Deregister", row: "PUT /v1/catalog/deregister", only: "node:write", args: obj{"CheckID": ""}},
	}
}
