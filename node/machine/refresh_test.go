package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func checked(node, status string) *catalog.Register {
	return &catalog.Register{Node: node, Address: "192.0.2.1", Service: &catalog.NodeService{Service: "web"},
		Check: &catalog.HealthCheck{CheckID: "c", ServiceID: "web", Status: status}}
}

// current reads the instances, and compares them with those of a whole evaluation.
func current(t *testing.T, m *Machine) []*catalog.CheckServiceNode {
	got, _, err := m.Read(lookup)
	require.NoError(t, err)
	want, _, err := m.evaluate(lookup)
	require.NoError(t, err)
	require.Equal(t, want.Index, got.Index)
	require.Equal(t, want.Value, got.Value)
	return got.Value.([]*catalog.CheckServiceNode)
}

func TestOnlyChangedNodesAreReadAgain(t *testing.T) {
	t.Parallel()
	m := machineOn(t, newDisks())
	for i := range 9 {
		do(t, m, checked(fmt.Sprint("n", i), catalog.HealthPassing))
	}
	before := current(t, m)
	do(t, m, checked("n2", catalog.HealthCritical))
	do(t, m, &catalog.Register{Node: "N4", Address: "192.0.2.2"})
	do(t, m, &catalog.Register{Node: "n5", SkipNodeUpdate: true, Check: &catalog.HealthCheck{CheckID: "of-node"}})
	do(t, m, &catalog.Deregister{Node: "n7"})
	do(t, m, checked("n70", catalog.HealthPassing))
	for i, now := range current(t, m) {
		require.Equal(t, i != 2 && i != 4 && i != 5 && i != 7, now == before[i], now.Node.Node)
	}
}

func TestNoBaseOutlivesItsState(t *testing.T) {
	t.Parallel()
	from := machineOn(t, newDisks())
	for _, node := range []string{"a", "b", "c"} {
		do(t, from, checked(node, catalog.HealthPassing))
	}
	for name, replace := range map[string]func(*Machine){
		"restore": func(m *Machine) {
			for _, c := range save(t, from, "save").steps("restore", 1) {
				step(t, m, c)
			}
		},
		"snapshot": func(m *Machine) { receive(t, m, chunks(t, from, "follower")) },
	} {
		m := machineOn(t, newDisks())
		do(t, m, checked("old", catalog.HealthPassing))
		require.Len(t, current(t, m), 1, name)
		replace(m)
		require.Len(t, current(t, m), 3, name)
	}
}

// A reader's snapshot may lack a command that was noted before the reader asked for a base.
func TestAListFromBeforeTheNotesIsNoBase(t *testing.T) {
	t.Parallel()
	var all bases
	all.reset(1)
	all.note(2, catalog.Topics(lookup))
	all.get("web", lookup, 1)
	all.put("web", 1, []*catalog.CheckServiceNode{})
	list, _ := all.get("web", lookup, 2)
	require.Nil(t, list)
}

func TestBasesAreBounded(t *testing.T) {
	t.Parallel()
	var all bases
	all.reset(1)
	list := make([]*catalog.CheckServiceNode, maxBases/10)
	for i := range 30 {
		all.get(fmt.Sprint(i), lookup, 1)
		all.put(fmt.Sprint(i), 1, list)
	}
	require.Len(t, all.byKey, 9)
	for i := range len(list) + spareNodes + 1 {
		all.note(2, append(catalog.Topics(lookup), catalog.Topic{Kind: catalog.TopicNode, Name: fmt.Sprint(i)}))
	}
	require.Empty(t, all.byKey, "nobody asks, and all nodes have changed")
	require.Zero(t, all.weight)
}
