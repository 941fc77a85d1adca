package local

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"concord/catalog"
)

// AddCheck registers a check of the node, or of the service ServiceID. It replaces a check with the same ID, which
// keeps its state. The error is an *InvalidError or a *NotFoundError; then nothing was changed.
func (l *State) AddCheck(now time.Duration, def CheckDefinition) error {
	l.now = now
	def, err := l.prepareCheck(def, false)
	if err != nil {
		return err
	}
	if _, ok := l.serviceToChange(def.ServiceID); def.ServiceID != "" && !ok {
		return missingService(def.ServiceID)
	}
	def = l.named(def)
	l.putCheck(def, false, false)
	l.noteRegistration(keyOf(def.ID))
	l.persistCheck(keyOf(def.ID))
	l.settle()
	return nil
}

// RefuseWithoutService returns the error of AddCheck for a check whose service the agent does not have.
func (l *State) RefuseWithoutService(def CheckDefinition) error {
	_, err := l.prepareCheck(def, false)
	return cmp.Or(err, missingService(def.ServiceID))
}

// serfKey is the key of the check that the leader keeps for each node.
var serfKey = keyOf(catalog.SerfCheckID)

// admits refuses a valid check that this agent does not take from that source. Files may spell the ID of the leader's
// check in another case, because earlier releases started with them. Such a check stands by for good.
func (l *State) admits(def *CheckDefinition, fromConfig bool) error {
	if !fromConfig && keyOf(def.ID) == serfKey {
		return reservedCheck(def.ID)
	}
	return l.allows(def, fromConfig)
}

// allows refuses a check that would run a program, unless the agent's configuration allows that.
func (l *State) allows(def *CheckDefinition, fromConfig bool) error {
	switch {
	case len(def.Args) == 0, l.cfg.ScriptChecks, fromConfig && l.cfg.LocalScriptChecks:
		return nil
	case fromConfig:
		return ErrLocalScripts
	}
	return ErrScripts
}

// prepareCheck validates a definition and fills in its defaults. As in Consul, only the API insists on a name: in files
// an ID is enough, and the name stays empty.
func (l *State) prepareCheck(def CheckDefinition, fromConfig bool) (CheckDefinition, error) {
	switch {
	case fromConfig && def.Key() == "":
		return def, invalid("CheckID missing: give the check an id or a name")
	case !fromConfig && def.Name == "":
		return def, invalid("Missing check name")
	}
	if def.Status != "" && !ValidStatus(def.Status) {
		return def, invalid("Bad check status")
	}
	if err := def.Validate(); err != nil {
		return def, invalid("Invalid check: %v", err)
	}
	def = def.normalize(l.cfg)
	if isMaintenance(def.ID) || def.ID == catalog.SerfCheckID {
		return def, reservedCheck(def.ID)
	}
	return def, l.admits(&def, fromConfig)
}

// putCheck makes a prepared check part of the local state.
func (l *State) putCheck(def CheckDefinition, bundled, fromConfig bool) {
	l.release(func(held CheckDefinition) bool { return held.ID == def.ID })
	if l.renameHolder(&def); !l.placeCheck(standbyCheck{def, bundled, fromConfig}) {
		return
	}
	var svc *catalog.NodeService
	if s := l.service(keyOf(def.ServiceID)); s != nil {
		svc = &s.record
		def.ServiceID = s.record.ID
	}
	record := def.record(l.cfg.Node, svc, bundled)
	if l.reviving {
		record.Status = catalog.HealthCritical
	}
	if fromConfig && !bundled {
		record.Type = "" // as in Consul
	}
	id := keyOf(def.ID)
	c, before := l.checks[id], l.predecessorFor(&def)
	l.noteDefinition(groupCheck, id, c == nil, trustsCheck(&record, fromConfig || def.ofAgent))
	if c != nil {
		l.moveTo(c, record.ServiceID)
	}
	switch {
	case c == nil:
		c = &check{progress: progress{untried: true}}
		l.checks[id] = c
	case c.deleted:
		l.leaveService(c)
		*c = check{flight: c.flight, move: c.move}
	default:
		if l.leaveService(c); before == nil {
			c.progress = progress{untried: true}
		}
		if c.bundled && c.record.ServiceID != "" && (!bundled || keyOf(c.record.ServiceID) != keyOf(record.ServiceID)) {
			l.persistService(keyOf(c.record.ServiceID))
		}
	}
	if c.def.ID != "" && !c.bundled && bundled {
		l.persistCheck(id)
	}
	if c.def.Kind() == KindTTL && def.Kind() != KindTTL {
		l.persistState(id)
	}
	old := c.record
	c.record, c.def, c.bundled, c.fromConfig, c.deleted = record, def, bundled, fromConfig, false
	l.inherit(c, before)
	if c.denied = nil; !sameCheck(&old, &c.record) {
		c.inSync, c.stored = false, ""
	}
	if !c.inSync {
		c.caller = l.sync.await.caller
	}
	l.joinService(c)
	l.startCheck(c)
	if c.untried && def.runs() && l.sync.starting() && !l.expectsResult(c) {
		l.expectResult(c)
	}
	l.enqueue(c.group())
	l.aliasesStale = true
}

