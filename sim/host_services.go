package sim

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"concord/agent/node"
	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/prng"
)

// Agent carries out the local agent's output. Its checks have no runners, unless an actor plays them.
func (h *Host) Agent(t node.AgentTask) {
	if t.MembersChanged {
		for _, see := range h.w.hooks.onMembersChanged {
			see(h)
		}
		return
	}
	h.later(h.disk.delay(), "definitions", func() {
		for _, op := range t.Persist {
			if op.Kind == local.PersistCheck && h.checks != nil {
				if delete(h.checks, op.ID); op.Check != nil {
					h.checks[op.ID] = *op.Check
				}
			}
			if op.Kind != local.PersistService {
				continue
			}
			if op.Service == nil {
				delete(h.services, op.ID)
				continue
			}
			h.services[op.ID] = *op.Service
		}
	})
}

// restoreServices gives a starting node the definitions on its disk.
func (h *Host) restoreServices() {
	var p local.Persisted
	for _, id := range slices.Sorted(maps.Keys(h.services)) {
		p.Services = append(p.Services, h.services[id])
	}
	for _, id := range slices.Sorted(maps.Keys(h.checks)) {
		p.Checks = append(p.Checks, h.checks[id])
	}
	h.run(func() {
		h.node.WithAgent(func(now time.Duration, a *local.State) {
			if err := a.LoadConfigServices(now, h.configured, nil); err != nil {
				h.w.fail("recovery", "%s: %v", h.name, err)
			}
			a.Restore(now, p)
		})
	})
}

// changeService registers a service with the local agent, or removes one.
func (h *Host) changeService(r *prng.Rand, value string) {
	id := "local-" + strconv.Itoa(r.IntN(3))
	remove := r.Chance(1, 3)
	h.input(func() {
		h.node.WithAgent(func(now time.Duration, a *local.State) {
			if remove {
				if _, ok := a.Service(id); ok {
					h.w.checks.verify("agent", a.RemoveService(now, id))
				}
				return
			}
			h.w.checks.verify("agent", a.AddService(now, local.ServiceDefinition{ID: id, Name: "local", Meta: map[string]string{"value": value}}))
		})
	})
}

// outOfSync names a service about which the agent of a host and the catalog disagree, "" if they agree. It reads the
// catalog from the leader's state.
func (h *Host) outOfSync() string {
	answer, err := h.w.readLeader(&catalog.NodeServicesQuery{Node: h.name})
	if err != nil {
		return err.Error()
	}
	stored := map[string]string{}
	if list, ok := answer.Value.(*catalog.NodeServices); ok && list != nil {
		for _, s := range list.Services {
			stored[s.ID] = s.Meta["value"]
		}
	}
	for _, s := range h.node.Agent().Services() {
		id := s.Service.ID
		if value, ok := stored[id]; !ok || value != s.Service.Meta["value"] {
			return h.name + " has the service " + id + ", the catalog does not have it so"
		}
		delete(stored, id)
	}
	delete(stored, "consul") // the leader's own to register
	for id := range stored {
		return "the catalog has the service " + id + " of " + h.name + ", which does not have it"
	}
	return ""
}

// appPrefix begins the names of the services that suites run at agents.
const appPrefix = "app-"

func ttlCheck(id string) local.CheckDefinition {
	return local.CheckDefinition{ID: id, Name: id, TTL: time.Hour, Status: catalog.HealthPassing}
}
