package archive

import "slices"

// origin is what an archive of Consul says about its cluster, besides the state.
type origin struct {
	entries     uint64 // the index of the last change of a config entry
	datacenters []string
}

func (o *origin) note(r Record) {
	switch r.Type {
	case kindIndex:
		var table index
		if decode(r.Value, &table) == nil && table.Key == "config-entries" {
			o.entries = table.Value
		}
	case kindFederation:
		var federation struct{ State struct{ Datacenter string } }
		decode(r.Value, &federation) // whatever else it may have
		if name := federation.State.Datacenter; name != "" && len(o.datacenters) < maxNamed {
			o.datacenters = append(o.datacenters, name)
		}
	}
}

// OfConsul tells whether Consul wrote the archive.
func (s *State) OfConsul() bool { return s.l.consuls }

// Datacenters are those of the federation in which Consul wrote the archive, if it had a service mesh.
func (s *State) Datacenters() []string { return slices.Sorted(slices.Values(s.l.origin.datacenters)) }

// leap is more than the writes that Consul can have acknowledged after its last snapshot.
const leap = 100_000_000

// FirstIndex is the index of all answers after the restore, unless the cluster had a greater one.
//
// With Leaps it is at least a leap higher than the archive's. So no client waits with a greater index, and no
// ModifyIndex comes twice. It is then a whole number of leaps above Consul's last change of a config entry. That lets
// every server tell later, by SameEntries, that a client of Consul has seen all of them.
func (s *State) FirstIndex() uint64 {
	if !s.Leaps {
		return s.Index + 1
	}
	last := min(s.l.origin.entries, s.Index)
	return last + ((s.Index-last)/leap+2)*leap
}

// SameEntries tells whether config entries that Consul read at one index are those that Concord reads at another.
func SameEntries(consuls, now uint64) bool { return now > consuls && (now-consuls)%leap == 0 }
