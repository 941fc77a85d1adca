package catalogtest

import (
	"cmp"
	"slices"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/internal/some"
	"concord/catalog/level"
)

// Queries returns queries of every kind, for all subjects of the commands. The first of each kind is one whose result
// the commands change.
func (g *Generator) Queries(index uint64) []catalog.Query {
	past := []catalog.Query{&catalog.HistoryConfigQuery{}, &catalog.HistoryStatusQuery{}, &catalog.HistoryQuery{Limit: 2},
		&catalog.PastQuery{Scope: catalog.KeyScope{Prefix: true}, At: catalog.Moment{Index: index}},
		&catalog.RevertQuery{Revert: *g.revert(index)}, &catalog.SnapshotQuery{ID: "drawn"}, &catalog.BackupsQuery{},
		&catalog.SinceQuery{Query: &catalog.KVListQuery{Prefix: "a/b"}, Since: index}}
	return slices.Concat(CoreQueries(), g.PlainQueries(index), ACLQueries(), loginQueries(), meshQueries(), peerQueries(),
		past)
}

// CoreQueries are those that watchers ask about the subjects of Core.
func CoreQueries() []catalog.Query {
	all := []catalog.Query{&catalog.AutopilotQuery{}, &catalog.AuthorityQuery{}, &catalog.AuthorityConfigQuery{},
		&catalog.RootsQuery{}, &catalog.CoordinatesQuery{}, &catalog.SessionsQuery{}, &catalog.LocksQuery{},
		&catalog.LockDelaysQuery{}, &catalog.KeyTTLsQuery{}, &catalog.OverviewQuery{}, &catalog.UsageQuery{}}
	for _, id := range some.Sessions {
		all = append(all, &catalog.SessionsQuery{ID: id})
	}
	for _, n := range slices.Concat(some.Nodes, []string{"none"}) {
		all = append(all, &catalog.OverviewQuery{Node: n}, &catalog.CoordinateQuery{Node: n}, &catalog.SessionsQuery{Node: n},
			&catalog.NodeChecksQuery{Node: n}, &catalog.NodeServicesQuery{Node: n})
	}
	for _, id := range some.NodeIDs[2:] {
		all = append(all, &catalog.NodeServicesQuery{Node: id})
	}
	for _, id := range slices.Concat(some.QueryIDs, []string{""}) {
		all = append(all, &catalog.PreparedQueries{ID: id}, &catalog.FindQuery{Name: id})
	}
	for _, name := range append([]string{"abcd", "ac", "none"}, queryNames...) {
		all = append(all, &catalog.FindQuery{Name: name, Explain: true})
	}
	for _, k := range some.Prefixes {
		all = append(all, &catalog.KVGetQuery{Key: k}, &catalog.KVListQuery{Prefix: k}, &catalog.KVKeysQuery{Prefix: k},
			&catalog.KVKeysQuery{Prefix: k, Separator: "/"}, &catalog.KVKeysQuery{Prefix: k, Separator: "b/"})
	}
	return append(all, serviceQueries()...)
}

func serviceQueries() (all []catalog.Query) {
	names := append([]string{"WEB", ""}, services...)
	all = append(all, &catalog.OverviewQuery{Services: services}, &catalog.OverviewQuery{Bare: true},
		&catalog.OverviewQuery{Around: "none", Transparent: true})
	for _, s := range names {
		all = append(all, &catalog.HealthServiceQuery{Service: s, Mesh: true},
			&catalog.HealthServiceQuery{Service: s, PassingOnly: true, Mesh: true},
			&catalog.OverviewQuery{Services: []string{s}}, &catalog.OverviewQuery{Around: s})
	}
	for _, meta := range metas[1:] {
		all = append(all, &catalog.NodesQuery{NodeMeta: meta}, &catalog.ServicesQuery{NodeMeta: meta},
			&catalog.InstancesQuery{NodeMeta: meta})
		for _, s := range []string{"passing", "odd", "any", "critical"} {
			all = append(all, &catalog.StateChecksQuery{State: s, NodeMeta: meta},
				&catalog.StateChecksQuery{State: s, NodeMeta: meta, OfNodes: true})
		}
		for _, s := range names {
			all = append(all, &catalog.ServiceChecksQuery{Service: s, NodeMeta: meta},
				&catalog.ServiceNodesQuery{Service: s, NodeMeta: meta, Tags: []string{"A"}},
				&catalog.ServiceNodesQuery{Service: s, NodeMeta: meta, Mesh: true},
				&catalog.HealthServiceQuery{Service: s, NodeMeta: meta},
				&catalog.HealthServiceQuery{Service: s, NodeMeta: meta, PassingOnly: true})
		}
	}
	return all
}

// PlainQueries draws the other queries about the subjects of Core. They lack topics for some of their changes.
func (g *Generator) PlainQueries(index uint64) []catalog.Query {
	tree := []catalog.TxnOp{{Verb: catalog.TxnGetTree, KV: &catalog.DirEntry{Key: "a"}}}
	all := []catalog.Query{&catalog.TxnQuery{Ops: tree}, &catalog.TxnQuery{Ops: g.transaction(index, readVerbs)},
		&catalog.UsageQuery{Keys: true}, &catalog.UsageQuery{Keys: true, Bare: true},
		&catalog.SinceQuery{Query: &catalog.NodesQuery{}, Since: index}}
	for _, id := range some.Sessions {
		all = append(all, &catalog.LocksQuery{Session: id})
	}
	for _, address := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "none"} {
		all = append(all, &catalog.AddressQuery{Address: address})
	}
	from := pick(g, append([]string{"none"}, some.Nodes...)...)
	for _, q := range []catalog.Query{&catalog.NodesQuery{}, &catalog.ServiceNodesQuery{Service: "web"},
		&catalog.HealthServiceQuery{Service: "web"}, &catalog.ServiceChecksQuery{Service: "web"},
		&catalog.StateChecksQuery{State: catalog.HealthAny}} {
		all = append(all, &catalog.NearQuery{Node: from, Query: q})
	}
	return all
}

