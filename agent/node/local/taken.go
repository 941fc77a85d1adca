package local

import "slices"

// A service without a check counts as healthy. So if two programs choose the same check ID, the second takes the check, and
// hides the failures of the first. The check may still move, as in Consul, but the agent reports it.

// TakenCheck is a check that a service has lost to another service, or to the node if To is empty.
type TakenCheck struct{ Check, From, To string }

// noteTaken precedes each definition of a check. A reload that moves a check between files means to do so, unless the files
// define the check twice.
func (l *State) noteTaken(id key, serviceID string) {
	c, reloads := l.check(id), l.reloaded != nil
	if c != nil && (!reloads || !c.fromConfig || l.reloaded[id]) {
		l.loseCheck(TakenCheck{c.record.CheckID, c.record.ServiceID, serviceID}, c.fromConfig)
	}
	if reloads {
		l.reloaded[id] = true
	}
}

// loseCheck warns of a check that changes its owner.
func (l *State) loseCheck(t TakenCheck, fromConfig bool) {
	owner := l.service(keyOf(t.From))
	if owner == nil || keyOf(t.From) == keyOf(t.To) {
		return
	}
	if !l.isWatched(keyOf(t.From), keyOf(t.Check)) {
		owner.lostCheck, owner.lostFiled = t, fromConfig
	}
	l.log(LevelWarn, "Check was taken from another service: give each check its own ID, because a service without checks is healthy",
		"check", t.Check, "from_service", t.From, "to_service", t.To)
}

// loseSavedCheck is for a check from the disk whose ID a file has taken while the agent was stopped.
func (l *State) loseSavedCheck(id, serviceID string) {
	if c := l.check(keyOf(id)); c != nil {
		l.loseCheck(TakenCheck{id, serviceID, c.record.ServiceID}, false)
	}
}

// forgetLostCheck follows a definition of a service. A reload finds a conflict between files again, but does not bring back a
// check that was registered over the API.
func (s *service) forgetLostCheck() {
	if !s.fromConfig || s.lostFiled {
		s.lostCheck = TakenCheck{}
	}
}

// isWatched tells whether a service has a check, apart from maintenance mode, a lost address and one ID.
func (l *State) isWatched(service, except key) bool {
	return slices.ContainsFunc(l.members[service], func(id key) bool {
		c := l.check(id)
		return c != nil && id != except && !isMaintenance(c.def.ID) && !c.def.ofAgent
	})
}

// TakenChecks has an entry for each service that has no check, because its last check was taken since the agent's start.
func (l *State) TakenChecks() (all []TakenCheck) {
	for _, id := range sortedKeys(l.services) {
		if s := l.service(id); s != nil && s.lostCheck.Check != "" && !l.isWatched(id, "") {
			all = append(all, s.lostCheck)
		}
	}
	return all
}
