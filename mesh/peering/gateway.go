package peering

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"

	"concord/catalog"
	"concord/catalog/entry"
)

var (
	errNoPort = errors.New("other clusters cannot reach the servers: set ports.grpc_tls on them")
	errNoGate = errors.New("the mesh config entry sets PeerThroughMeshGateways, and there is no mesh gateway: " +
		"start one")
)

// addresses are where other clusters reach the servers: directly, or through mesh gateways if the entry mesh says so.
func (k *Keeper) addresses(ctx context.Context) ([]string, error) {
	entries, _, err := read[[]*catalog.ConfigEntry](ctx, k, &catalog.ConfigEntriesQuery{Kind: "mesh", Name: "mesh",
		One: true}, 0, 0)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 || !throughGateways(entries[0]) {
		all, err := k.cfg.Addresses(ctx)
		if err == nil && len(all) == 0 {
			err = errNoPort
		}
		return all, err
	}
	gateways, _, err := read[[]*catalog.CheckServiceNode](ctx, k, &catalog.MeshGatewaysQuery{}, 0, 0)
	if err == nil && len(gateways) == 0 {
		err = errNoGate
	}
	var all []string
	for _, g := range gateways {
		at := g.Service.WithWANAddress()
		all = append(all, net.JoinHostPort(cmp.Or(at.Address, g.Node.WithWANAddress().Address), strconv.Itoa(at.Port)))
	}
	return all, err
}

func throughGateways(e *catalog.ConfigEntry) bool {
	mesh, ok := e.Entry().(*entry.Mesh)
	return ok && mesh.Peering != nil && mesh.Peering.PeerThroughMeshGateways
}
