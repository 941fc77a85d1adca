package local

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"concord/catalog"
)

// persistKey names a record on disk.
type persistKey struct {
	kind PersistKind
	id   key
}

func (l *State) persistService(id key) { l.persist(persistKey{PersistService, id}) }
func (l *State) persistCheck(id key)   { l.persist(persistKey{PersistCheck, id}) }
func (l *State) persistState(id key)   { l.persist(persistKey{PersistCheckState, id}) }

// persist marks a record as out of date. Output finds its new content.
func (l *State) persist(k persistKey) {
	if _, ok := l.persistSet[k]; !ok {
		l.persistDirty = append(l.persistDirty, k)
	}
	l.persistSet[k] = l.sync.await.change
}

// Output returns everything to do since the last call.
func (l *State) Output() Output {
	out := l.out
	l.out = Output{}
	for _, k := range l.persistDirty {
		out.Persist = append(out.Persist, l.persistOp(k))
	}
	if len(l.persistDirty) > 0 {
		l.persistDirty = nil
		clear(l.persistSet)
	}
	if len(l.runnersDirty) == 0 {
		return out
	}
	for _, id := range sortedKeys(l.runnersDirty) {
		l.runnerChange(id, &out)
	}
	clear(l.runnersDirty)
	return out
}

// persistOp returns a record as it has to be on disk. Services and checks of the configuration are not kept there.
func (l *State) persistOp(k persistKey) PersistOp {
	op := PersistOp{Kind: k.kind, ID: string(k.id)}
	switch k.kind {
	case PersistService:
		s := l.service(k.id)
		if s == nil || s.fromConfig {
			break
		}
		def := s.def
		for _, id := range l.members[k.id] {
			if c := l.check(id); c != nil && c.bundled && !c.fromConfig {
				def.Checks = append(def.Checks, c.def)
			}
		}
		op.Service = &def
	case PersistCheck:
		if c := l.check(k.id); c != nil && !c.bundled && !c.fromConfig && !c.def.ofAgent {
			def := c.def
			op.Check = &def
		}
		for _, def := range l.held {
			if keyOf(def.ID) == k.id {
				op.Standby.Checks = append(op.Standby.Checks, def)
			}
		}
	case PersistPorts:
		if ports := l.ports; !ports.empty() {
			op.Ports = &ports
		}
	case PersistCheckState:
		op.State = l.state(k.id)
	}
	l.addStandby(&op)
	return op
}

// runnerChange stops and starts the runner of a check if the wrong one runs.
func (l *State) runnerChange(id key, out *Output) {
	old, runs := l.running[id]
	c := l.check(id)
	needed := c != nil && c.def.runs() && l.allows(&c.def, c.fromConfig) == nil
	var def CheckDefinition
	if needed {
		if def = c.def; l.exposed[id].port > 0 {
			def = def.through(l.exposed[id])
		}
		def.TCPFallback = l.sidecarFallback(&def)
	}
	if runs && needed && reflect.DeepEqual(old, def) {
		return
	}
	if runs {
		out.Stop = append(out.Stop, old.ID)
		delete(l.running, id)
	}
	if needed {
		l.running[id] = def
		def.Interval = max(def.Interval, l.cfg.CheckIntervalMin)
		out.Start = append(out.Start, def)
	}
}

// Unsaved names the records of the next Output that have changed since Note.
func (l *State) Unsaved() []Record {
	records := make([]Record, 0, len(l.persistDirty))
	for _, k := range l.persistDirty {
		if l.persistSet[k] == l.sync.await.change {
			records = append(records, Record{k.kind, string(k.id)})
		}
	}
	return records
}

// TakeBack undoes a registration that could not be saved, unless another one came since. The version on the disk counts
// again; kept has neither a service nor a check if there is none.
func (l *State) TakeBack(now time.Duration, tried, kept PersistOp) {
	k := persistKey{tried.Kind, key(tried.ID)}
	id := tried.exactID()
	if id == "" || kept.Standby.Has(id) || !reflect.DeepEqual(l.persistOp(k), tried) {
		return
	}
	l.now = now
	_, hasService := l.Service(cmp.Or(kept.Check, &CheckDefinition{}).ServiceID)
	keeps := kept.Service != nil || kept.Check != nil && (kept.Check.ServiceID == "" || hasService)
	switch {
	case keeps && kept.exactID() == id && (kept.Check == nil || l.holder(kept.Check) == nil):
	case tried.Service != nil:
		l.removeService(id)
	default:
		l.removeCheck(id)
	}
	switch {
	case kept.Service != nil:
		l.putService(*kept.Service, false, keepSeparate)
	case keeps:
		l.putCheck(*kept.Check, false, false)
		if renamed := kept.Check.renamed().ID; l.hasCheck(renamed) {
			l.removeCheck(renamed)
		}
	}
	l.persistDirty = slices.DeleteFunc(l.persistDirty, func(other persistKey) bool { return other == k })
	delete(l.persistSet, k)
	l.settle()
}

