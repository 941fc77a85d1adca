package doctor

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/level"
)

var borderRule = rule{"border-permission", Note,
	"A datacenter with ACLs and the data format of concord.7 has a mesh gateway, or an exported service that leads to " +
		"a service which is not exported.", crossedBorders, nil,
	"These keep working. Deregister a gateway that you do not know, and change a config entry that you did not intend. " +
		"Give mesh:write to the tokens that will register a mesh gateway under a new name or in a new datacenter, or " +
		"that delete such config entries and write them again."}

func crossedBorders(c *cluster) []string {
	if !c.links.beforeBorders {
		return nil
	}
	return slices.Concat(c.links.gateways, c.links.beyond)
}

// checkGateways lists the mesh gateways of a cluster that may have accepted them without mesh:write.
func (l *links) checkGateways(ctx context.Context, api API, v *view) {
	l.beforeBorders = v.self.DebugConfig.ACLsEnabled && level.Before(v.upgrade.Format, level.Name(catalog.SinceBorders))
	if !l.beforeBorders {
		return
	}
	var names map[string][]string
	filter := url.Values{"filter": {fmt.Sprintf("ServiceKind == %q", catalog.KindMeshGateway)}}
	_ = getPart(ctx, api, "/v1/catalog/services", filter, &names) // other findings report the cause
	for _, name := range slices.Sorted(maps.Keys(names)) {
		l.gateways = append(l.gateways, fmt.Sprintf("%s is a mesh gateway, and so carries the calls of all services.", name))
	}
}

// export is an element of /v1/exported-services.
type export struct {
	Service   string
	Consumers struct{ Peers []string }
}

// checkTargets finds the services that peers reach only through the chain of an exported service. view may be nil.
func (l *links) checkTargets(all []export, e *export, view *entry.Chain) {
	if view == nil {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(view.Targets)) {
		target, peers := view.Targets[id].Service, slices.Clone(e.Consumers.Peers)
		for _, other := range all {
			if strings.EqualFold(other.Service, target) {
				peers = slices.DeleteFunc(peers, func(peer string) bool { return slices.Contains(other.Consumers.Peers, peer) })
			}
		}
		text := fmt.Sprintf("%s leads to %s, which is not exported to %s.", e.Service, target, strings.Join(peers, ", "))
		if len(peers) > 0 && !slices.Contains(l.beyond, text) {
			l.beyond = append(l.beyond, text)
		}
	}
}
