package local

import "slices"

// A service without a check counts as healthy. So if two programs choose the same check ID, the second takes the check, and
// hides the failures of the first. The check may still move, as in Consul, but the agent reports it.

// TakenCheck is a check that a service has lost to another service, or to the node if To is empty.
type TakenCheck struct{ Check, From, To string }

// noteTaken precedes a new definition of a check.
func (l *State) noteTaken(c *check, serviceID string) {
	owner := l.service(keyOf(c.record.ServiceID))
	if c.deleted || owner == nil || keyOf(owner.record.ID) == keyOf(serviceID) {
		return
	}
	owner.lostCheck = TakenCheck{c.record.CheckID, owner.record.ID, serviceID}
	l.log(LevelWarn, "Check was taken from another service, which counts as healthy without any: give each check its own ID",
		"check", c.record.CheckID, "from_service", owner.record.ID, "to_service", serviceID)
}

// TakenChecks has an entry for each service that has no check, because its last check was taken since the agent's start.
func (l *State) TakenChecks() (all []TakenCheck) {
	watches := func(id key) bool {
		c := l.check(id)
		return c != nil && !isMaintenance(c.def.ID)
	}
	for _, id := range sortedKeys(l.services) {
		if s := l.service(id); s != nil && s.lostCheck.Check != "" && !slices.ContainsFunc(l.members[id], watches) {
			all = append(all, s.lostCheck)
		}
	}
	return all
}
