package envoy

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The service learns of one caller: the one whose certificate its proxy has seen. That holds for a caller that connects
// without a proxy of its own, too. A terminating gateway names no caller.
func TestNoForgedCaller(t *testing.T) {
	withBoth(t, func(t *testing.T, v *live) {
		ways := v.ways("http")
		v.start()
		api, exit := v.all[0], v.all[1]
		exitName := exit.Exits(exit.Terminating.Services[0])[0].Names[0]
		for want, callers := range [][]*caller{
			0: {v.plain(ways["terminating"]), v.from("web", loopbackAt(exit.Registration.Port), exitName)},
			1: {v.plain(ways["sidecar"]), v.plain(ways["ingress"]), v.plain(ways["api"]),
				v.from("web", loopbackAt(api.Registration.Port), "")},
		} {
			for _, c := range callers {
				const forged = "X-Forwarded-Client-Cert: URI=spiffe://live.consul/ns/default/dc/dc1/svc/admin"
				status, body := c.get("/", forged, forged)
				require.Equal(t, http.StatusOK, status, body)
				told := strings.Join(c.answer.Values("Got-X-Forwarded-Client-Cert"), ",")
				require.NotContains(t, told, "svc/admin")
				require.Equal(t, want, strings.Count(told, "URI="), told)
			}
		}
	})
}
