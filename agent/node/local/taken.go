package local

import (
	"slices"
	"strings"

	"concord/catalog"
)

// The catalog has one check for each ID on a node, and a service without checks counts as healthy. So if two owners choose
// the same check ID, both checks run, and one of them is renamed to "ID:of:SERVICE". A file's check keeps the ID against the
// API, and otherwise the later check gets the ID. A renamed check stays renamed when its owner registers it again.

// mark ends the ID of a renamed check.
func (d *CheckDefinition) mark() string {
	if d.ServiceID == "" {
		return ":of-node"
	}
	return ":of:" + d.ServiceID
}

// renamed returns the definition under the ID that only its owner has.
func (d CheckDefinition) renamed() CheckDefinition {
	d.ID, d.SharesHeartbeats = d.ID+d.mark(), d.Kind() == KindTTL
	return d
}

// givenID is the ID that a check had before any renaming.
func (d *CheckDefinition) givenID() string {
	mark := d.mark()
	if n := len(d.ID) - len(mark); n > 0 && strings.EqualFold(d.ID[n:], mark) {
		return d.ID[:n]
	}
	return d.ID
}

func (d *CheckDefinition) sameOwner(other *CheckDefinition) bool {
	return keyOf(d.ServiceID) == keyOf(other.ServiceID)
}

// collides tells whether two owners want one ID in the catalog. Another letter case counts only between services.
func (d *CheckDefinition) collides(other *CheckDefinition) bool {
	return !d.sameOwner(other) && (d.ID == other.ID || d.ServiceID != "" && other.ServiceID != "")
}

// Replaces tells whether a file's earlier check is lost, if the configuration defines its ID again. A node's check is
// never renamed.
func (d *CheckDefinition) Replaces(earlier *CheckDefinition) bool {
	return d.sameOwner(earlier) || earlier.ServiceID == "" && d.collides(earlier)
}

// holder returns another owner's check with the ID of a definition, or nil.
func (l *State) holder(def *CheckDefinition) *check {
	if c := l.check(keyOf(def.ID)); c != nil && c.def.collides(def) && !c.def.ofAgent && !isMaintenance(def.ID) &&
		!isMaintenance(c.def.ID) && (c.def.ID == def.ID || !l.restoring && l.standbyService(def.ServiceID) == nil) {
		return c
	}
	return nil
}

// named returns a definition of the API with the ID that it gets.
func (l *State) named(def CheckDefinition) CheckDefinition {
	renamed := def.renamed()
	own, holder := l.check(keyOf(renamed.ID)), l.holder(&def)
	if own != nil && own.def.sameOwner(&def) || holder != nil && holder.fromConfig {
		return renamed
	}
	return def
}

// renameHolder precedes a definition, and renames the check of a service that would lose its ID. A TTL check that has
// failed does not share heartbeats, or the instance that replaces a dead instance would revive it.
func (l *State) renameHolder(def *CheckDefinition) {
	c := l.holder(def)
	if c == nil || c.fromConfig || c.def.ServiceID == "" {
		return
	}
	renamed := c.def.renamed()
	renamed.SharesHeartbeats = renamed.SharesHeartbeats && (!c.critical || c.def.ID != def.ID)
	l.log(LevelInfo, "Renamed a check, because another check has its ID", "check", def.ID, "service", renamed.ServiceID,
		"new_id", renamed.ID)
	if l.putCheck(renamed, c.bundled, false); !c.bundled {
		l.persistCheck(keyOf(renamed.ID))
	}
	if c.def.ID != def.ID { // or it would also stand by
		l.dropCheck(c.key())
	}
}

// renameInFiles renames each check of a service whose ID the configuration defines later for another owner.
func renameInFiles(services []ServiceDefinition, checks []CheckDefinition) {
	later := map[key][]*CheckDefinition{}
	review := func(list []CheckDefinition) {
		for i := range slices.Backward(list) {
			if def, id := &list[i], keyOf(list[i].ID); def.ServiceID != "" && slices.ContainsFunc(later[id], def.collides) {
				*def = def.renamed()
			} else {
				later[id] = append(later[id], def)
			}
		}
	}
	review(checks)
	for _, s := range slices.Backward(services) {
		review(s.Checks)
	}
}

// predecessorFor returns the check whose state a definition inherits, or nil. That is its owner's check under either ID.
// Otherwise it is the check that moves here, unless that check's failure stays with the former owner.
func (l *State) predecessorFor(def *CheckDefinition) *predecessor {
	for _, id := range []string{def.ID, def.givenID(), def.renamed().ID} {
		if p := l.predecessorOf(keyOf(id)); p != nil && p.def.ID == id && p.def.sameOwner(def) {
			own := *p
			if own.def.ID = def.ID; id != def.ID {
				own.record.ExposedPort = 0 // it belongs to the other ID
			}
			return &own
		}
	}
	p := l.predecessorOf(keyOf(def.ID))
	if p != nil && p.record.Status == catalog.HealthCritical && l.check(keyOf(p.def.renamed().ID)) != nil {
		return nil
	}
	return p
}

// resumeRenamed is for checks that were renamed at this start. Their instances stay healthy until a first result, if the
// check that has had the ID was passing.
func (l *State) resumeRenamed(stored []*catalog.HealthCheck) {
	status := map[key]string{}
	for _, there := range stored {
		status[keyOf(there.CheckID)] = there.Status
	}
	for _, id := range sortedKeys(l.checks) {
		if c := l.check(id); c != nil && c.untried && status[id] == "" && status[keyOf(c.def.givenID())] == catalog.HealthPassing {
			c.record.Status, l.aliasesStale = catalog.HealthPassing, true
			if c.def.Kind() == KindTTL {
				l.persistState(id)
			}
		}
	}
}

// HeartbeatTargets returns the checks that a heartbeat for an ID may mean: the check with that ID, and then the TTL checks
// that were renamed from it. Their programs know only the ID that they have chosen.
func (l *State) HeartbeatTargets(id string) (ids []string) {
	for _, k := range sortedKeys(l.sharing) {
		if c := l.check(k); c.def.givenID() == id && k != keyOf(id) {
			ids = append(ids, c.def.ID)
		}
	}
	if c, _ := l.Check(id); ids == nil || c.Definition.ID == id && c.Definition.Kind() == KindTTL {
		ids = slices.Insert(ids, 0, id)
	}
	return ids
}

// RemovalTarget returns the check that a deregistration of an ID means. If another check has the ID in another letter
// case, that is the check that was renamed from exactly this ID.
func (l *State) RemovalTarget(id string) string {
	if c, ok := l.Check(id); ok && c.Definition.ID != id {
		for _, k := range sortedKeys(l.checks) {
			if c := l.check(k); c != nil && c.def.givenID() == id {
				return c.def.ID
			}
		}
	}
	return id
}

// SharedHeartbeats returns the renamed checks that get the heartbeats of another check, too.
func (l *State) SharedHeartbeats() (all []CheckDefinition) {
	for _, id := range sortedKeys(l.sharing) {
		if def := l.check(id).def; len(l.HeartbeatTargets(def.givenID())) > 1 {
			all = append(all, def)
		}
	}
	return all
}
