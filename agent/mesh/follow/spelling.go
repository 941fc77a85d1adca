package follow

import (
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// addSpellings notes the other spellings of a target that a terminating gateway's wildcard may have its certificate for,
// because Envoy compares that exactly. It is that of an instance, or lower case, which servers of concord.7 may give it.
func (b *builder) addSpellings(p *state.Proxy, up *state.Upstream, t *entry.ChainTarget) {
	if t.Peer != "" || b.plain() {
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
	names := derive(from, "spellings", func(list []*catalog.CheckServiceNode) (names []string) {
		for _, i := range list {
			names = append(names, i.Service.Service, strings.ToLower(i.Service.Service))
		}
		slices.Sort(names)
		return slices.Compact(names)
	})
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == t.Service })
	if len(names) == 0 {
		return
	}
	if up.Spellings == nil {
		up.Spellings = map[string][]string{}
	}
	up.Spellings[t.ID] = names
}
