package local

import "slices"

// Two kinds of checks wait for a service that is not there, and join it as soon as it is. Otherwise only the next
// restart would bring them back.
//
// Orphans are defined in the configuration. Held checks came over the API, as maintenance mode does, and stay on disk
// while the definition of their service is unreadable or refused.

// SetSkipped names the services that the configuration defines, but that are refused for now. They keep their
// maintenance mode, and the checks that were registered on their own. Call it before LoadConfigServices.
func (l *State) SetSkipped(ids []string) {
	l.skipped = map[key]bool{}
	for _, id := range ids {
		l.skipped[keyOf(id)] = true
	}
}

// mayReturn tells whether a missing service still has a definition.
func (l *State) mayReturn(serviceID string) bool {
	return serviceID != "" && (l.skipped[keyOf(serviceID)] || l.unrestored[keyOf(serviceID)])
}

func (l *State) hold(def CheckDefinition) {
	l.log(LevelWarn, "Check is kept for a service whose definition is unreadable or refused", "check", def.ID,
		"service", def.ServiceID)
	l.held = append(l.held, def)
}

// reviewHeld precedes a reload that defines these services. It holds the checks of those that are now skipped, and
// deletes the checks of those that are gone for good.
func (l *State) reviewHeld(defined map[string]bool) {
	l.release(func(d CheckDefinition) bool { return !l.mayReturn(d.ServiceID) && !defined[d.ServiceID] })
	for _, c := range l.Checks() {
		id := c.Check.ServiceID
		if s, _ := l.Service(id); s.FromConfig && !c.FromConfig && l.skipped[keyOf(id)] && !defined[id] {
			l.hold(c.Definition)
		}
	}
}

// release returns some held checks, and no longer keeps them.
func (l *State) release(which func(CheckDefinition) bool) []CheckDefinition {
	released := extract(&l.held, which)
	for _, def := range released {
		l.persistCheck(keyOf(def.ID))
	}
	return released
}

// adopt adds the checks that have waited for this service.
func (l *State) adopt(id string, k keep) {
	waited := func(d CheckDefinition) bool { return keyOf(d.ServiceID) == keyOf(id) }
	for _, def := range extract(&l.orphans, waited) {
		l.putCheck(def, false, true)
		l.persistCheck(keyOf(def.ID))
	}
	delete(l.unrestored, keyOf(id))
	reviving := l.reviving
	l.reviving = true
	for _, def := range l.release(func(d CheckDefinition) bool { return d.ServiceID == id }) {
		if !k.drops(def.ID, false) {
			l.restoreCheck(def)
		}
	}
	l.reviving = reviving
}

// extract removes some definitions from a list, and returns them.
func extract(list *[]CheckDefinition, which func(CheckDefinition) bool) (out []CheckDefinition) {
	for _, def := range *list {
		if which(def) {
			out = append(out, def)
		}
	}
	*list = slices.DeleteFunc(*list, which)
	return out
}
