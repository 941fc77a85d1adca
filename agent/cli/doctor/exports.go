package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"concord/catalog/entry"
)

// checkExports finds the parts of discovery chains that peers do not get.
func (l *links) checkExports(ctx context.Context, api API) {
	read := func(path string, to any) {
		if errors.Is(get(ctx, api, path, nil, to), errDenied) {
			l.unchecked = []string{"The exported services were not checked, because the token lacks mesh:read or " +
				"service:read."}
		}
	}
	var exported []export
	if read("/v1/exported-services", &exported); len(exported) == 0 {
		return
	}
	routed := map[string]bool{}
	for _, kind := range []string{"service-router", "service-splitter", "service-resolver"} {
		var entries []struct{ Name string }
		read("/v1/config/"+kind, &entries)
		for _, e := range entries {
			routed[strings.ToLower(e.Name)] = true
		}
	}
	for _, e := range exported {
		var body struct{ Chain *entry.Chain }
		if routed[strings.ToLower(e.Service)] {
			read("/v1/discovery-chain/"+e.Service, &body)
		}
		if body.Chain == nil {
			continue
		}
		view, omitted, _ := body.Chain.ForPeers()
		if l.checkTargets(exported, &e, view); len(omitted) > 0 {
			l.exports = append(l.exports, fmt.Sprintf("Peers that call %s ignore %s.", e.Service,
				strings.Join(omitted, ", and ")))
		}
	}
}

func partialExports(c *cluster) []string { return c.links.exports }

func ignoredPeerRoutes(v *view) string {
	n, _ := v.gauge("mesh.peer_routes_ignored")
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%.0f of the proxies at %s send calls to a peer's service without its routes and splits.", n,
		v.name())
}
