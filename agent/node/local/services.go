package local

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/internal/prng"
)

// keep says which checks of a service survive when a client registers it again without them.
type keep uint8

const (
	keepAll      keep = iota // Consul's default
	keepNone                 // ?replace-existing-checks
	keepSeparate             // those that were registered on their own; a reload of the configuration
)

// drops tells whether a check goes if the new definition lacks it.
func (k keep) drops(id string, bundled bool) bool {
	return (k == keepNone || k == keepSeparate && bundled) && !isMaintenance(id)
}

// AddService registers a service with its checks. It replaces a service with the same ID. That one's other checks stay,
// and checks that were there before keep their state. The error is an *InvalidError; then nothing was changed.
func (l *State) AddService(now time.Duration, def ServiceDefinition) error {
	return l.addServiceInput(now, def, keepAll)
}

// AddServiceReplacingChecks is AddService, but also removes the checks of the service that def does not have
// (?replace-existing-checks).
func (l *State) AddServiceReplacingChecks(now time.Duration, def ServiceDefinition) error {
	return l.addServiceInput(now, def, keepNone)
}

func (l *State) addServiceInput(now time.Duration, def ServiceDefinition, k keep) error {
	l.now = now
	all, err := l.Expand(def)
	if err != nil {
		return err
	}
	for _, def := range all {
		l.warnOfNames(&def)
		l.putService(def, false, k)
		l.noteRegistration(l.members[keyOf(def.ID)]...)
		l.persistService(keyOf(def.ID))
	}
	l.settle()
	return nil
}

// prepareService validates a definition and fills in its defaults.
func (l *State) prepareService(def ServiceDefinition, fromConfig bool) (ServiceDefinition, error) {
	if err := def.Validate(); err != nil {
		return def, err
	}
	if err := def.faults(false); err != nil {
		return def, invalid("Validation failed: %v", err)
	}
	for i := range def.Checks {
		if err := l.admits(&def.Checks[i], fromConfig); err != nil {
			return def, err
		}
	}
	return l.completeService(def)
}

// completeService fills in a definition's defaults. Its error tells that this agent cannot have the service.
func (l *State) completeService(def ServiceDefinition) (ServiceDefinition, error) {
	def = def.normalize(l.cfg)
	if l.cfg.Server && keyOf(def.ID) == catalog.ConsulServiceID {
		return def, errReserved
	}
	return def, nil
}

var errReserved = invalid("Invalid service: ID %q is reserved for the servers themselves: give the service another id",
	catalog.ConsulServiceID)

// warnOfNames warns of the first name in a definition that DNS cannot have. Clients that only use HTTP can still find
// it.
func (l *State) warnOfNames(def *ServiceDefinition) {
	names := append([]string{def.Name}, def.Tags...)
	for _, p := range def.Ports {
		names = append(names, p.Name)
	}
	for i, name := range names {
		what := "Service name"
		if i > len(def.Tags) {
			what = "Service port"
		} else if i > 0 {
			what = "Service tag"
		}
		switch {
		case strings.ContainsFunc(name, func(r rune) bool { return !labelRune(r) }):
			l.log(LevelWarn, what+" will not be discoverable via DNS due to invalid characters. Valid characters include "+
				"all alpha-numerics and dashes.", "service", def.ID, "name", cut(name, maxLabel))
			return
		case len(name) > maxLabel:
			l.log(LevelWarn, what+" will not be discoverable via DNS due to it being too long. Valid lengths are between "+
				"1 and 63 bytes.", "service", def.ID, "name", cut(name, maxLabel))
			return
		}
	}
}

// maxLabel is the longest part of a name in DNS, in bytes.
const maxLabel = 63

func labelRune(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-'
}

