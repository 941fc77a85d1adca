package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
)

// A token learns neither where a hidden service runs, nor whether a hidden proxy has an upstream.
func TestNarrowOverviewHidesInstances(t *testing.T) {
	t.Parallel()
	rules := acl.NewRules()
	rules.AddPrefix(acl.Node, "", acl.Rule{Policy: acl.MayRead})
	rules.AddPrefix(acl.Service, "web", acl.Rule{Policy: acl.MayRead})
	hidden := []*NodeOverview{{Node: &Node{Node: "n"}, Services: []*NodeService{{Service: "secret"}}}}
	for _, c := range []struct {
		query *OverviewQuery
		found []*NodeOverview
	}{
		{&OverviewQuery{Services: []string{"secret"}}, hidden},
		{&OverviewQuery{Around: "web"}, hidden},
		{&OverviewQuery{Around: "web"}, []*NodeOverview{}},
	} {
		a, err := Redact(NewRights("someone", false, rules), time.Time{}, c.query, Answer{Value: c.found})
		require.NoError(t, err)
		require.Empty(t, a.Value, c.query)
		require.True(t, a.Filtered, c.query)
	}
}

func TestProxiesAreFoundByEverySpelling(t *testing.T) {
	t.Parallel()
	for upstream, asked := range map[string]string{"db": "DB", "a<b": "a<b", `a"b`: `a"b`, "Ä": "ä"} {
		c := ProxyConfig{DestinationServiceName: "web", Upstreams: []Upstream{{DestinationName: upstream}}}
		require.True(t, mayName([]byte(c.Proxy()), []byte(asked)), upstream)
	}
	c := ProxyConfig{DestinationServiceName: "web", Upstreams: []Upstream{{DestinationName: "db2"}}}
	require.False(t, mayName([]byte(c.Proxy()), []byte("db")))
}

func TestUsageCountsNativeInstancesWithPorts(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	for id, ports := range map[string]Ports{"plain": nil, "named": {{"http", 1, true}, {"admin", 2, false}}} {
		r := node("n")
		r.Service = &NodeService{ID: id, Service: "Web", Port: 1, Ports: ports, Mesh: Mesh{Connect: Connect{Native: true}}}
		require.NoError(t, Prepare(r))
		s.do(r)
	}
	s.do(withService("n", "web"))
	u, _ := ask[*Usage](s, &UsageQuery{})
	require.Equal(t, [2]uint64{3, 2}, [2]uint64{u.Instances, u.Native})
}
