package local

import (
	"slices"

	"concord/catalog"
)

// The catalog takes IDs that differ only in case for one, but their clients may not know of each other. So one service
// or check is active, and the others stand by: the agent keeps, lists and saves them, but does not run or sync them.
// A registration over the API becomes the active one. When that is removed, the newest of the others takes its place.
// The leader's serfHealth is always the active one.

type standbyService struct {
	def        ServiceDefinition // without its checks, which stand by on their own
	fromConfig bool
}

type standbyCheck struct {
	def                 CheckDefinition
	bundled, fromConfig bool
}

const standbyOutput = "This check does not run: its ID, or that of its service, differs from another only in letter case"

// standbyService returns the service that stands by with exactly this ID, or nil.
func (l *State) standbyService(id string) *standbyService {
	if i := slices.IndexFunc(l.standbyServices, func(s standbyService) bool { return s.def.ID == id }); i >= 0 {
		return &l.standbyServices[i]
	}
	return nil
}

// standbyCheck returns the check that stands by with exactly this ID, or nil.
func (l *State) standbyCheck(id string) *standbyCheck {
	if i := slices.IndexFunc(l.standbyChecks, func(c standbyCheck) bool { return c.def.ID == id }); i >= 0 {
		return &l.standbyChecks[i]
	}
	return nil
}

func (s *standbyService) shown() Service {
	return Service{Service: s.def.record(), Definition: s.def, FromConfig: s.fromConfig, Standby: true}
}

func (l *State) showStandby(c *standbyCheck) Check {
	var of *catalog.NodeService
	if s, ok := l.Service(c.def.ServiceID); ok {
		of = &s.Service
	}
	record := c.def.record(l.cfg.Node, of, c.bundled)
	record.Status, record.Output = catalog.HealthCritical, standbyOutput
	return Check{Check: record, Definition: c.def, FromConfig: c.fromConfig, Standby: true}
}

// hasService tells whether a service has exactly this ID.
func (l *State) hasService(id string) bool {
	s, ok := l.Service(id)
	return ok && s.Service.ID == id
}

// hasCheck tells whether a check has exactly this ID.
func (l *State) hasCheck(id string) bool {
	c, ok := l.Check(id)
	return ok && c.Check.CheckID == id
}

// serviceToChange is the service that a client means. Another case finds it too, unless it has had a rival: a client
// that repeats its deregistration must not remove the other one.
func (l *State) serviceToChange(id string) (exact string, ok bool) {
	s, ok := l.Service(id)
	return s.Service.ID, ok && (s.Service.ID == id || !l.service(keyOf(id)).contested)
}

// checkToChange is serviceToChange for a check.
func (l *State) checkToChange(id string) (exact string, ok bool) {
	c, ok := l.Check(id)
	return c.Check.CheckID, ok && (c.Check.CheckID == id || !l.check(keyOf(id)).contested)
}

// placeService makes room for a service, and tells whether it becomes the active one. A service of the configuration
// displaces none, so that a reload interrupts nothing.
func (l *State) placeService(def ServiceDefinition, fromConfig bool) (active bool) {
	l.forgetServices(func(s standbyService) bool { return s.def.ID == def.ID })
	id := keyOf(def.ID)
	s := l.service(id)
	if s == nil || s.def.ID == def.ID {
		return true
	}
	if fromConfig {
		l.serviceStandsBy(def, true)
		return false
	}
	l.serviceStandsBy(s.def, s.fromConfig)
	for _, checkID := range slices.Clone(l.members[id]) {
		if c := l.check(checkID); c != nil {
			l.displaceCheck(c)
		}
	}
	return true
}

