package follow

import (
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/mesh/state"
)

// addSpellings notes how the instances behind a terminating gateway spell a target that is in lower case. The gateway's
// wildcard has its certificate for such a spelling, and Envoy compares that exactly. Releases up to concord.5 had it
// for the name in lower case, so upstreams of that time rely on it.
func (b *builder) addSpellings(p *state.Proxy, up *state.Upstream, t *entry.ChainTarget) {
	if t.Peer != "" || b.plain() || t.Service != strings.ToLower(t.Service) {
		return
	}
	datacenter := t.Datacenter
	if datacenter == p.Datacenter {
		datacenter = ""
	}
	if !derive(b.readOffers(datacenter, t.Service), "leads out", func(list []*catalog.CheckServiceNode) bool {
		return slices.ContainsFunc(list, leadsOut)
	}) {
		return
	}
	from := b.read(datacenter, &catalog.HealthServiceQuery{Service: t.Service})
	names := derive(from, "capitals", func(list []*catalog.CheckServiceNode) (names []string) {
		for _, i := range list {
			if name := i.Service.Service; name != t.Service {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		return slices.Compact(names)
	})
	if len(names) == 0 {
		return
	}
	if up.Spellings == nil {
		up.Spellings = map[string][]string{}
	}
	up.Spellings[t.ID] = names
}
