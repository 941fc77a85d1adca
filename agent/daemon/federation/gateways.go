package federation

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// maxTag bounds the tag with the gateways, since all tags of a member have swim.MaxTags bytes.
const maxTag = 200

// SetOwn takes the mesh gateways of this datacenter, and returns the tag that names those that lead to its servers. If
// they do not all fit, healthy ones go first. Others are named, too: a new gateway works before its check passes.
func (w *Ways) SetOwn(gateways []*catalog.CheckServiceNode) (tag string) {
	byHealth := map[bool][]string{}
	for _, g := range gateways {
		if e := state.EndpointOf(g, true, false); g.Service.ExposesServers() && !strings.ContainsAny(e.Address, " \t\r\n") {
			byHealth[e.Healthy] = append(byHealth[e.Healthy], net.JoinHostPort(e.Address, strconv.Itoa(e.Port)))
		}
	}
	var named []string
	room := maxTag
	for _, at := range append(byHealth[true], byHealth[false]...) {
		if len(at) < room && !slices.Contains(named, at) {
			named, room = append(named, at), room-len(at)-1
		}
	}
	slices.Sort(named)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.own = strings.Join(named, " ")
	return w.own
}
