package archive

import (
	"maps"
	"strings"

	"concord/catalog"
)

// leap is more than the writes that a cluster can have acknowledged after its last snapshot.
const leap = 100_000_000

// FirstIndex is the index of the restore, unless the cluster had a greater one. Where another cluster is replaced, it
// is far above the archive's. So no client waits with a greater index, and no ModifyIndex comes twice.
func (s *State) FirstIndex() uint64 {
	if s.Initial || s.l.consuls {
		return max(s.least, s.Index+1+leap)
	}
	return max(s.least, s.Index+1)
}

// indexes are what an archive of Consul says about the last changes of its state.
type indexes struct {
	// tables are by Consul's names. Since it has peerings, those for its own catalog begin with ownPeer, and are in own.
	tables, own map[string]uint64
	deleted     map[catalog.Topic]uint64 // keys and trees of keys
	forgotten   uint64                   // the last deletion that did not fit in
	// partial tells that a record was left out that watchers have seen.
	partial bool
}

const (
	ownPeer = "peer.~:"
	// maxDeleted bounds indexes.deleted. The catalog keeps even fewer.
	maxDeleted = 1 << 16
)

func newIndexes() indexes {
	return indexes{tables: map[string]uint64{}, own: map[string]uint64{}, deleted: map[catalog.Topic]uint64{}}
}

func (x *indexes) note(r Record) {
	switch r.Type {
	case kindIndex:
		var table index
		decode(r.Value, &table) // load reports a failure
		name := strings.ToLower(strings.Clone(table.Key))
		if own, ok := strings.CutPrefix(name, ownPeer); ok {
			x.own[own] = table.Value
		} else {
			x.tables[name] = table.Value
		}
	case kindTombstone:
		var gone catalog.DirEntry
		decode(r.Value, &gone) // whatever else it may have
		if len(x.deleted) < maxDeleted {
			x.deleted[catalog.Topic{Kind: catalog.TopicKVTree, Name: strings.Clone(gone.Key)}] = gone.ModifyIndex
		} else {
			x.forgotten = max(x.forgotten, gone.ModifyIndex)
		}
	}
}

// miss notes that a record of a kind was left out.
func (x *indexes) miss(kind byte) {
	switch kind {
	case kindRegister, kindKV, kindSession, kindQuery, kindIntention, kindRoot, kindConfigEntry:
		x.partial = true
	}
}

// past translates Consul's indexes. ACLs get none, so that secondary datacenters ask for changes since the restore.
func (x *indexes) past() *catalog.PastIndexes {
	own := x.own
	if len(own) == 0 {
		own = x.tables
	}
	nodes, services, checks := own["nodes"], own["services"], own["checks"]
	absent, ok := own["service_last_extinction"]
	if !ok {
		absent = max(nodes, services)
	}
	entries, sessions, coordinates := x.tables["config-entries"], x.tables["sessions"], x.tables["coordinates"]
	p := &catalog.PastIndexes{Topics: maps.Clone(x.deleted), Kinds: map[catalog.TopicKind]uint64{
		catalog.TopicNodes: nodes, catalog.TopicNode: max(nodes, services),
		catalog.TopicServices: services, catalog.TopicInstances: services,
		catalog.TopicChecks: checks, catalog.TopicNodeChecks: checks,
		catalog.TopicService: absent, catalog.TopicServiceChecks: absent, catalog.TopicServiceHealth: absent,
		catalog.TopicMesh: max(nodes, services, checks), catalog.TopicKV: x.forgotten,
		catalog.TopicSessions: sessions, catalog.TopicSession: sessions, catalog.TopicNodeSessions: sessions,
		catalog.TopicCoordinates: coordinates, catalog.TopicCoordinate: coordinates,
		catalog.TopicConfigEntries: entries, catalog.TopicConfigEntry: entries,
		catalog.TopicQueries: x.tables["prepared-queries"], catalog.TopicRoots: x.tables["connect-ca-roots"],
	}}
	for _, kind := range []string{"", "service-intentions"} { // before Consul 1.9, intentions were no entries
		p.Topics[catalog.Topic{Kind: catalog.TopicConfigEntries, Name: kind}] = max(entries, x.tables["connect-intentions"])
	}
	for name, at := range own {
		switch table, name, _ := strings.Cut(name, "."); table {
		case "node":
			p.Topics[catalog.Topic{Kind: catalog.TopicNode, Name: name}] = at
		case "service":
			p.Topics[catalog.Topic{Kind: catalog.TopicService, Name: name}] = at
			p.Topics[catalog.Topic{Kind: catalog.TopicServiceChecks, Name: name}] = at
			p.Topics[catalog.Topic{Kind: catalog.TopicServiceHealth, Name: name}] = at
		}
	}
	return p
}

// keepIndexes adds Consul's indexes to the state, if this is the cluster's first restore: a later one goes back to a
// state that watchers have left behind. An initial state needs no epoch.
func (s *State) keepIndexes(epoch *catalog.Epoch) error {
	if !s.l.consuls || s.l.indexes.partial || !s.Initial && (!epoch.Known() || epoch.Restore != 0) {
		return nil
	}
	p := s.l.indexes.past()
	p.Restore, p.Least = s.FirstIndex(), s.FirstIndex()
	if s.Initial {
		p.Least = 1
	}
	if err := p.Keep(s.l.batch); err != nil {
		return err
	}
	return s.l.commit()
}
