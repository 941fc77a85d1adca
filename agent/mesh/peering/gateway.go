package peering

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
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
	gateways, used, err := k.gateways(ctx)
	if err != nil {
		return nil, err
	}
	if !used {
		return k.serverAddresses(ctx)
	}
	if len(gateways) == 0 {
		return nil, errNoGate
	}
	var all []string
	for _, g := range gateways {
		all = append(all, addressOf(g.Service.WithWANAddress(), g.Node.WithWANAddress()))
	}
	return all, nil
}

// serverAddresses are the WAN addresses of the servers, and then their LAN addresses: only a peer can find out which of
// them it reaches. For a server that is in no WAN pool, only the catalog has the WAN address.
func (k *Keeper) serverAddresses(ctx context.Context) ([]string, error) {
	all, err := k.cfg.Addresses(ctx)
	if err != nil || len(all) == 0 {
		return nil, cmp.Or(err, errNoPort)
	}
	servers, _, err := read[[]*catalog.CheckServiceNode](ctx, k,
		&catalog.HealthServiceQuery{Service: catalog.ConsulServiceName})
	wan := map[string]string{}
	for _, s := range servers {
		port := s.Service.Meta["grpc_tls_port"]
		wan[net.JoinHostPort(s.Node.Address, port)] = net.JoinHostPort(s.Node.WithWANAddress().Address, port)
	}
	var translated []string
	for _, address := range all {
		translated = append(translated, cmp.Or(wan[address], address))
	}
	return union(translated, all), err
}

// union returns the addresses of both lists in their order, each once.
func union(first, second []string) (all []string) {
	seen := map[string]bool{}
	for _, address := range slices.Concat(first, second) {
		if !seen[address] {
			seen[address], all = true, append(all, address)
		}
	}
	return all
}

// exits are the mesh gateways through which this cluster dials others, if the entry mesh says so.
func (k *Keeper) exits(ctx context.Context) (all []string) {
	gateways, _, _ := k.gateways(ctx) // without any, it dials directly
	for _, g := range gateways {
		all = append(all, addressOf(g.Service, g.Node))
	}
	return all
}

func addressOf(s *catalog.NodeService, n *catalog.Node) string {
	return net.JoinHostPort(cmp.Or(s.Address, n.Address), strconv.Itoa(s.Port))
}

// gateways tells whether peerings use the mesh gateways, and lists them if so.
func (k *Keeper) gateways(ctx context.Context) (all []*catalog.CheckServiceNode, used bool, err error) {
	entries, _, err := read[[]*catalog.ConfigEntry](ctx, k, meshEntry())
	if err != nil || len(entries) == 0 {
		return nil, false, err
	}
	if mesh, ok := entries[0].Entry().(*entry.Mesh); !ok || mesh.Peering == nil || !mesh.Peering.PeerThroughMeshGateways {
		return nil, false, nil
	}
	all, _, err = read[[]*catalog.CheckServiceNode](ctx, k, &catalog.MeshGatewaysQuery{})
	return all, true, err
}

func meshEntry() catalog.Query {
	return &catalog.ConfigEntriesQuery{Kind: "mesh", Name: "mesh", One: true}
}