// putService makes a prepared service and its checks part of the local state.
func (l *State) putService(def ServiceDefinition, fromConfig bool, k keep) {
	l.forgetChecks(func(c standbyCheck) bool { return c.def.ServiceID == def.ID && k.drops(c.def.ID, c.bundled) })
	if !l.placeService(def, fromConfig) {
		l.adopt(def.ID, k)
		return
	}
	checks := slices.Clone(def.Checks)
	for i := 0; i < len(checks) && !fromConfig; i++ {
		checks[i] = l.named(checks[i])
	}
	def.Checks = nil
	record := def.record()
	id := keyOf(def.ID)
	s := l.services[id]
	l.noteDefinition(groupService, id, s == nil, fromConfig)
	moved := s != nil && !s.deleted && !s.def.listensLike(&def)
	switch {
	case s == nil:
		s = &service{}
		l.services[id] = s
	case !s.deleted && reflect.DeepEqual(s.def, def):
		record = s.record // its tags may be the catalog's
	default:
		s.inSync, s.published, s.contested = false, false, s.contested && !s.deleted
		s.retagged = !s.deleted && (s.retagged || def.Name != s.def.Name || !slices.Equal(def.Tags, s.def.Tags))
	}
	if !s.inSync {
		s.caller = l.sync.await.caller
		l.doubtNodeHealth()
	}
	l.strand(s, s.stranded && !s.deleted)
	s.record, s.def, s.fromConfig, s.deleted = record, def, fromConfig, false
	s.denied, s.removal = nil, attempts{}
	l.enqueue(group{groupService, id})
	l.noteExposing(id)
	l.dropOtherChecks(id, checks, k)
	for _, c := range checks {
		l.putCheck(c, true, fromConfig)
	}
	if l.adopt(def.ID, k); moved {
		l.noteRegistration(l.members[id]...)
	}
	l.dropGatewayCheck(s)
	l.renameInChecks(s)
	l.aliasesStale = true
	l.out.ServicesChanged = true
}

// dropOtherChecks removes the checks of a service that keep does not name.
func (l *State) dropOtherChecks(serviceID key, checks []CheckDefinition, k keep) {
	for _, id := range slices.Clone(l.members[serviceID]) {
		c := l.check(id)
		if c != nil && k.drops(c.def.ID, c.bundled) &&
			!slices.ContainsFunc(checks, func(d CheckDefinition) bool { return d.ID == c.def.ID }) {
			l.dropCheck(id)
		}
	}
}

// renameInChecks copies a service's name and tags to its checks.
func (l *State) renameInChecks(s *service) {
	for _, id := range l.members[keyOf(s.record.ID)] {
		c := l.check(id)
		if c == nil {
			continue
		}
		c.record.ServiceTags = s.record.Tags
		if c.record.ServiceName != s.record.Service || c.record.ServiceID != s.record.ID {
			c.record.ServiceName, c.record.ServiceID = s.record.Service, s.record.ID
			c.def.ServiceID = s.record.ID
			l.runnersDirty[id] = struct{}{}
			l.touch(c)
		}
	}
}

// RemoveService removes a service and its checks. The error is a *NotFoundError.
func (l *State) RemoveService(now time.Duration, id string) error {
	l.now = now
	exact, ok := l.serviceToChange(id)
	if !ok {
		return UnknownService(id)
	}
	l.removeService(exact)
	l.settle()
	return nil
}

func (l *State) dropService(id key) {
	s := l.services[id]
	s.deleted, s.inSync, s.removal = true, false, attempts{caller: l.sync.await.caller}
	for _, checkID := range slices.Clone(l.members[id]) {
		if c := l.check(checkID); c != nil {
			if c.fromConfig && !c.bundled {
				l.orphans = append(l.orphans, c.def)
			}
			l.dropCheck(checkID)
		}
	}
	l.persistService(id)
	l.enqueue(group{groupService, id})
	l.forgetChecks(func(c standbyCheck) bool { return c.def.ServiceID == s.def.ID })
	l.dropSidecars(s.def.ID)
	l.noteExposing(id)
	l.aliasesStale = true
	l.out.ServicesChanged = true
}