// placeCheck is placeService for a check. It also stands by if its service does.
func (l *State) placeCheck(c standbyCheck) (active bool) {
	l.forgetChecks(func(other standbyCheck) bool { return other.def.ID == c.def.ID })
	if keyOf(c.def.ID) == serfKey {
		if l.checkStandsBy(c); c.bundled && !c.fromConfig { // on disk it now has a record of its own
			l.persistService(keyOf(c.def.ServiceID))
		}
		return false
	}
	old := l.check(keyOf(c.def.ID))
	rival := old != nil && old.def.ID != c.def.ID
	if l.standbyService(c.def.ServiceID) == nil && !(rival && c.fromConfig) {
		if rival {
			l.displaceCheck(old)
		}
		return true
	}
	if old != nil && !rival {
		l.dropCheck(old.key())
	}
	l.checkStandsBy(c)
	return false
}

func (l *State) serviceStandsBy(def ServiceDefinition, fromConfig bool) {
	l.log(LevelWarn, "Service stays out of the catalog while another one's ID differs from its own only in letter "+
		"case: give it another ID", "service", def.ID)
	checks := def.Checks
	def.Checks = nil
	l.standbyServices = append(l.standbyServices, standbyService{def, fromConfig})
	l.persistService(keyOf(def.ID))
	l.out.ServicesChanged = true
	for _, c := range checks {
		l.putCheck(c, true, fromConfig)
	}
}

func (l *State) displaceCheck(c *check) {
	if !c.def.ofAgent {
		l.checkStandsBy(standbyCheck{c.def, c.bundled, c.fromConfig})
	}
	l.dropCheck(c.key())
}

func (l *State) checkStandsBy(c standbyCheck) {
	if s, ok := l.Service(c.def.ServiceID); ok {
		c.def.ServiceID = s.Service.ID
	}
	if l.standbyService(c.def.ServiceID) == nil {
		l.log(LevelWarn, "Check does not run while another one's ID differs from its own only in letter case: "+
			"give it another ID", "check", c.def.ID)
	}
	l.standbyChecks = append(l.standbyChecks, c)
	l.persistCheck(keyOf(c.def.ID))
}

// forgetServices removes services that stand by, but not their checks.
func (l *State) forgetServices(which func(standbyService) bool) {
	for _, s := range l.standbyServices {
		if which(s) {
			l.persistService(keyOf(s.def.ID))
			l.out.ServicesChanged = true
		}
	}
	l.standbyServices = slices.DeleteFunc(l.standbyServices, which)
}

// forgetChecks removes checks that stand by.
func (l *State) forgetChecks(which func(standbyCheck) bool) {
	for _, c := range l.standbyChecks {
		if which(c) {
			l.persistCheck(keyOf(c.def.ID))
		}
	}
	l.standbyChecks = slices.DeleteFunc(l.standbyChecks, which)
}

// removeService removes the service with exactly this ID, whether it is active or stands by.
func (l *State) removeService(id string) {
	if l.standbyService(id) == nil {
		l.dropService(keyOf(id))
		return
	}
	l.forgetServices(func(s standbyService) bool { return s.def.ID == id })
	l.forgetChecks(func(c standbyCheck) bool { return c.def.ServiceID == id })
	l.dropSidecars(id)
}

// removeCheck is removeService for a check.
func (l *State) removeCheck(id string) {
	if l.standbyCheck(id) == nil {
		l.dropCheck(keyOf(id))
		return
	}
	l.forgetChecks(func(c standbyCheck) bool { return c.def.ID == id })
}

// promote activates what stands by for a free ID. A service waits until the catalog has forgotten the former one,
// which its token may not be allowed to replace. A check is critical until its next result.
func (l *State) promote() {
	l.reviving = true
	defer func() { l.reviving = false }()
	for _, s := range slices.Backward(slices.Clone(l.standbyServices)) {
		id := keyOf(s.def.ID)
		if l.services[id] == nil {
			l.putService(s.def, s.fromConfig, keepAll)
		}
		l.services[id].contested = true
	}
	for _, c := range slices.Backward(slices.Clone(l.standbyChecks)) {
		id := keyOf(c.def.ID)
		if l.check(id) == nil && id != serfKey && l.standbyService(c.def.ServiceID) == nil {
			l.activateCheck(c)
		} else if holder := l.holder(&c.def); holder != nil && !(holder.fromConfig && c.fromConfig) {
			l.forgetChecks(func(other standbyCheck) bool { return other.def.ID == c.def.ID })
			if !c.fromConfig {
				c.def = l.named(c.def)
				l.persistCheck(keyOf(c.def.ID))
			}
			l.activateCheck(c)
		}
		if active := l.check(id); active != nil {
			active.contested = true
		}
	}
}

