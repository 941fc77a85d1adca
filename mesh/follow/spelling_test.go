package follow

import (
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
