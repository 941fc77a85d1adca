package httpapi

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
)

// Official clients always name the partition. There is only one.
func TestPartitionsOfPeerings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fields string
		status int
		want   string
	}{
		{`"Partition":""`, 200, "a token"},
		{`"Partition":"Default"`, 200, "a token"},
		{`"Partition":"other"`, 500, "Partitions are a Consul Enterprise feature"},
		{`"Meta":{"a":"` + strings.Repeat("x", 513) + `"}`, 500, "Value is too long"},
	} {
		f := &fake{resp: &wire.Response{Reply: &wire.Reply{Token: "a token"}}}
		w := serveFor(t.Context(), Config{Config: endpoint.Config{Peering: true}}, f, "POST", "/v1/peering/token", `{"PeerName":"east",`+c.fields+`}`)
		require.Equal(t, c.status, w.Code, c.fields)
		require.Contains(t, w.Body.String(), c.want)
	}
}
