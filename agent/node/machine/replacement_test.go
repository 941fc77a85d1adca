package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
)

// atFormat returns an empty machine whose data has a format level.
func atFormat(t *testing.T, format uint8) *Machine {
	m := machineOn(t, newDisks())
	_, err := m.Apply(command(m, wire.AppendLevels(nil, &wire.Levels{Allowed: format, Final: true})))
	require.NoError(t, err)
	return m
}

func answerOf(t *testing.T, m *Machine, q catalog.Query) catalog.Answer {
	a, _, err := m.Read(q)
	require.NoError(t, err)
	return a
}

// edge registers the instance with that ID and name.
func edge(kind, destination string) catalog.Command {
	s := &catalog.NodeService{Service: "edge", Kind: kind}
	s.Proxy = (&catalog.ProxyConfig{DestinationServiceName: destination}).Proxy()
	return &catalog.Register{Node: "n", Address: "192.0.2.1", Service: s}
}

func edgeEntry(kind, fields string) catalog.Command { return entryOf(kind, "edge", fields) }

func TestAReplacedGatewayLeavesItsLists(t *testing.T) {
	t.Parallel()
	entries := map[string]string{catalog.KindTerminatingGateway: `"Services":[{"Name":"db"}]`,
		catalog.KindIngressGateway: `"Listeners":[{"Port":80,"Protocol":"tcp","Services":[{"Name":"db"}]}]`}
	for kind, q := range map[string]catalog.Query{
		catalog.KindTerminatingGateway: &catalog.HealthServiceQuery{Service: "db", Mesh: true},
		catalog.KindIngressGateway:     &catalog.HealthServiceQuery{Service: "db", Ingress: true},
		catalog.KindMeshGateway:        &catalog.MeshGatewaysQuery{},
	} {
		for _, format := range []uint8{level.Concord4, level.Concord5} {
			m := atFormat(t, format)
			if fields, ok := entries[kind]; ok {
				require.Empty(t, do(t, m, edgeEntry(kind, fields)).Err)
			}
			index := do(t, m, edge(kind, "")).Index
			require.Len(t, answerOf(t, m, q).Value, 1, kind)
			if replaced := do(t, m, edge("", "")); format >= level.Concord5 { // concord.4 stores no index for it
				index = replaced.Index
			}
			require.Empty(t, answerOf(t, m, q).Value, kind)
			require.Equal(t, index, answerOf(t, m, q).Index, "%s at level %d", kind, format)
		}
	}
}

// A template of a prepared query can yield that name.
func TestNoGatewayLeadsToAnEmptyName(t *testing.T) {
	t.Parallel()
	m := atFormat(t, level.Concord4)
	do(t, m, edgeEntry(catalog.KindTerminatingGateway, `"Services":[{"Name":"db"}]`))
	do(t, m, edge(catalog.KindTerminatingGateway, ""))
	require.Empty(t, answerOf(t, m, &catalog.HealthServiceQuery{Mesh: true}).Value)
}

// The two names are equal for strings.EqualFold, but not in lower case.
func TestAProxyLeavesAServiceWithASimilarName(t *testing.T) {
	t.Parallel()
	m, q := atFormat(t, level.Concord5), &catalog.HealthServiceQuery{Service: "σ", Mesh: true}
	do(t, m, edge(catalog.KindProxy, "σ"))
	require.Len(t, answerOf(t, m, q).Value, 1)
	do(t, m, edge(catalog.KindProxy, "ς"))
	require.Empty(t, answerOf(t, m, q).Value)
}

func TestABootstrapReplacesNoToken(t *testing.T) {
	t.Parallel()
	const id = "1111111-2222-4333-8444-555555555555"
	m := atFormat(t, level.Concord5)
	do(t, m, &catalog.WriteToken{Token: catalog.Token{AccessorID: "a" + id, SecretID: "b" + id}, Create: true})
	refused := do(t, m, &catalog.BootstrapACL{Token: catalog.Token{AccessorID: "a" + id, SecretID: "c" + id}})
	require.Contains(t, refused.Err, "already in use")
}

func TestTheChangesOfAMergedListFollowTheEntries(t *testing.T) {
	t.Parallel()
	m := atFormat(t, level.Concord5)
	q := &catalog.SinceQuery{Query: &catalog.ServiceNodesQuery{Service: "edge", Merged: true}}
	q.Since = do(t, m, edge(catalog.KindProxy, "edge")).Index
	do(t, m, edgeEntry("service-defaults", `"Protocol":"grpc"`))
	changed := answerOf(t, m, q).Value.(*catalog.Changes).Changed.([]*catalog.ServiceNode)
	require.Len(t, changed, 1)
	require.Contains(t, changed[0].ServiceProxy, "grpc")
}