// ActiveRivals are the sorted IDs for which others stand by. A service of the API is left out, because its record tells.
type ActiveRivals struct {
	Services []string `json:"services,omitempty"`
	Checks   []string `json:"checks,omitempty"`
}

func (a ActiveRivals) equal(b ActiveRivals) bool {
	return slices.Equal(a.Services, b.Services) && slices.Equal(a.Checks, b.Checks)
}

func (l *State) activeRivals() (a ActiveRivals) {
	for _, rival := range l.standbyServices {
		if s := l.service(keyOf(rival.def.ID)); s != nil && s.fromConfig {
			a.Services = append(a.Services, s.def.ID)
		}
	}
	for _, rival := range l.standbyChecks {
		if c := l.check(keyOf(rival.def.ID)); c != nil {
			a.Checks = append(a.Checks, c.def.ID)
		}
	}
	slices.Sort(a.Services)
	slices.Sort(a.Checks)
	return ActiveRivals{slices.Compact(a.Services), slices.Compact(a.Checks)}
}

// reactivateServices gives services the place that they had before the restart. Their checks follow in promote.
func (l *State) reactivateServices(ids []string) {
	for _, id := range ids {
		if s := l.standbyService(id); s != nil && s.fromConfig {
			l.putService(s.def, false, keepAll) // only a registration displaces a rival
			l.service(keyOf(id)).fromConfig = true
		}
	}
}

// reactivateChecks is reactivateServices for checks.
func (l *State) reactivateChecks(ids []string) {
	for _, id := range ids {
		if c := l.standbyCheck(id); c != nil && l.standbyService(c.def.ServiceID) == nil {
			if rival := l.check(keyOf(id)); rival != nil {
				l.displaceCheck(rival)
			}
			l.activateCheck(*c)
		}
	}
}

func (l *State) activateCheck(c standbyCheck) {
	if l.putCheck(c.def, c.bundled, c.fromConfig); c.bundled {
		l.persistService(keyOf(c.def.ServiceID))
	}
}

// addStandby adds what stands by to a record for the disk. Without an active one there, the newest takes its place.
func (l *State) addStandby(op *PersistOp) {
	for _, s := range l.standbyServices {
		if op.Kind == PersistService && keyOf(s.def.ID) == key(op.ID) && !s.fromConfig {
			op.Standby.Services = append(op.Standby.Services, s.def)
		}
	}
	for _, c := range l.standbyChecks {
		if op.Kind == PersistCheck && keyOf(c.def.ID) == key(op.ID) && !c.fromConfig {
			op.Standby.Checks = append(op.Standby.Checks, c.def)
		}
	}
	if all := op.Standby.Services; op.Service == nil && len(all) > 0 {
		op.Service, op.Standby.Services = &all[len(all)-1], all[:len(all)-1]
	}
	if all := op.Standby.Checks; op.Check == nil && len(all) > 0 {
		op.Check, op.Standby.Checks = &all[len(all)-1], all[:len(all)-1]
	}
}

// withRivals is lastOfEach, followed by the definitions that this leaves out only because it disregards case.
func withRivals[T any](all []T, id func(*T) string) []T {
	out, seen := lastOfEach(all, id), map[string]bool{}
	for i := range out {
		seen[id(&out[i])] = true
	}
	for _, def := range slices.Backward(all) {
		if !seen[id(&def)] {
			out, seen[id(&def)] = append(out, def), true
		}
	}
	return out
}
