package duty

import (
	"concord/agent/wire"
	"concord/catalog"
)

// EntryReplica replicates the config entries of the primary datacenter.
type EntryReplica struct {
	replica
	knows uint8 // see catalog.ConfigChangesQuery
}

func newEntryReplica(b base, s *Set, h Host) *EntryReplica {
	r := &EntryReplica{}
	r.replica = replica{base: b, secondary: h.Secondary, cache: s.TokenCache, primary: s.Primary, records: r,
		logger: "replication.config_entry", failure: "replication error (will retry if still leader)"}
	return r
}

func (r *EntryReplica) Lead(Leadership) {
	r.begin(r.cfg.ReplicatesEntries)
	r.primary.report()
}

func (*EntryReplica) paged() bool { return false }

func (*EntryReplica) accessChanged() {}

// Tick compares all entries again after an upgrade, which may admit kinds that were left out.
func (r *EntryReplica) Tick(l Leadership) {
	if knows := r.secondary.KnownToAll(); knows != r.knows {
		r.knows, r.since = knows, 0
	}
	r.replica.Tick(l)
}

func (r *EntryReplica) changes(since uint64, digestAt int64) catalog.Query {
	return &catalog.ConfigChangesQuery{Since: since, Digest: digestAt != 0, Knows: r.knows}
}

func (r *EntryReplica) write(l Leadership, a *catalog.Answer, then func(Leadership)) {
	proposeAll(&r.replica, l, a.Value.(*catalog.ConfigChanges).Commands(), then)
}

func (r *EntryReplica) compare(l Leadership) {
	r.readBoth(l, func(l Leadership, theirs, own *catalog.Answer) {
		commands, differing := theirs.Value.(*catalog.ConfigChanges).Repair(own.Value.(*catalog.ConfigChanges), r.kept)
		repair(&r.replica, l, commands, differing, theirs)
	})
}

// Status describes the progress of the replication, and is nil if there is none.
func (r *EntryReplica) Status() *wire.Replication { return r.describe(r.cfg.ReplicatesEntries, false) }