// LoadConfigServices replaces the services and checks of the configuration. It removes those of an earlier call that
// are gone. Those that were registered over the API stay, unless the configuration has one with the same ID. A check
// whose service is not registered waits for it. If an ID comes again, the last definition counts. The error lists
// everything that is wrong, and then nothing was changed.
func (l *State) LoadConfigServices(now time.Duration, services []ServiceDefinition, checks []CheckDefinition) error {
	l.now = now
	var errs []error
	prepared := make([]ServiceDefinition, 0, len(services))
	for _, def := range services {
		def, err := l.prepareService(def, true)
		if err != nil {
			errs = append(errs, invalid("service %q: %v", def.Name, err))
		}
		prepared = append(prepared, def)
	}
	checks = slices.Clone(checks)
	for i, def := range checks {
		def, err := l.prepareCheck(def, true)
		if err != nil {
			errs = append(errs, invalid("check %q: %v", cmp.Or(def.Name, def.ID), err))
		}
		checks[i] = def
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	prepared = withRivals(prepared, (*ServiceDefinition).Key)
	all, err := l.withSidecars(prepared, true)
	if err != nil {
		return err
	}
	renameInFiles(all, checks)
	checks = withRivals(checks, (*CheckDefinition).Key)
	l.replaceConfigured(all, checks)
	l.configured, l.portless, l.overridable, l.tagsChanged = checks, nil, nil, true
	for _, def := range all {
		if def.EnableTagOverride {
			l.overridable = append(l.overridable, def.ID)
		}
	}
	for _, def := range prepared {
		// Another definition may have the sidecar's ID.
		if s, _ := l.Service(def.SidecarID()); def.Sidecar != nil && def.Sidecar.needsPort() && s.Definition.SidecarOf != "" {
			l.portless = append(l.portless, def.SidecarID())
		}
	}
	l.settle()
	return nil
}

// AcceptService tells why an agent with this configuration refuses a service, or its sidecar, from its files.
func (c Config) AcceptService(def ServiceDefinition) error {
	l := New(c.WithDefaults(), prng.New(0), 0)
	def, err := l.prepareService(def, true)
	if err == nil {
		_, err = l.withSidecars([]ServiceDefinition{def}, true)
	}
	return err
}

// AcceptCheck tells why an agent with this configuration refuses a check from its files.
func (c Config) AcceptCheck(def CheckDefinition) error {
	_, err := New(c.WithDefaults(), prng.New(0), 0).prepareCheck(def, true)
	return err
}

// dropUnconfigured removes the services and checks that came from the configuration, and have no place in the new one.
func (l *State) dropUnconfigured(services []ServiceDefinition, checks []CheckDefinition) {
	serviceKeys, serviceIDs, checkIDs := map[key]bool{}, map[string]bool{}, map[string]bool{}
	for _, def := range services {
		serviceKeys[keyOf(def.ID)], serviceIDs[def.ID] = true, true
		for _, c := range def.Checks {
			checkIDs[c.ID] = true
		}
	}
	l.reviewHeld(serviceIDs)
	for _, s := range l.Services() {
		if id := s.Service.ID; s.FromConfig && !serviceIDs[id] && l.hasService(id) { // a sidecar goes with its parent
			l.removeService(id)
		}
	}
	for _, def := range checks {
		if _, there := l.Service(def.ServiceID); there || def.ServiceID == "" || serviceKeys[keyOf(def.ServiceID)] {
			checkIDs[def.ID] = true
		}
	}
	for _, c := range l.Checks() {
		if c.FromConfig && !checkIDs[c.Definition.ID] {
			l.removeCheck(c.Definition.ID)
		}
	}
	l.orphans = nil
}

func (l *State) replaceConfigured(services []ServiceDefinition, checks []CheckDefinition) {
	defer l.rememberChecks()()
	l.dropUnconfigured(services, checks)
	for _, def := range services {
		l.warnOfNames(&def)
		if s := l.service(keyOf(def.ID)); s != nil && !s.fromConfig {
			l.persistService(keyOf(def.ID))
		}
		l.putService(def, true, keepSeparate)
	}
	for _, def := range checks {
		if _, there := l.Service(def.ServiceID); def.ServiceID != "" && !there {
			l.log(LevelWarn, "Check waits until its service is registered", "check", def.ID, "service", def.ServiceID)
			l.orphans = append(l.orphans, def)
			continue
		}
		if c := l.check(keyOf(def.ID)); c != nil && !c.fromConfig {
			l.persistCheck(keyOf(def.ID))
		}
		l.putCheck(def, false, true)
	}
}
