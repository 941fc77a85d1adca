package agenttest

// grows is the rule that the work follows the response. The other rules have the names of the unrelatedWrites.
const grows = "grows"

// growthException lets some readers break some rules of TestGrowthOfReads.
type growthException struct {
	cases  string // a regular expression for their names
	breaks string // the rules
	reason string
}

var growthExceptions = []growthException{
	{`.`, "policy role",
		"Any policy or role may belong to the reader's token. Only a response that the cache does not keep is read again."},

	{`/v1/catalog/nodes\?`, "grows node", "A filter scans its table."},
	{`/v1/catalog/services\?`, "grows node", "A filter scans its table."},
	{`/v1/health/state/any\?`, "grows node check", "A filter scans its table."},
	{`/v1/acl/(tokens|roles|binding-rules)\?`, "grows", "A filter scans its table."},
	{`gateway-intentions|^Internal.GatewayIntentions`, "grows", "A filter scans its table."},
	{`federation-state|^FederationState|"mesh-gateway"`, "grows",
		"No index has the kinds of instances. The scan decodes only mesh gateways, and runs only after one has changed."},
	{`service-topology|^Internal.ServiceTopology`, "grows node instance sidecar defaults intention",
		"No index has the upstreams of proxies. The scan decodes only neighbours, and a check does not repeat it."},
	{`/v1/history\?`, "grows", "The history has no index by name."},
	{`/v1/connect/intentions/(match\?by=source|\$)|^Internal.IntentionUpstreams`, "grows",
		"Intentions are stored by destination, and have no index by source or ID."},
	{`/v1/kv/.*\?keys`, "key", "The index of a list of names is that of its keys, which grows with their values."},
	{`/v1/kv/\?keys&separator`, "grows", "The index of a list is found in one range of the zone map, of at most 1,000 keys."},

	{`/v1/operator/usage|^Operator.Usage|/v1/agent/metrics$`, "grows", "No counter is stored. The cache keeps the counts."},
	{`^Operator.Usage`, "node", "No counter is stored, so each change of a node counts again."},
	{`/v1/internal/ui/health$`, "grows", "It judges the whole catalog."},
	{`/v1/internal/ui/(services|catalog-overview|health|health/services)$`, "node check", "It sums up the whole catalog."},
	{`/v1/(agent/members|internal/ui/members|operator/(autopilot/state|upgrade))|^Operator.AutopilotState`, "grows",
		"It joins the members with the list of all nodes, which the cache keeps."},

	{`/v1/catalog/services|^Catalog.(ListServices|ServiceList)`, "instance sidecar",
		"Programs look for new instances when the index of this list grows."},
	{`exported-services|Exported`, "instance sidecar", "A wildcard in the entry stands for the services in the catalog."},
	{`/gateway-(services|intentions)|^(Catalog|Internal).Gateway(Service|Intentions)`,
		"node instance sidecar defaults",
		"A wildcard in the entry stands for the services in the catalog. A gateway without a wildcard reads a few rows."},
	{`/v1/(catalog|health)/(connect|ingress)/|"Connect":true|^Internal.ServiceGateways|^Subscribe to the mesh`, "defaults",
		"Defaults decide which gateways lead to a service, and a query names its topics before it has read anything."},
	{`/v1/discovery-chain/|^DiscoveryChain.Get|"MergeCentralConfig"|^Internal.IntentionUpstreams`, "defaults",
		"Entries lead to other entries, and a query names its topics before it has read anything."},
	{`^ConfigEntry.ResolveServiceConfig`, "grows defaults", "All proxies share one read of all service-defaults."},
	{`/v1/connect/intentions/|^Intention\.|ntentions/|^Internal.(Gateway)?Intention`, "intention",
		"All intentions share one topic, and so one index."},
	{`/v1/query/|^PreparedQuery.Get`, "query", "All prepared queries share one topic, and so one index."},
	{`/v1/acl/token|^ACL.(TokenRead|PolicyResolve|RoleResolve)`, "token", "All tokens share one topic, and so one index."},

	{`/proxy-`, "defaults", "Chains and the lists of the mesh depend on defaults. The cache shares each among all proxies."},
	{`/proxy-.*(sidecar|terminating)`, "intention", "All intentions share one topic, and so one index."},
	{`/proxy-transparent`, "grows",
		"It may call any service. One scan of the mesh finds their names for all proxies. Intentions have no index by source."},
	{`/proxy-sidecar-that-calls-a-peer`, "grows", "It follows the mesh gateways, and no index has the kinds of instances."},
	{`/proxy-.*some-nodes`, "node sidecar", "Its token sees a service only while that has an instance on one of its nodes."},
	{`/proxy-(ingress|terminating|mesh)-gateway`, "node instance sidecar",
		"A wildcard in a gateway's entry, or in the exports, stands for the services in the catalog."},
}
