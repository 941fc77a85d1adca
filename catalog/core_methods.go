package catalog

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"concord/catalog/entry"
)

// Commands and queries have the names of Consul's RPC methods, by which an entry.RateLimit excludes them. Where one of
// ours does the work of several, it has all their names. Those that Consul lacks are "Internal." and their type.
const methodTable = `
	Register Catalog.Register
	Deregister Catalog.Deregister
	NodesQuery Catalog.ListNodes
	AddressQuery Catalog.ListNodes
	ServicesQuery Catalog.ListServices Catalog.ServiceList
	ServiceNodesQuery Catalog.ServiceNodes
	NodeServicesQuery Catalog.NodeServices Catalog.NodeServiceList
	GatewayServicesQuery Catalog.GatewayServices
	NodeChecksQuery Health.NodeChecks
	ServiceChecksQuery Health.ServiceChecks
	StateChecksQuery Health.ChecksInState
	HealthServiceQuery Health.ServiceNodes
	KVWrite KVS.Apply
	WriteWithTTL KVS.Apply
	KVGetQuery KVS.Get
	KVListQuery KVS.List
	KVKeysQuery KVS.ListKeys
	TxnWrite Txn.Apply
	TxnQuery Txn.Read
	CreateSession Session.Apply
	DestroySession Session.Apply
	SessionsQuery Session.Get Session.List Session.NodeSessions
	UpdateCoordinates Coordinate.Update
	CoordinatesQuery Coordinate.ListNodes
	CoordinateQuery Coordinate.Node
	WriteQuery PreparedQuery.Apply
	DeleteQuery PreparedQuery.Apply
	PreparedQueries PreparedQuery.Get PreparedQuery.List
	FindQuery PreparedQuery.Execute PreparedQuery.Explain
	SetAutopilot Operator.AutopilotSetConfiguration
	AutopilotQuery Operator.AutopilotGetConfiguration
	UsageQuery Operator.Usage
	SnapshotQuery Snapshot.Save
	KeyTTLsQuery Snapshot.Save
	BootstrapACL ACL.BootstrapTokens
	WriteToken ACL.TokenSet ACL.TokenClone
	DeleteToken ACL.TokenDelete
	TokensQuery ACL.TokenRead ACL.TokenList
	WritePolicy ACL.PolicySet
	DeletePolicy ACL.PolicyDelete
	PoliciesQuery ACL.PolicyRead ACL.PolicyList
	WriteRole ACL.RoleSet
	DeleteRole ACL.RoleDelete
	RolesQuery ACL.RoleRead ACL.RoleList
	WriteAuthMethod ACL.AuthMethodSet
	DeleteAuthMethod ACL.AuthMethodDelete
	AuthMethodsQuery ACL.AuthMethodRead ACL.AuthMethodList
	WriteBindingRule ACL.BindingRuleSet
	DeleteBindingRule ACL.BindingRuleDelete
	BindingRulesQuery ACL.BindingRuleRead ACL.BindingRuleList
	Login ACL.Login
	Logout ACL.Logout
	RightsQuery ACL.Authorize ACL.PolicyResolve ACL.RoleResolve
	ACLChangesQuery ACL.PolicyBatchRead ACL.RoleBatchRead ACL.TokenBatchRead
	WriteConfigEntry ConfigEntry.Apply Intention.Apply
	DeleteConfigEntry ConfigEntry.Delete
	ConfigEntriesQuery ConfigEntry.Get ConfigEntry.List
	ConfigChangesQuery ConfigEntry.ListAll
	IntentionsQuery Intention.Get Intention.List Intention.Match Intention.Check
	ChainQuery DiscoveryChain.Get
	RootsQuery ConnectCA.Roots
	AuthorityConfigQuery ConnectCA.ConfigurationGet
	MeshGatewaysQuery FederationState.Get FederationState.List FederationState.ListMeshGateways
	AssignAddresses Internal.AssignManualServiceVIPs
	OverviewQuery Internal.NodeDump Internal.CatalogOverview
	InstancesQuery Internal.ServiceDump
	ExportedQuery Internal.ExportedPeeredServices Internal.ExportedServicesForPeer`

