package follow

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/entry"
)

func TestUpstreamInLowerCaseKnowsTheSpellingAtTheGateway(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		a.apply(&catalog.Register{Node: "n3", Address: "10.0.0.3", Service: &catalog.NodeService{Service: "API", Port: 80}})
		v := follow(t, a.f, Key{ID: "web-proxy"})
		require.Empty(t, after(time.Second, v).Upstreams[0].Spellings, "no gateway stands for that instance")
		a.apply(&catalog.Register{Node: "n4", Address: "10.0.0.4",
			Service: &catalog.NodeService{Kind: catalog.KindTerminatingGateway, Service: "gate", Port: 1}})
		a.write(&entry.TerminatingGateway{Head: headOf(catalog.KindTerminatingGateway, "gate"),
			Services: []entry.LinkedService{{Name: "*"}}})
		require.Equal(t, map[string][]string{apiTarget: {"API"}}, after(time.Minute, v).Upstreams[0].Spellings)
	})
}

// A caller accepts each spelling that a server may give to a service behind a wildcard.
func TestACallerAcceptsTheSpellingsOfAWildcard(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		a.apply(&catalog.Register{Node: "n3", Address: "10.0.0.3", Service: &catalog.NodeService{Service: "Billing", Port: 80}})
		a.apply(&catalog.Register{Node: "n4", Address: "10.0.0.4",
			Service: &catalog.NodeService{Kind: catalog.KindTerminatingGateway, Service: "gw", Port: 1}})
		a.write(&entry.TerminatingGateway{Head: headOf(catalog.KindTerminatingGateway, "gw"),
			Services: []entry.LinkedService{{Name: "*"}}})
		a.write(&entry.ServiceResolver{Head: headOf("service-resolver", "api"), Redirect: &entry.Redirect{Service: "Billing"}})
		caller := after(time.Minute, follow(t, a.f, Key{ID: "web-proxy"})).Upstreams[0]
		require.Equal(t, [][]string{{"billing"}}, slices.Collect(maps.Values(caller.Spellings)))

		a.gateway(catalog.KindTerminatingGateway)
		v := follow(t, a.f, Key{ID: "gw"})
		certified := func() (names []string) {
			for _, s := range after(time.Minute, v).Terminating.Services {
				names = append(names, s.Leaf.Service)
			}
			return names
		}
		require.Contains(t, certified(), "Billing")
	})
}