// exactID is the ID of the record's service or check in its own case, or empty.
func (op *PersistOp) exactID() string {
	switch {
	case op.Service != nil:
		return op.Service.ID
	case op.Check != nil:
		return op.Check.ID
	}
	return ""
}

// Restore adds the services and checks from the disk when the agent starts, after LoadConfigServices. It keeps
// everything that was accepted once, whatever the present rules for registrations are. If a service or check is also in
// the configuration, that one counts, and the other is removed from the disk. So is a check whose service is gone.
func (l *State) Restore(now time.Duration, p Persisted) {
	l.now, l.reviving, l.restoring = now, true, true
	for _, id := range p.Unreadable {
		l.unrestored[keyOf(id)] = true
	}
	for _, def := range p.Standby.Services {
		l.restoreService(def, true)
	}
	for _, def := range p.Services {
		l.restoreService(def, false)
	}
	l.reactivateServices(p.Ports.Active.Services)
	for _, def := range slices.Concat(p.Checks, p.Standby.Checks) {
		l.restoreCheck(def)
	}
	for _, def := range l.configured { // Before its own service was there, it may have found that ID in another case.
		if c, _ := l.Check(def.ID); l.hasService(def.ServiceID) && c.Definition.ServiceID != def.ServiceID {
			l.putCheck(def, false, true)
		}
	}
	l.reactivateChecks(p.Ports.Active.Checks)
	l.restoring = false
	l.promote()
	l.reviving = false
	l.ports = p.Ports
	l.noticeEditedTags(p.Ports.Tags)
	l.restoreClaims(p.Ports.Denied)
	l.restoreSidecarPorts(&p)
	l.restoreExposedPorts(p.Ports.Exposed)
	l.savePorts()
	for _, id := range sortedKeys(p.States) {
		l.restoreState(keyOf(id), p.States[id])
	}
	if p.StatesLost {
		l.doubtTTLs(p.States)
	}
	l.settle()
}

func (l *State) restoreService(def ServiceDefinition, standby bool) {
	def, err := l.completeService(def)
	configured := func(d CheckDefinition) bool {
		c, _ := l.Check(d.ID)
		return c.FromConfig && c.Definition.ID == d.ID
	}
	if err == nil && slices.ContainsFunc(def.Checks, configured) {
		l.persistService(keyOf(def.ID))
		for i, c := range def.Checks {
			def.Checks[i] = l.named(c)
		}
		def.Checks = slices.DeleteFunc(def.Checks, configured)
	}
	switch {
	case err != nil:
		l.log(LevelWarn, "Failed to restore a persisted service, keeping its file", "service", def.ID, "error", err)
		l.unrestored[keyOf(def.ID)] = true
	case l.hasService(def.ID):
		l.persistService(keyOf(def.ID))
	case standby:
		l.serviceStandsBy(def, false)
	default:
		l.putService(def, false, keepAll)
	}
}

// restoreCheck adds a check. Like the checks of services it is critical until its first result, or until its state is
// restored, because its registration may be long ago.
func (l *State) restoreCheck(def CheckDefinition) {
	if !isMaintenance(def.ID) {
		def = def.normalize(l.cfg)
	}
	// In earlier releases a registration could change the case of an ID. In the files, that is another service.
	s, hasService := l.Service(def.ServiceID)
	if hasService && s.Service.ID != def.ServiceID {
		hasService = !s.FromConfig && !l.mayReturn(def.ServiceID)
		l.persistCheck(keyOf(def.ID))
	}
	if l.holder(&def) != nil && def.ServiceID != "" {
		l.persistCheck(keyOf(def.ID))
		def = def.renamed()
		l.persistCheck(keyOf(def.ID))
	}
	switch {
	case l.hasCheck(def.ID):
		l.persistCheck(keyOf(def.ID))
	case !hasService && l.mayReturn(def.ServiceID):
		l.hold(def)
	case !hasService && def.ServiceID != "":
		l.log(LevelWarn, "Deleted a saved check, because its service is gone", "check", def.ID, "service", def.ServiceID)
		l.persistCheck(keyOf(def.ID))
	case l.check(keyOf(def.ID)) != nil:
		l.checkStandsBy(standbyCheck{def: def})
	default:
		l.putCheck(def, false, false)
	}
}

// doubtTTLs makes the TTL checks without a known state critical, because they may have been critical before.
func (l *State) doubtTTLs(known map[string]CheckState) {
	ids := map[key]bool{}
	for id := range known {
		ids[keyOf(id)] = true
	}
	for _, id := range sortedKeys(l.checks) {
		if c := l.check(id); c != nil && c.def.Kind() == KindTTL && !ids[id] {
			l.setStatus(c, catalog.HealthCritical, c.record.Output)
		}
	}
}