// ACLQueries are those about the subjects of ACL.
func ACLQueries() []catalog.Query {
	all := []catalog.Query{&catalog.PoliciesQuery{}, &catalog.RolesQuery{}, &catalog.TokensQuery{},
		&catalog.TokensQuery{Expiring: true}, &catalog.TokensQuery{ServiceName: "web"},
		&catalog.ACLChangesQuery{Tokens: true}, &catalog.ACLChangesQuery{Since: 20}}
	for _, id := range some.ACLIDs {
		secret := catalog.Fingerprint(some.Secret(id))
		all = append(all, &catalog.PoliciesQuery{ID: id}, &catalog.RolesQuery{ID: id}, &catalog.RolesQuery{Policy: id},
			&catalog.TokensQuery{Accessor: id}, &catalog.TokensQuery{Secret: secret}, &catalog.TokensQuery{Policy: id},
			&catalog.TokensQuery{Role: id}, &catalog.RightsQuery{Client: catalog.Client{Token: secret, Datacenter: "dc1"}},
			&catalog.RightsQuery{Client: catalog.Client{Token: secret, Datacenter: "dc2", Open: true}})
	}
	for _, name := range aclNames {
		all = append(all, &catalog.PoliciesQuery{Name: name}, &catalog.RolesQuery{Name: name})
	}
	return append(all, &catalog.RightsQuery{Client: catalog.Client{Token: catalog.Fingerprint(""), Datacenter: "dc1"}})
}

func loginQueries() []catalog.Query {
	return []catalog.Query{&catalog.AuthMethodsQuery{}, &catalog.AuthMethodsQuery{Name: "Ci"}, &catalog.BindingRulesQuery{},
		&catalog.BindingRulesQuery{AuthMethod: "Ci"}, &catalog.BindingRulesQuery{ID: some.QueryIDs[0]},
		&catalog.InitialTokensQuery{}, &catalog.TokensQuery{Expanded: true},
		&catalog.RightsQuery{Client: catalog.Client{Token: catalog.Fingerprint(some.Secret(some.Sessions[0]))}},
		&catalog.RightsQuery{Client: catalog.Client{Prepared: some.QueryIDs[0], Service: "web"}}}
}

func meshQueries() []catalog.Query {
	all := []catalog.Query{&catalog.ConfigEntriesQuery{}, &catalog.ConfigChangesQuery{Knows: level.Newest},
		&catalog.BindingsQuery{Now: some.Time}, &catalog.IntentionsQuery{}, &catalog.MeshGatewaysQuery{},
		&catalog.VirtualRangesQuery{}, &catalog.NodeServicesQuery{Node: "n2", Merged: true},
		&catalog.InstancesQuery{Mesh: true}, &catalog.InstancesQuery{Mesh: true, ByNode: true}}
	for _, k := range entry.Kinds {
		all = append(all, &catalog.ConfigEntriesQuery{Kind: k.Name},
			&catalog.ConfigEntriesQuery{Kind: k.Name, Name: cmp.Or(k.Only, "WEB"), One: true})
	}
	for _, s := range meshNames[1:] {
		all = append(all, &catalog.ChainQuery{Service: s, Datacenter: "dc1"}, &catalog.GatewayServicesQuery{Gateway: s},
			&catalog.IntentionsQuery{Source: "web", Destination: s}, &catalog.ServiceNodesQuery{Service: s, Merged: true},
			&catalog.HealthServiceQuery{Service: s, Ingress: true}, &catalog.HealthServiceQuery{Service: s, Merged: true},
			&catalog.HealthServiceQuery{Service: s, Mesh: true, Merged: true})
	}
	return all
}

func peerQueries() []catalog.Query {
	peer := peers[0]
	all := []catalog.Query{&catalog.PeeringsQuery{}, &catalog.PeeringsQuery{Name: peer, Secrets: true},
		&catalog.ExportedQuery{}, &catalog.ExportedQuery{Peer: peer}, &catalog.TrustQuery{}, &catalog.TrustQuery{Peer: peer}}
	for _, s := range meshNames[1:] {
		all = append(all, &catalog.ExportQuery{Service: s}, &catalog.TrustQuery{Service: s, Datacenter: "dc1"},
			&catalog.RoutingQuery{Peer: peer, Service: s})
	}
	for _, peer := range peers {
		all = append(all, &catalog.ImportedQuery{Peer: peer}, &catalog.RoutingQuery{Peer: peer})
		for _, q := range []catalog.Query{&catalog.NodesQuery{}, &catalog.HealthServiceQuery{Service: "WEB", Mesh: true},
			&catalog.ServiceNodesQuery{Service: "Web" + catalog.ProxySuffix}, &catalog.ServiceChecksQuery{Service: "db"}} {
			all = append(all, &catalog.PeerQuery{Peer: peer, Query: q})
		}
	}
	return all
}
