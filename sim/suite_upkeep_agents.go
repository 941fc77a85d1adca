package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"concord/catalog"
)

// antiEntropy lists each difference between an agent and its records in the catalog.
func (x *upkeepChecker) antiEntropy(h *Host) {
	own, stored := h.ownRecords(), h.storedRecords()
	missing, surplus := without(own, stored), without(stored, own)
	within, restores := repairTime, len(x.w.past.epochs)
	if len(missing)+len(surplus) == 0 {
		x.synced[h] = restores
	} else if x.synced[h] != restores && !h.syncsOften() { // if its watch has failed, only a full sync finds a restore
		within += 2 * time.Minute
	}
	for _, record := range missing {
		x.pending("anti-entropy", within, "the catalog lacks the %s of %s", record, h.name)
	}
	for _, record := range surplus {
		x.pending("anti-entropy", within, "the catalog has the %s, which %s has not", record, h.name)
	}
}

func (h *Host) ownRecords() []string {
	agent := h.node.Agent()
	all := []string{nodeText(&catalog.Node{ID: h.id, Address: h.started.Address, Meta: agent.Meta()})}
	for _, s := range agent.Services() {
		all = append(all, serviceText(&s.Service))
	}
	for _, c := range agent.Checks() {
		all = append(all, checkText(&c.Check))
	}
	return all
}

// storedRecords leaves out those that the leader maintains.
func (h *Host) storedRecords() []string {
	m := h.w.checks.spare.machine
	n := readNow[*catalog.NodeServices](m, &catalog.NodeServicesQuery{Node: h.name})
	if n == nil {
		return nil
	}
	all := []string{nodeText(n.Node)}
	for _, id := range slices.Sorted(maps.Keys(n.Services)) {
		if id != catalog.ConsulServiceID {
			all = append(all, serviceText(n.Services[id]))
		}
	}
	for _, c := range readNow[[]*catalog.HealthCheck](m, &catalog.NodeChecksQuery{Node: h.name}) {
		if c.CheckID != catalog.SerfCheckID {
			all = append(all, checkText(c))
		}
	}
	return all
}

func nodeText(n *catalog.Node) string { return fmt.Sprint("node ", []any{n.ID, n.Address, n.Meta}) }

func serviceText(s *catalog.NodeService) string {
	return fmt.Sprint("service ", []any{s.ID, s.Service, s.Port, s.Tags, s.Meta, s.EnableTagOverride})
}

func checkText(c *catalog.HealthCheck) string {
	return fmt.Sprint("check ", []any{c.CheckID, c.Name, c.ServiceID, c.ServiceName, c.Status, c.Notes, c.Output})
}

// agentExpiries lists the TTLs of an agent's checks. Each update has another output, and so starts another task.
func (x *upkeepChecker) agentExpiries(h *Host) {
	for _, c := range h.node.Agent().Checks() {
		// Each registration has other tags or notes.
		s, _ := h.node.Agent().Service(c.Check.ServiceID)
		registration := fmt.Sprint([]any{h.name, c.Check.CheckID, c.Check.Notes, s.Definition.Tags})
		if after := c.Definition.DeregisterCriticalServiceAfter; c.Check.Status != catalog.HealthCritical {
			x.wasHealthy[registration] = true
			x.pending("expiry", c.Definition.TTL+retryTime, "%s still has the %s", h.name, checkText(&c.Check))
		} else if after > 0 && c.Check.ServiceID != "" {
			if !x.wasHealthy[registration] {
				after += c.Definition.TTL // after a registration, the period begins only when a heartbeat is overdue
			}
			x.pending("expiry", after+retryTime, "%s keeps the service %v of the %s", h.name, s.Definition.Tags,
				checkText(&c.Check))
		}
	}
}
