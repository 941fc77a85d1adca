package peering

import (
	"context"
	"slices"

	"concord/catalog"
	messages "concord/wire"
)

// writeImported stores the instances of a service of another cluster. During an upgrade, servers refuse named ports.
// Then it stores the default ports alone, because a refusal would hold up all services of that cluster.
// The same goes for the routing, which link.compare then misses and fetches again.
func (k *Keeper) writeImported(ctx context.Context, w *catalog.WriteImported) error {
	resp, err := k.propose(ctx, w)
	if err != nil {
		return err
	}
	if resp.Code == messages.Refused && w.Imported.Routing != "" {
		k.log.Warn("peering: imported a service without its routing, so calls go to its own instances",
			"peer", w.Imported.Peer, "service", w.Imported.Service, "error", resp.Err)
		w.Imported.Routing = ""
		return k.writeImported(ctx, w)
	}
	named := func(i *catalog.CheckServiceNode) bool { return i.Service.NamesPorts() }
	if resp.Code != messages.Refused || !slices.ContainsFunc(w.Imported.Instances, named) {
		return resp.Failure(errRace)
	}
	k.log.Warn("peering: imported a service with its default port only, until it changes or the peering reconnects",
		"peer", w.Imported.Peer, "service", w.Imported.Service, "error", resp.Err)
	for _, i := range w.Imported.Instances {
		i.Service = i.Service.WithoutNamedPorts()
	}
	return k.write(ctx, w)
}
