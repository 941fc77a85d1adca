package doctor

import (
	"fmt"
	"slices"
	"strings"
)

// consuls tells whether a member is one of Consul's own agents.
func (m *member) consuls() bool { return m.Tags["agent"] == "consul" }

func (m *member) servesConsuls() bool { return m.Tags["consul_agents"] != "" }

func (m *member) rehearses() bool { return m.Tags["consul_rehearsal"] != "" && m.Status == alive }

// consulAgents counts those that live, and those that have failed.
func (v *view) consulAgents() (up, down int) {
	for _, m := range v.members {
		switch {
		case m.consuls() && m.Status == alive:
			up++
		case m.consuls() && m.Status == failed:
			down++
		}
	}
	return up, down
}

func consulAgents(v *view) []string {
	up, down := v.consulAgents()
	if up == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The cluster has Consul agents: %d alive, %d failed.", up, down)}
}

func unheard(v *view) string {
	up, down := v.consulAgents()
	serves := slices.ContainsFunc(v.members, func(m member) bool { return m.Name == v.name() && m.servesConsuls() })
	if heard, ok := v.gauge("members.consul_agents"); ok && serves { // the list also has those of the catalog
		up, down = int(heard), up+down-int(heard)
	}
	if down <= max(1, up) {
		return ""
	}
	return fmt.Sprintf("%s cannot reach %d of %d Consul agents by gossip.", v.name(), down, up+down)
}

func mixedServers(v *view) string {
	why := v.self.Stats["consul"]["consul_agents_mixed"]
	if why == "" {
		return ""
	}
	return fmt.Sprintf("%s reports: %s.", v.name(), why)
}

func consulInWAN(v *view) string {
	from := v.self.Stats["consul"]["consul_in_wan"]
	if from == "" {
		return ""
	}
	return fmt.Sprintf("%s has refused a Consul server at %s in the WAN pool.", v.name(), from)
}

func deniedRegistration(v *view) string {
	what := v.self.Stats["consul"]["consul_agents_denied"]
	if what == "" {
		return ""
	}
	return fmt.Sprintf("%s has denied the registration of %s.", v.name(), what)
}

func rehearsing(v *view) []string {
	var servers []string
	for _, m := range v.members {
		if m.rehearses() {
			servers = append(servers, m.Name)
		}
	}
	if len(servers) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("These servers leave the Consul agents alone, because Consul kept running after its "+
		"snapshot: %s.", strings.Join(servers, ", "))}
}

func unserving(v *view) []string {
	servers := map[bool][]string{}
	for _, m := range v.members {
		if serves := m.servesConsuls(); m.server() && m.Status == alive && !m.rehearses() {
			servers[serves] = append(servers[serves], m.Name)
		}
	}
	if up, _ := v.consulAgents(); len(servers[false]) == 0 || len(servers[true]) == 0 && up == 0 {
		return nil
	}
	return []string{fmt.Sprintf("These servers do not serve Consul agents: %s.", strings.Join(servers[false], ", "))}
}
