package node

import (
	"time"

	"concord/catalog"
	"concord/wire"
)

// configReplica copies the configuration entries of the primary datacenter.
type configReplica struct {
	primaryCopy
	knows uint8 // see catalog.ConfigChangesQuery
}

func newConfigReplica(s *server) *configReplica {
	r := &configReplica{}
	r.primaryCopy = newPrimaryCopy(s, r, "replication.config_entry", "replication error (will retry if still leader)")
	return r
}

// copiesEntries tells whether this datacenter has its configuration entries from another one.
func (c *Config) copiesEntries() bool { return c.ACL.Primary != "" && c.ACL.Primary != c.Datacenter }

func (r *configReplica) lead(leadership) { r.begin(r.s.n.cfg.copiesEntries()) }

func (*configReplica) paged() bool { return false }

func (*configReplica) accessChanged() {}

// tick compares all entries again after an upgrade, which may admit kinds that were left out.
func (r *configReplica) tick(l leadership) {
	if knows := r.s.knownToAll(); knows != r.knows {
		r.knows, r.since = knows, 0
	}
	r.primaryCopy.tick(l)
}

func (r *configReplica) changes(since uint64, digestAt time.Duration) catalog.Query {
	return &catalog.ConfigChangesQuery{Since: since, Digest: digestAt != 0, Knows: r.knows}
}

func (r *configReplica) write(l leadership, a *catalog.Answer, then func(leadership)) {
	take(&r.primaryCopy, l, a.Value.(*catalog.ConfigChanges).Commands(), then)
}

func (r *configReplica) compare(l leadership) {
	r.askBoth(l, func(l leadership, theirs, own *catalog.Answer) {
		changes := *theirs.Value.(*catalog.ConfigChanges)
		differing := changes.Subtract(own.Value.(*catalog.ConfigChanges))
		repair(&r.primaryCopy, l, changes.Commands(), differing, theirs)
	})
}

// describe tells how the copy is getting on; nil: there is nothing to copy.
func (r *configReplica) describe() *wire.Replication {
	cfg := &r.s.n.cfg
	if !cfg.copiesEntries() {
		return nil
	}
	status := r.status
	status.Source, status.Running = cfg.ACL.Primary, r.s.leads()
	return &status
}