// Methods that are no commands of the catalog, and count as writes.
const (
	MethodEvent      = "Internal.EventFire"
	MethodCoordinate = "Coordinate.Update"
	MethodRestore    = "Snapshot.Restore"
)

// unlimitedMethods are Consul's names for procedures. These have no limit anyway, so an entry may name them.
const unlimitedMethods = `Status.Leader Status.Peers Status.Ping Status.RaftStats Session.Renew ConnectCA.Sign
	ConnectCA.SignIntermediate ConnectCA.ConfigurationSet AutoEncrypt.Sign AutoConfig.InitialConfiguration
	Catalog.ListDatacenters Coordinate.ListDatacenters ACL.ReplicationStatus Internal.KeyringOperation
	Operator.RaftGetConfiguration Operator.RaftRemovePeerByAddress Operator.RaftRemovePeerByID Operator.ServerHealth
	Operator.AutopilotState`

var namedMethods = func() map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(strings.TrimSpace(methodTable)) {
		words := strings.Fields(line)
		all[words[0]] = words[1:]
	}
	return all
}()

// MethodsOf names a Command or a Query. One that wraps another has the names of that one.
func MethodsOf(v any) []string {
	switch v := v.(type) {
	case nil:
		return nil
	case *Guarded:
		return MethodsOf(v.Command)
	case *NearQuery:
		return MethodsOf(v.Query)
	case *SinceQuery:
		return MethodsOf(v.Query)
	case *PeerQuery:
		return MethodsOf(v.Query)
	}
	name := reflect.TypeOf(v).Elem().Name()
	if known := namedMethods[name]; known != nil {
		return known
	}
	return []string{"Internal." + name}
}

// Methods are all names, sorted (/v1/internal/rpc/methods).
func Methods() []string {
	all := append(strings.Fields(unlimitedMethods), MethodEvent, MethodCoordinate, MethodRestore)
	for _, c := range Commands() {
		all = append(all, MethodsOf(c)...)
	}
	for _, q := range Queries() {
		all = append(all, MethodsOf(q)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Limitable tells whether `operator top` shows requests under a method that a rate can limit.
func Limitable(method string) bool {
	names := func(v any) bool { return MethodsOf(v) != nil && MethodsOf(v)[0] == method }
	return method == MethodEvent || method == MethodCoordinate || method == MethodRestore ||
		slices.ContainsFunc(Commands(), func(c Command) bool { return names(c) }) ||
		slices.ContainsFunc(Queries(), func(q Query) bool { return names(q) })
}

// checkMethods refuses a rate limit that selects or excludes a method that there is not. Its author would rely on it.
func checkMethods(e entry.Entry) error {
	if limit, ok := e.(*entry.RequestLimit); ok {
		for _, o := range limit.Overrides {
			for _, r := range o.Requests {
				if r.Method != "" && !Limitable(r.Method) {
					return fmt.Errorf("Requests cannot limit the method %q: use one that 'operator top' shows, such as "+
						"KVS.Get. DNS, session renewals and the cluster's own requests are not among them", r.Method)
				}
			}
		}
	}
	limit, ok := e.(*entry.RateLimit)
	if !ok {
		return nil
	}
	all := Methods()
	for _, name := range limit.Config.ExcludeEndpoints {
		if !slices.Contains(all, name) {
			return fmt.Errorf("Config.ExcludeEndpoints: there is no method %q: /v1/internal/rpc/methods lists them", name)
		}
	}
	return nil
}

// AboutRateLimit tells whether a Command or a Query writes, deletes or reads entries that limit requests, and nothing
// else.
func AboutRateLimit(v any) bool {
	var kind string
	switch v := v.(type) {
	case *Guarded:
		return AboutRateLimit(v.Command)
	case *WriteConfigEntry:
		kind = v.Entry.Kind
	case *DeleteConfigEntry:
		kind = v.Kind
	case *ConfigEntriesQuery:
		kind = v.Kind
	}
	return kind == entry.KindRateLimit || kind == entry.KindRequestLimit
}
