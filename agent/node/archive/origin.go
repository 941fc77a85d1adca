package archive

import "slices"

// origin is what an archive of Consul says about its cluster, besides the state.
type origin struct {
	datacenters []string
}

func (o *origin) note(r Record) {
	if r.Type != kindFederation {
		return
	}
	var federation struct{ State struct{ Datacenter string } }
	decode(r.Value, &federation) // whatever else it may have
	if name := federation.State.Datacenter; name != "" && len(o.datacenters) < maxNamed {
		o.datacenters = append(o.datacenters, name)
	}
}

// OfConsul tells whether Consul wrote the archive.
func (s *State) OfConsul() bool { return s.l.consuls }

// Datacenters are those of the federation in which Consul wrote the archive, if it had a service mesh.
func (s *State) Datacenters() []string { return slices.Sorted(slices.Values(s.l.origin.datacenters)) }
