package sim

import (
	"time"

	"concord/catalog"
	"concord/swim"
)

// crashScenario stops an agent in a cluster at rest. All members must notice, and the catalog must say so. When the
// agent is back, all members must take it for alive again. Every fourth seed has it, in one datacenter.
type crashScenario struct {
	idle
	w *World
}

func scenarios(w *World) []actor {
	switch {
	case w != w.worlds[0]:
	case w.Options.Seed%4 == 0 && w.Options.Servers+w.Options.Agents > 1:
		return []actor{crashScenario{w: w}}
	case w.Options.Seed%4 == 2 && w.Options.Agents > 0:
		return []actor{leaveScenario{w: w}}
	}
	return nil
}

func (d crashScenario) rest() {
	w, h := d.w, d.w.hosts[len(d.w.hosts)-1]
	h.crash("crashed at rest")
	w.expect("the failure of "+h.name, 60*time.Second, func() bool {
		return w.believed(h, swim.StateDead) && w.health(h) == "critical"
	})
	if w.failure != nil {
		return
	}
	h.restart()
	w.expect("the return of "+h.name, 60*time.Second, func() bool {
		return w.believed(h, swim.StateAlive) && w.health(h) == "passing"
	})
}

// leaveScenario has a client agent leave at the moment when all others die. The servers must know that it left, and
// never take it for failed. Every fourth seed has it.
type leaveScenario struct {
	idle
	w *World
}

func (x leaveScenario) rest() {
	w, clients := x.w, x.w.hosts[x.w.Options.Servers:]
	h := clients[len(clients)-1]
	for _, o := range clients {
		if o != h {
			o.crash("crashed while another leaves")
		}
	}
	h.leave()
	w.expect("the departure of "+h.name, 20*time.Second, func() bool {
		know := 0
		for _, s := range w.hosts[:w.Options.Servers] {
			m, _ := s.node.Member(h.name)
			if m.State == swim.StateDead {
				w.fail("departure", "%s takes %s for failed, which left", s.name, h.name)
				return h.state == hostDown // with a waiver, there is nothing else to wait for
			}
			if m.State == swim.StateLeft {
				know++
			}
		}
		return know == w.Options.Servers && h.state == hostDown && w.health(h) == ""
	})
	for _, o := range clients {
		o.restart()
	}
	for _, o := range clients {
		w.expect("the return of "+o.name, 60*time.Second, func() bool {
			return w.believed(o, swim.StateAlive) && w.health(o) == "passing"
		})
	}
}

// believed tells whether all others believe that a host is in a state.
func (w *World) believed(h *Host, state swim.State) bool {
	for _, o := range w.hosts {
		if o == h {
			continue
		}
		if m, ok := o.node.Member(h.name); !ok || m.State != state {
			return false
		}
	}
	return true
}

// health is the status of a host's serfHealth check in the leader's catalog.
func (w *World) health(h *Host) string {
	answer, err := w.readLeader(&catalog.NodeChecksQuery{Node: h.name})
	if err != nil {
		return ""
	}
	for _, c := range answer.Value.([]*catalog.HealthCheck) {
		if c.CheckID == "serfHealth" {
			return c.Status
		}
	}
	return ""
}