// startCheck starts whatever keeps the check's state up to date.
func (l *State) startCheck(c *check) {
	id := c.key()
	l.runnersDirty[id] = struct{}{}
	ttl, alias := timerKey{timerTTL, c.timers()}, timerKey{timerAlias, c.timers()}
	l.timers.clear(ttl)
	l.timers.clear(alias)
	l.forgetAlias(id)
	if delete(l.sharing, id); c.def.SharesHeartbeats {
		l.sharing[id] = struct{}{}
	}
	switch c.def.Kind() {
	case KindTTL:
		l.timers.set(ttl, l.now+c.def.TTL)
	case KindAlias:
		if l.remoteAlias(c) {
			l.timers.set(alias, l.now)
		} else {
			l.noteAlias(id)
		}
	}
	if err := l.allows(&c.def, c.fromConfig); err != nil { // it was allowed before the last restart
		l.setStatus(c, catalog.HealthCritical, err.Error())
	}
}

// timers is the name of a check's timers, whatever group it is in.
func (c *check) timers() group { return group{groupCheck, c.key()} }

// joinService and leaveService keep the lists of the checks of each service, and of the node.
func (l *State) joinService(c *check) {
	service := keyOf(c.record.ServiceID)
	ids := l.members[service]
	if i, found := slices.BinarySearch(ids, c.key()); service == "" {
		l.nodeChecks[c.key()] = struct{}{}
	} else if !found {
		l.members[service] = slices.Insert(ids, i, c.key())
	}
}

func (l *State) leaveService(c *check) {
	delete(l.nodeChecks, c.key())
	service := keyOf(c.record.ServiceID)
	ids := l.members[service]
	i, found := slices.BinarySearch(ids, c.key())
	if !found {
		return
	}
	if len(ids) == 1 {
		delete(l.members, service)
		return
	}
	l.members[service] = slices.Delete(ids, i, i+1)
}

// RemoveCheck removes a check. The error is a *NotFoundError.
func (l *State) RemoveCheck(now time.Duration, id string) error {
	l.now = now
	exact, ok := l.checkToChange(id)
	if !ok {
		return UnknownCheck(id)
	}
	l.removeCheck(exact)
	l.settle()
	return nil
}

func (l *State) dropCheck(id key) {
	c := l.checks[id]
	if c.bundled {
		l.persistService(keyOf(c.record.ServiceID))
	} else {
		l.persistCheck(id)
	}
	if c.def.Kind() == KindTTL {
		l.persistState(id)
	}
	for _, kind := range []timerKind{timerTTL, timerAlias, timerOutput, timerFirstResult} {
		l.timers.clear(timerKey{kind, c.timers()})
	}
	l.forgetAlias(id)
	delete(l.sharing, id)
	if rival := l.check(keyOf(c.def.givenID())); rival != nil && rival.def.ID != c.def.givenID() {
		rival.contested = true
	}
	l.runnersDirty[id] = struct{}{}
	c.deleted, c.inSync, c.deferred, c.attempts = true, false, false, attempts{caller: l.sync.await.caller}
	l.enqueue(c.group())
	l.aliasesStale = true
}

// purgeCheck forgets a removed check once the catalog no longer has it.
func (l *State) purgeCheck(c *check) {
	l.leaveService(c)
	delete(l.checks, c.key())
	l.endClaim(groupCheck, c.key())
}

// UpdateCheck takes a result of a check, from its runner or from a client that updates a TTL check. The error is a
// *NotFoundError or an *InvalidError.
func (l *State) UpdateCheck(now time.Duration, id, status, output string) error {
	c := l.check(keyOf(id))
	if c != nil && c.def.Kind() == KindTTL {
		return l.SetTTL(now, id, status, output)
	}
	l.now = now
	switch _, known := l.checkToChange(id); {
	case !known:
		return UnknownCheck(id)
	case l.standbyCheck(id) != nil: // its runner has stopped
		return nil
	case !ValidStatus(status):
		return invalid("Invalid check status: '%s'", status)
	case !c.def.runs():
		return invalid("CheckID %q cannot be updated: the agent derives its status", id)
	}
	c.recovering = status != catalog.HealthCritical
	if status, ok := c.count(status); ok {
		l.setStatus(c, status, cut(output, c.def.OutputMaxSize+maxPreamble))
	}
	l.settle()
	return nil
}

