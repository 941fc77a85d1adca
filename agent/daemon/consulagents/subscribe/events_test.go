package subscribe

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog"
	"concord/internal/test/cost"
)

// A client that has one list and applies the changes has the other list, and hears nothing about what stayed.
func TestChanges(t *testing.T) {
	t.Parallel()
	type name struct{ node, id string }
	names := rapid.Custom(func(t *rapid.T) name {
		part := rapid.SampledFrom([]string{"a", "A", "ab", "b", "a/b"})
		return name{part.Draw(t, "node"), part.Draw(t, "id")}
	})
	encoded := func(ports map[name]int, earlier encoding) encoding {
		var list []*catalog.CheckServiceNode
		for n, port := range ports {
			i := &catalog.CheckServiceNode{Node: &catalog.Node{Node: n.node},
				Service: &catalog.NodeService{ID: n.id, Port: port, Meta: map[string]string{"a": "1", "b": "2", "c": "3"}}}
			for _, old := range earlier.instances {
				if reflect.DeepEqual(old, i) {
					i = old
				}
			}
			list = append(list, i)
		}
		return encoding{list, registrations(list, nil, earlier)}
	}
	rapid.Check(t, func(t *rapid.T) {
		lists := rapid.MapOf(names, rapid.IntRange(1, 2))
		from, to := lists.Draw(t, "from"), lists.Draw(t, "to")
		has, removing := maps.Clone(from), false
		before := encoded(from, encoding{})
		after := encoded(to, before)
		require.Equal(t, encoded(to, encoding{}).list, after.list, "the earlier list only saves work")
		for _, event := range changes(before.list, after.list).List(batchEvents) {
			update := event.Message(serviceHealth)
			node, id := namesOf(update.Message(updateInstance))
			n, port := name{string(node), string(id)}, int(update.Message(updateInstance).Message(2).Uint(7))
			require.NotEqual(t, has[n], port)
			if update.Uint(updateOp) == opDeregister {
				delete(has, n)
				removing = true
			} else {
				require.False(t, removing)
				has[n] = port
			}
		}
		require.Equal(t, to, has)
	})
}

func TestOnlyChangedInstancesAreEncodedAgain(t *testing.T) {
	var list []*catalog.CheckServiceNode
	for i := range 100 {
		list = append(list, &catalog.CheckServiceNode{Node: &catalog.Node{Node: fmt.Sprint("n", i)},
			Service: &catalog.NodeService{ID: "web"}, Checks: []*catalog.HealthCheck{{Status: catalog.HealthPassing}}})
	}
	earlier := encoding{slices.Clone(list), registrations(list, nil, encoding{})}
	list[50] = &catalog.CheckServiceNode{Node: list[50].Node, Service: list[50].Service}
	whole := testing.AllocsPerRun(1, func() { registrations(list, nil, encoding{}) })
	require.Less(t, testing.AllocsPerRun(1, func() { registrations(list, nil, earlier) }), whole/10)
}

func FuzzRequest(f *testing.F) {
	f.Add([]byte(fields{}.WithUint(1, topicHealth).WithUint(4, 7).With(10, fields{}.WithText(1, "web"))))
	f.Add([]byte{0x0b, 0x0b, 0x0b, 0x0c})
	f.Fuzz(func(t *testing.T, p []byte) {
		if r := fields(p); len(p) <= maxRequest {
			cost.Below(t, func() {
				if r.Valid() {
					_, _ = parseSubscription(r)
					r.TextMap(5)
				}
			})
		}
	})
}
