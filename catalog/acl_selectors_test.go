package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
)

// selecting are all queries that select by metadata or tags, with a guess at these.
func selecting(guess string) []Query {
	meta, tags := map[string]string{"rack": guess}, []string{guess}
	return []Query{
		&NodesQuery{meta}, &ServicesQuery{meta}, &InstancesQuery{NodeMeta: meta},
		&ServiceNodesQuery{Service: "web", NodeMeta: meta}, &ServiceNodesQuery{Service: "web", Tags: tags},
		&ServiceNodesQuery{Service: "web", Tags: tags, Mesh: true},
		&HealthServiceQuery{Service: "web", NodeMeta: meta}, &HealthServiceQuery{Service: "web", Tags: tags},
		&HealthServiceQuery{Service: "web", NodeMeta: meta, Mesh: true},
		&ServiceChecksQuery{Service: "web", NodeMeta: meta}, &StateChecksQuery{State: HealthAny, NodeMeta: meta},
		&NearQuery{Node: "n", Query: &NodesQuery{meta}}, &SinceQuery{Query: &NodesQuery{meta}},
	}
}

// A right guess about a hidden record gets the same response as a wrong one.
func TestSelectorsTellNothingOfHiddenRecords(t *testing.T) {
	t.Parallel()
	m, r := newMachine(), withService("n", "web", "right")
	r.NodeMeta, r.Check = map[string]string{"rack": "right"}, &HealthCheck{CheckID: "c", ServiceID: "web"}
	r.Service.Connect.Native = true
	m.apply(t, 10, r)
	reader := func(kinds ...acl.Resource) *Rights {
		rules := acl.NewRules()
		for _, kind := range kinds {
			rules.AddPrefix(kind, "", acl.Rule{Policy: acl.MayRead})
		}
		return NewRights("a client", false, rules)
	}
	for i, right := range selecting("right") {
		wrong := selecting("wrong")[i]
		found, missed := m.run(t, right), m.run(t, wrong)
		require.NotEqual(t, found.Value, missed.Value, "%#v", right)
		for _, rights := range []*Rights{reader(), reader(acl.Service)} {
			a, errA := Redact(rights, time.Now(), right, found)
			b, errB := Redact(rights, time.Now(), wrong, missed)
			require.Equal(t, errB, errA, "%#v", right)
			require.Equal(t, b, a, "%#v", right)
		}
		whole, err := Redact(reader(acl.Node, acl.Service), time.Now(), right, found)
		require.NoError(t, err)
		require.Equal(t, found, whole, "%#v", right)
	}
}
