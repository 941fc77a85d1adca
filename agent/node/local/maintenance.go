package local

import (
	"slices"
	"time"

	"concord/catalog"
)

const (
	nodeMaintenanceReason = "Maintenance mode is enabled for this node, but no reason was provided. " +
		"This is a default message."
	serviceMaintenanceReason = "Maintenance mode is enabled for this service, but no reason was provided. " +
		"This is a default message."
)

// Maintenance puts a service into maintenance mode or takes it out; with serviceID "" the whole node. In that mode
// there is a critical check with the reason as its notes. token registers that check, as CheckDefinition.Token. A
// repeated call has no effect. The error is a *NotFoundError.
func (l *State) Maintenance(now time.Duration, serviceID string, enable bool, reason string, token []byte) error {
	l.now = now
	def := CheckDefinition{
		ID: NodeMaintenance, Name: "Node Maintenance Mode", Notes: nodeMaintenanceReason,
		Status: catalog.HealthCritical, Token: token,
	}
	if serviceID != "" {
		exact, ok := l.serviceToChange(serviceID)
		if !ok {
			return UnknownService(serviceID)
		}
		serviceID = exact
		def.ID, def.Name, def.Notes = ServiceMaintenancePrefix+serviceID, "Service Maintenance Mode", serviceMaintenanceReason
		def.ServiceID = serviceID
	}
	if reason != "" {
		def.Notes = reason
	}
	old, there := l.Check(def.ID)
	if active := there && old.Check.ServiceID == serviceID; active == enable {
		l.persistCheck(keyOf(def.ID)) // The first call may still wait for the disk, and then this one must, too.
		return nil
	}
	subject, details := "Node", []any(nil)
	if serviceID != "" {
		subject, details = "Service", []any{"service", serviceID}
	}
	if enable {
		l.log(LevelInfo, subject+" entered maintenance mode", slices.Concat(details,
			Transition(def.ID, NoStatus, catalog.HealthCritical), []any{"reason", cut(reason, maxReason)})...)
		l.putCheck(def.normalize(l.cfg), false, false)
		l.persistCheck(keyOf(def.ID))
	} else {
		l.log(LevelInfo, subject+" left maintenance mode",
			append(details, Transition(def.ID, catalog.HealthCritical, NoStatus)...)...)
		l.removeCheck(old.Check.CheckID)
	}
	l.settle()
	return nil
}
