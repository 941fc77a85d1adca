package endpoint

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
)

func FuzzServiceIn(f *testing.F) {
	f.Add("spiffe://1.consul/ns/default/dc/dc1/svc/web")
	f.Add("spiffe://1.consul/ap/a/ns/team/dc/dc1/svc/a%2Fb")
	f.Add("spiffe://1.consul/agent/client/dc/dc1/id/n")
	f.Fuzz(func(t *testing.T, text string) {
		cost.Below(t, func() {
			who, err := serviceIn(text)
			if err != nil {
				return
			}
			again := "spiffe://x/ns/" + url.PathEscape(who.Namespace) + "/dc/a/svc/" + url.PathEscape(who.Name)
			same, err := serviceIn(again)
			require.NoError(t, err, again)
			require.Equal(t, []string{who.Namespace, who.Name}, []string{same.Namespace, same.Name})
		})
	})
}
