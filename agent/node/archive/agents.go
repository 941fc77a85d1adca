package archive

import (
	"strings"

	"concord/catalog"
)

// agents are the nodes of an archive that have one. Only its end tells who wrote it.
type agents struct {
	checks  []catalog.HealthCheck // serfHealth
	servers map[string]bool
	// datacenter is that of the first node that names one.
	datacenter string
}

func (a *agents) note(p catalog.Portable) {
	switch v := p.(type) {
	case *catalog.Node:
		if a.datacenter == "" {
			a.datacenter = strings.Clone(v.Datacenter)
		}
	case *catalog.HealthCheck:
		if v.CheckID == catalog.SerfCheckID {
			a.checks = append(a.checks, catalog.HealthCheck{Node: strings.Clone(v.Node), Name: strings.Clone(v.Name),
				Status: strings.Clone(v.Status), Output: strings.Clone(v.Output), RaftIndex: v.RaftIndex})
		}
	case *catalog.Instance:
		if v.ID == catalog.ConsulServiceID {
			if a.servers == nil {
				a.servers = map[string]bool{}
			}
			a.servers[strings.Clone(v.Node)] = true
		}
	}
}

// markAgents marks the client agents in an archive of Consul as Consul's. Otherwise the leader would look for them in
// its own gossip, and fail them all.
func (l *load) markAgents() error {
	for _, c := range l.agents.checks {
		if !l.consuls || l.agents.servers[c.Node] {
			continue
		}
		c.CheckID, c.Notes = catalog.SerfCheckID, catalog.SerfForeignNotes
		if _, err := catalog.Restore(l.batch, &c); err != nil { // a refusal was reported at the first time
			return err
		}
	}
	return nil
}
