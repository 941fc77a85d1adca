package sim

import (
	"slices"

	"concord/catalog"
	"concord/internal/prng"
)

// queryChoice says which queries a run evaluates after each entry.
type queryChoice uint8

const (
	someQueries queryChoice = iota // all of them would double its time
	everyQuery                     // in the primary datacenter
	noQueries                      // its lists are long
)

// sampledQueries is the number of someQueries.
const sampledQueries = 4

// checkedQueries are those that a datacenter evaluates after each entry.
func (w *World) checkedQueries() (some []catalog.Query) {
	all := allQueries()
	if w.common.queries == everyQuery && w == w.worlds[0] {
		return all
	}
	if w.common.queries == noQueries || w.run.writesBulk() {
		return nil
	}
	r := prng.New(w.Options.Seed).Fork("queries/" + w.Options.Preset)
	for range sampledQueries {
		some = append(some, all[r.IntN(len(all))])
	}
	return some
}

// allQueries has each kind of query that can be watched, in each form that has other topics.
func allQueries() []catalog.Query {
	return slices.Concat(keyQueries(), registryQueries(), meshQueries(), accessQueries())
}

func keyQueries() []catalog.Query {
	all := []catalog.Query{&catalog.KVKeysQuery{Separator: "/"}, &catalog.LockDelaysQuery{}, &catalog.KeyTTLsQuery{},
		&catalog.LocksQuery{}, &catalog.SessionsQuery{}, &catalog.SessionsQuery{ID: editedID(0)},
		&catalog.SessionsQuery{Node: editedNodes[0]}, &catalog.HistoryConfigQuery{}}
	for _, key := range []string{"k", editedKeys[0], editedKeys[1], editedKeys[2]} {
		all = append(all, &catalog.KVGetQuery{Key: key}, &catalog.KVListQuery{Prefix: key},
			&catalog.KVKeysQuery{Prefix: key}, &catalog.KVKeysQuery{Prefix: key, Separator: "/"})
	}
	return all
}

func registryQueries() []catalog.Query {
	node, name, tags := editedNodes[0], editedServices[0], editedTags[:1]
	all := []catalog.Query{&catalog.NodeServicesQuery{Node: node}, &catalog.NodeServicesQuery{Node: editedID(0)},
		&catalog.NodeChecksQuery{Node: node}, &catalog.OverviewQuery{}, &catalog.OverviewQuery{Node: node},
		&catalog.UsageQuery{}, &catalog.CoordinatesQuery{}, &catalog.CoordinateQuery{Node: "server-0"},
		&catalog.ServiceNodesQuery{Service: name, Tags: tags}, &catalog.HealthServiceQuery{Service: name, Tags: tags},
		&catalog.HealthServiceQuery{Service: editedServices[1], PassingOnly: true},
		&catalog.HealthServiceQuery{Service: "local"}, &catalog.StateChecksQuery{State: catalog.HealthAny, OfNodes: true},
		&catalog.PreparedQueries{}, &catalog.FindQuery{Name: name, Explain: true}, &catalog.AutopilotQuery{}}
	for _, meta := range []map[string]string{nil, {"rack": editedTags[0]}} {
		all = append(all, &catalog.NodesQuery{NodeMeta: meta}, &catalog.ServicesQuery{NodeMeta: meta},
			&catalog.InstancesQuery{NodeMeta: meta}, &catalog.ServiceNodesQuery{Service: name, NodeMeta: meta},
			&catalog.HealthServiceQuery{Service: name, NodeMeta: meta},
			&catalog.ServiceChecksQuery{Service: name, NodeMeta: meta},
			&catalog.StateChecksQuery{State: catalog.HealthWarning, NodeMeta: meta})
	}
	return all
}

func meshQueries() []catalog.Query {
	name := editedServices[0]
	return []catalog.Query{&catalog.ServiceNodesQuery{Service: name, Mesh: true},
		&catalog.HealthServiceQuery{Service: name, Mesh: true}, &catalog.HealthServiceQuery{Service: name, Ingress: true},
		&catalog.HealthServiceQuery{Service: catalog.KindProxy, Merged: true},
		&catalog.NodeServicesQuery{Node: editedNodes[0], Merged: true}, &catalog.MeshGatewaysQuery{},
		&catalog.InstancesQuery{Mesh: true}, &catalog.InstancesQuery{Mesh: true, ByNode: true},
		&catalog.GatewayServicesQuery{Gateway: catalog.KindTerminatingGateway}, &catalog.BindingsQuery{},
		&catalog.ConfigEntriesQuery{Kind: "service-defaults"}, &catalog.ConfigChangesQuery{},
		&catalog.ConfigEntriesQuery{Kind: "service-resolver", Name: name, One: true}, &catalog.IntentionsQuery{},
		&catalog.ChainQuery{Service: name, Datacenter: "dc1"}, &catalog.VirtualRangesQuery{},
		&catalog.AuthorityQuery{}, &catalog.AuthorityConfigQuery{}, &catalog.RootsQuery{},
		&catalog.PeeringsQuery{}, &catalog.ExportedQuery{}, &catalog.ExportQuery{Service: name},
		&catalog.ImportedQuery{Peer: otherCluster}, &catalog.RoutingQuery{Peer: otherCluster, Service: name},
		&catalog.PeerQuery{Peer: otherCluster, Query: &catalog.InstancesQuery{}},
		&catalog.PeerQuery{Peer: otherCluster, Query: &catalog.HealthServiceQuery{Service: name}},
		&catalog.TrustQuery{Peer: otherCluster}, &catalog.TrustQuery{Service: name, Datacenter: "dc1"}}
}

func accessQueries() []catalog.Query {
	return []catalog.Query{&catalog.TokensQuery{}, &catalog.PoliciesQuery{}, &catalog.RolesQuery{},
		&catalog.RightsQuery{Client: catalog.Client{Token: catalog.Fingerprint(replicaSecret(0)), Datacenter: "dc1"}},
		&catalog.ACLChangesQuery{Tokens: true}, &catalog.AuthMethodsQuery{}, &catalog.BindingRulesQuery{}}
}
