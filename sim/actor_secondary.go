package sim

import (
	"concord/agent/wire"
	"concord/catalog"
)

// secondaryWriter sends a secondary datacenter commands that belong in the primary, from agents of all datacenters.
// checkHome sees that none of them gets into the secondary's log.
type secondaryWriter struct{ loop }

const strayID = "10000000-0000-4000-8000-000000000040"

func secondaryWriters(w *World) []actor {
	if !w.Options.ACLs || w == w.worlds[0] {
		return nil
	}
	x := &secondaryWriter{}
	x.loop = w.newLoop("secondary", "secondary", 100*ms, 2*second, x.next)
	return []actor{x}
}

func (x *secondaryWriter) next() {
	token := catalog.Token{AccessorID: strayID, SecretID: strayID}
	requests := []*wire.Request{
		commandBy("", &catalog.BootstrapACL{Token: token}),
		commandBy(managementSecret, &catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: strayID, Name: "stray"}}),
		commandBy(managementSecret, &catalog.DeletePolicy{ID: strayID}),
	}
	req, from := requests[x.rng.IntN(len(requests))], x.w.worlds[x.rng.IntN(len(x.w.worlds))]
	if from != x.w || x.rng.Chance(1, 2) {
		req.Datacenter = x.w.Datacenter
	}
	from.askAny(x.rng, req, func(*wire.Response) { x.later() })
}

// checkHome fails if a secondary applies a command of secondaryWriter. It does not trust catalog.HomeOf.
func (w *World) checkHome(cmd catalog.Command) {
	switch cmd.(type) {
	case *catalog.BootstrapACL, *catalog.WritePolicy, *catalog.DeletePolicy:
		if w != w.worlds[0] {
			w.fail("datacenter", "the secondary %s applied a %T", w.Datacenter, cmd)
		}
	}
}
