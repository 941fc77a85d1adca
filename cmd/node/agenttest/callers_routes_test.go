package agenttest

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// readRoute says which callers serve a GET route, for TestAllCallersGetTheSameResponse.
type readRoute struct {
	streams bool // A stream can follow it.
	varies  bool // No two responses are equal, so only their statuses are compared.

	// rpc is the method of Consul's agents, if there is one. arg is its argument for the name in the path.
	rpc, arg string
	// reply is the path within the reply to what the route has as its body. Empty: the whole reply.
	reply string
}

// otherForm stands for a reply from which Consul's agent computes the body. Only errors and metadata are compared.
const otherForm = "?"

// readRoutes has each GET route, without "GET /v1/".
var readRoutes = map[string]readRoute{
	"kv/{key}":       {streams: true, rpc: "KVS.Get", arg: "Key", reply: "Entries"},
	"history":        {streams: true},
	"history/status": {},
	"stream":         {varies: true},
	"openapi.json":   {},
	"snapshot":       {varies: true},
	"event/list":     {streams: true},

	"catalog/datacenters":                {streams: true, rpc: "Catalog.ListDatacenters"},
	"catalog/nodes":                      {streams: true, rpc: "Catalog.ListNodes", reply: "Nodes"},
	"catalog/services":                   {streams: true, rpc: "Catalog.ListServices", reply: "Services"},
	"catalog/service/{service}":          {streams: true, rpc: "Catalog.ServiceNodes", arg: "ServiceName", reply: "ServiceNodes"},
	"catalog/connect/{service}":          {streams: true, rpc: "Catalog.ServiceNodes", arg: "ServiceName", reply: "ServiceNodes"},
	"catalog/node/{node}":                {streams: true, rpc: "Catalog.NodeServices", arg: "Node", reply: "NodeServices"},
	"catalog/node-services/{node}":       {streams: true, rpc: "Catalog.NodeServiceList", arg: "Node", reply: "NodeServices"},
	"catalog/gateway-services/{gateway}": {streams: true, rpc: "Catalog.GatewayServices", arg: "ServiceName", reply: "Services"},

	"health/node/{node}":       {streams: true, rpc: "Health.NodeChecks", arg: "Node", reply: "HealthChecks"},
	"health/checks/{service}":  {streams: true, rpc: "Health.ServiceChecks", arg: "ServiceName", reply: "HealthChecks"},
	"health/state/{state}":     {streams: true, rpc: "Health.ChecksInState", arg: "State", reply: "HealthChecks"},
	"health/service/{service}": {streams: true, rpc: "Health.ServiceNodes", arg: "ServiceName", reply: "Nodes"},
	"health/connect/{service}": {streams: true, rpc: "Health.ServiceNodes", arg: "ServiceName", reply: "Nodes"},
	"health/ingress/{service}": {streams: true, rpc: "Health.ServiceNodes", arg: "ServiceName", reply: "Nodes"},

	"coordinate/datacenters": {rpc: "Coordinate.ListDatacenters"},
	"coordinate/nodes":       {streams: true, rpc: "Coordinate.ListNodes", reply: "Coordinates"},
	"coordinate/node/{node}": {streams: true, rpc: "Coordinate.Node", arg: "Node", reply: "Coordinates"},
	"session/info/{session}": {streams: true, rpc: "Session.Get", arg: "SessionID", reply: "Sessions"},
	"session/node/{node}":    {streams: true, rpc: "Session.NodeSessions", arg: "Node", reply: "Sessions"},
	"session/list":           {streams: true, rpc: "Session.List", reply: "Sessions"},
	"query":                  {streams: true, rpc: "PreparedQuery.List", reply: "Queries"},
	"query/{query}":          {streams: true, rpc: "PreparedQuery.Get", arg: "QueryID", reply: "Queries"},
	"query/{query}/execute":  {rpc: "PreparedQuery.Execute", arg: "QueryIDOrName"},
	"query/{query}/explain":  {rpc: "PreparedQuery.Explain", arg: "QueryIDOrName"},

	"agent/self":                          {varies: true},
	"agent/version":                       {},
	"agent/ready":                         {},
	"agent/host":                          {varies: true},
	"agent/monitor":                       {varies: true},
	"agent/metrics":                       {varies: true},
	"agent/metrics/stream":                {varies: true},
	"agent/metrics/certificates":          {},
	"agent/handshakes":                    {},
	"agent/members":                       {streams: true},
	"agent/services":                      {},
	"agent/service/{service}":             {streams: true},
	"agent/health/service/id/{service}":   {},
	"agent/health/service/name/{service}": {},
	"agent/checks":                        {},
	"agent/connect/ca/roots":              {streams: true},
	"agent/connect/ca/leaf/{service}":     {streams: true},
	"agent/connect/state/{id}":            {},

	"status/leader":                    {streams: true, rpc: "Status.Leader"},
	"status/peers":                     {streams: true, rpc: "Status.Peers"},
	"operator/raft/configuration":      {streams: true, rpc: "Operator.RaftGetConfiguration"},
	"operator/autopilot/configuration": {streams: true, rpc: "Operator.AutopilotGetConfiguration"},
	"operator/autopilot/health":        {streams: true, rpc: "Operator.ServerHealth", reply: otherForm},
	"operator/autopilot/state":         {streams: true, rpc: "Operator.AutopilotState", reply: otherForm},
	"operator/upgrade":                 {},
	"operator/keyring":                 {rpc: "Internal.KeyringOperation", reply: "Responses"},
	"operator/clients":                 {varies: true},
	"operator/usage":                   {rpc: "Operator.Usage"},

	"acl/replication":          {rpc: "ACL.ReplicationStatus"},
	"acl/tokens":               {streams: true, rpc: "ACL.TokenList", reply: "Tokens"},
	"acl/token/self":           {streams: true, rpc: "ACL.TokenRead", reply: "Token"},
	"acl/token/{accessor}":     {streams: true, rpc: "ACL.TokenRead", arg: "TokenID", reply: otherForm},
	"acl/policies":             {streams: true, rpc: "ACL.PolicyList", reply: "Policies"},
	"acl/policy/name/{name}":   {streams: true, rpc: "ACL.PolicyRead", arg: "PolicyName", reply: "Policy"},
	"acl/policy/{policy}":      {streams: true, rpc: "ACL.PolicyRead", arg: "PolicyID", reply: "Policy"},
	"acl/roles":                {streams: true, rpc: "ACL.RoleList", reply: "Roles"},
	"acl/role/name/{name}":     {streams: true, rpc: "ACL.RoleRead", arg: "RoleName", reply: "Role"},
	"acl/role/{role}":          {streams: true, rpc: "ACL.RoleRead", arg: "RoleID", reply: "Role"},
	"acl/auth-methods":         {streams: true, rpc: "ACL.AuthMethodList", reply: "AuthMethods"},
	"acl/auth-method/{method}": {streams: true, rpc: "ACL.AuthMethodRead", arg: "AuthMethodName", reply: "AuthMethod"},
	"acl/binding-rules":        {streams: true, rpc: "ACL.BindingRuleList", reply: "BindingRules"},
	"acl/binding-rule/{rule}":  {streams: true, rpc: "ACL.BindingRuleRead", arg: "BindingRuleID", reply: "BindingRule"},

	"acl/templated-policies":           {},
	"acl/templated-policy/name/{name}": {},

	"internal/federation-states":               {rpc: "FederationState.List", reply: "States"},
	"internal/federation-states/mesh-gateways": {rpc: "FederationState.ListMeshGateways", reply: "DatacenterNodes"},
	"internal/federation-state/{datacenter}":   {rpc: "FederationState.Get", arg: "Datacenter"},
	"internal/config-replication":              {},
	"internal/rpc/methods":                     {},

	"internal/ui/nodes":             {streams: true, rpc: "Internal.NodeDump", reply: "Dump"},
	"internal/ui/node/{node}":       {streams: true, rpc: "Internal.NodeInfo", arg: "Node", reply: "Dump.0"},
	"internal/ui/services":          {streams: true, rpc: "Internal.ServiceDump", reply: otherForm},
	"internal/ui/exported-services": {streams: true, rpc: "Internal.ExportedServicesForPeer", reply: "Services"},
	"internal/ui/catalog-overview":  {streams: true, rpc: "Internal.CatalogOverview"},

	"internal/ui/gateway-services-nodes/{gateway}": {streams: true, rpc: "Internal.GatewayServiceDump", arg: "ServiceName", reply: otherForm},
	"internal/ui/gateway-intentions/{gateway}":     {streams: true, rpc: "Internal.GatewayIntentions", reply: "Intentions"},
	"internal/ui/service-topology/{service}":       {streams: true, rpc: "Internal.ServiceTopology", arg: "ServiceName", reply: otherForm},

	"internal/ui/health":                   {streams: true},
	"internal/ui/health/services":          {streams: true},
	"internal/ui/health/service/{service}": {streams: true},
	"internal/ui/locks":                    {streams: true},
	"internal/ui/members":                  {streams: true},
	"internal/ui/log":                      {streams: true},
	"internal/ui/metrics-proxy/{path}":     {},

	"config/{kind}/{name}":           {streams: true, rpc: "ConfigEntry.Get", reply: "Entry"},
	"connect/ca/roots":               {streams: true, rpc: "ConnectCA.Roots"},
	"connect/ca/configuration":       {rpc: "ConnectCA.ConfigurationGet"},
	"connect/intentions":             {streams: true, rpc: "Intention.List", reply: "Intentions"},
	"connect/intentions/match":       {streams: true, rpc: "Intention.Match", reply: otherForm},
	"connect/intentions/check":       {streams: true, rpc: "Intention.Check"},
	"connect/intentions/exact":       {streams: true, rpc: "Intention.Get", reply: "Intentions.0"},
	"connect/intentions/{intention}": {streams: true, rpc: "Intention.Get", arg: "IntentionID", reply: "Intentions.0"},
	"discovery-chain/{service}":      {streams: true, rpc: "DiscoveryChain.Get", arg: "Name"},

	"exported-services": {streams: true},
	"imported-services": {streams: true},
	"peering/{peer}":    {streams: true},
	"peerings":          {streams: true},
}

func TestEveryReadNamesItsCallers(t *testing.T) {
	t.Parallel()
	var documented []string
	for _, r := range documentedRoutes(t) {
		if name, reads := strings.CutPrefix(r.name, "GET /v1/"); reads {
			documented = append(documented, name)
		}
	}
	assert.ElementsMatch(t, documented, slices.Collect(maps.Keys(readRoutes)), "each GET needs a row in readRoutes")
	for name, r := range readRoutes {
		assert.False(t, r.varies && (r.streams || r.rpc != ""), "%s has other callers, so its body must be compared", name)
		assert.False(t, r.rpc == "" && r.arg+r.reply != "", "%s lacks its method", name)
	}
}