// count tells which state follows from a result, if any. It may take several results in a row (success_before_passing,
// failures_before_warning, failures_before_critical).
func (c *check) count(status string) (string, bool) {
	if status != catalog.HealthCritical {
		c.successes, c.failures = c.successes+1, 0
		return status, c.successes >= c.def.SuccessBeforePassing
	}
	c.successes, c.failures = 0, c.failures+1
	if c.failures >= c.def.FailuresBeforeCritical {
		return catalog.HealthCritical, true
	}
	return catalog.HealthWarning, c.failures >= c.def.FailuresBeforeWarning
}

// maxPreamble bounds the runner's text before the output of the service: the address and the status. The runner has cut
// the output itself to OutputMaxSize.
const maxPreamble = 1024

// limit cuts an output to OutputMaxSize.
func (d *CheckDefinition) limit(output string) string { return cut(output, d.OutputMaxSize) }

func cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "\uFFFD")
}

// setStatus gives a check a state, and logs it.
func (l *State) setStatus(c *check, status, output string) {
	l.logStatus(c, "Check is now "+status, status, output)
	l.putStatus(c, status, output)
}

// putStatus gives a check a state. If only the output changed, it does not write at once. Otherwise a check whose
// output differs each time would keep the servers busy. A check's first result is news, and so is the first failure
// of a check that counts as critical from the start: it has the reason.
func (l *State) putStatus(c *check, status, output string) {
	if l.cfg.DiscardOutput {
		output = ""
	}
	news := !c.reported || status == catalog.HealthCritical && !c.critical
	c.untried, c.reported = false, true
	l.noteCritical(c, status)
	if c.record.Status == status && c.record.Output == output {
		return
	}
	onlyOutput := c.record.Status == status
	if !onlyOutput {
		c.denied = nil
	}
	c.record.Status, c.record.Output = status, output
	l.aliasesStale = true
	if c.news = c.news || news; onlyOutput && !news && c.inSync && l.cfg.CheckUpdateInterval > 0 {
		l.deferOutput(c)
		return
	}
	l.touch(c)
}

func (l *State) deferOutput(c *check) {
	if c.deferred {
		return
	}
	c.deferred = true
	wait := l.cfg.CheckUpdateInterval
	l.timers.set(timerKey{timerOutput, c.timers()}, l.now+wait/2+l.rng.Duration(0, wait))
}

func (l *State) outputDue(c *check) {
	if c.deferred {
		l.touch(c)
	}
}

// touch makes a check due for a sync.
func (l *State) touch(c *check) {
	c.inSync = false
	l.settleOutput(c)
	l.enqueue(c.group())
}

// settleOutput ends the deferral of a check's output.
func (l *State) settleOutput(c *check) {
	if c.deferred {
		c.deferred = false
		l.timers.clear(timerKey{timerOutput, c.timers()})
	}
}

// noteCritical remembers since when a check is critical, for reap.
func (l *State) noteCritical(c *check, status string) {
	if c.recovering = false; status != catalog.HealthCritical {
		c.critical = false
		return
	}
	if !c.critical || c.criticalSince > l.now {
		c.critical, c.criticalSince = true, l.now
	}
	l.scheduleReap(c)
}

func (l *State) scheduleReap(c *check) {
	reap := timerKey{kind: timerReap}
	if c.reapable() && l.timers.at(reap) > l.now+l.cfg.ReapInterval {
		l.timers.set(reap, l.now+l.cfg.ReapInterval)
	}
}

func (c *check) reapable() bool {
	return c.critical && !c.deleted && c.record.ServiceID != "" && c.def.DeregisterCriticalServiceAfter > 0
}

// reap removes the services of checks that were critical for DeregisterCriticalServiceAfter. A check whose last probe
// has passed only waits for success_before_passing, so its service stays.
func (l *State) reap() {
	again := false
	for _, id := range sortedKeys(l.checks) {
		c := l.checks[id]
		if c == nil || !c.reapable() {
			continue
		}
		if l.now-c.criticalSince <= c.def.DeregisterCriticalServiceAfter || l.recovers(c, maxAliasDepth) {
			again = true
			continue
		}
		l.log(LevelInfo, "Check for service has been critical for too long; deregistering service",
			"service", c.record.ServiceID, "check", id, "timeout", c.def.DeregisterCriticalServiceAfter)
		l.dropService(keyOf(c.record.ServiceID))
	}
	if again {
		l.timers.set(timerKey{kind: timerReap}, l.now+l.cfg.ReapInterval)
	}
}
