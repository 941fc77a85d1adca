package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"concord/catalog"
	"concord/internal/version"
)

// nodeKind tells who registers the services of a node.
type nodeKind int

const (
	unknownNode nodeKind = iota // it is gone, or could not be read
	agentNode
	externalNode
)

// kindOfNode goes by the check that the leader keeps for each node with an agent.
func (c *call) kindOfNode(name string) nodeKind {
	var checks []struct{ CheckID string }
	if c.api.Get("/v1/health/node/"+name, nil, &checks) != nil {
		return unknownNode
	}
	if slices.Contains(checks, struct{ CheckID string }{catalog.SerfCheckID}) {
		return agentNode
	}
	var node *struct{}
	if c.api.Get("/v1/catalog/node/"+name, nil, &node) != nil || node == nil {
		return unknownNode
	}
	return externalNode
}

// byNode groups the records of services by their nodes. A transaction may have several.
func byNode(services []catalog.HistoryRecord) (groups [][]catalog.HistoryRecord) {
	place := map[string]int{}
	for _, r := range services {
		if _, known := place[r.Node]; !known {
			place[r.Node], groups = len(groups), append(groups, nil)
		}
		groups[place[r.Node]] = append(groups[place[r.Node]], r)
	}
	return groups
}

func (c *call) warnOfExternalNodes(services []catalog.HistoryRecord) {
	for _, group := range byNode(services) {
		if node := group[0].Node; c.kindOfNode(node) == externalNode {
			c.ui.Warn("WARNING: The node " + line(node) + " has no agent, and an agent registers services on its own node. " +
				"Run the command without -definition.")
		}
	}
}

// printRegistrations prints the way back for the services that a write has deregistered: at their agent, through the
// catalog, or both if it is not known whether their node has an agent.
func (c *call) printRegistrations(services []catalog.HistoryRecord) {
	for _, group := range byNode(services) {
		node, index, when := group[0].Node, fmt.Sprint(group[0].Index), ""
		switch c.kindOfNode(node) {
		case externalNode:
			c.ui.Output("The node " + line(node) + " has no agent.")
			c.printCatalogBodies(group)
			continue
		case unknownNode:
			when = ", if it has one"
			c.ui.Output("If the node " + line(node) + " has no agent, register the node first. This finds its record:\n    " +
				c.commandLine("history", "-kind=node", "-deletions", "-node="+node))
			c.printCatalogBodies(group)
		}
		c.ui.Output("This definition was deregistered:")
		_ = c.printDefinitions(group) // It fails only without any.
		c.ui.Output(fmt.Sprintf("To register it again, run this at the agent of the node %s%s:\n    %s >service.json\n    %s",
			line(node), when, c.commandLine("history show", "-definition", index),
			version.Program()+" services register service.json"))
	}
}

// printCatalogBodies prints a body for each of the services that a write has deregistered from one node.
func (c *call) printCatalogBodies(services []catalog.HistoryRecord) {
	write, err := c.recordsAt(services[0].Index, "") // also those that -name has left out
	if err != nil {
		write = nil
	}
	for i := range services {
		r := &services[i]
		c.ui.Output("To register " + line(r.ID) + " again there, send this to PUT /v1/catalog/register:")
		c.outputJSON(jsonText(catalogBody(r, write), "  "))
		if r.Registration.ChecksUnknown {
			c.warnOfMissingChecks(r)
		}
		for _, m := range r.Registration.MissingChecks {
			c.ui.Warn(fmt.Sprintf("Warning: If the check %q had Notes or a Definition, add them.", m.CheckID))
		}
	}
}

// catalogBody turns the definition of a service into a registration that leaves its node as it is.
func catalogBody(r *catalog.HistoryRecord, write *historyPage) any {
	type check struct {
		CheckID, ServiceID, Status string
		Name, Notes, Type          string         `json:",omitempty"`
		Definition                 *catalog.Probe `json:",omitempty"`
	}
	var named struct{ Checks []check }
	var probed struct{ Checks []*catalog.Probe } // An agent's checks have these fields beside their names.
	_, _ = json.Unmarshal(r.Registration.Definition, &named), json.Unmarshal(r.Registration.Definition, &probed)
	checks := named.Checks
	for i := range min(len(checks), len(probed.Checks)) {
		checks[i].Definition = probed.Checks[i]
	}
	for _, m := range r.Registration.MissingChecks {
		checks = append(checks, check{CheckID: m.CheckID, Name: m.Name, Type: m.Type})
	}
	for i := range checks {
		checks[i].ServiceID, checks[i].Status = r.ID, lastStatus(r, checks[i].CheckID, write)
	}
	var service map[string]json.RawMessage
	if json.Unmarshal(r.Registration.Definition, &service) == nil && service != nil {
		service["Service"] = service["Name"]
		delete(service, "Name")
		delete(service, "Checks")
	}
	return struct {
		Node           string
		SkipNodeUpdate bool
		Service        any
		Checks         []check `json:",omitempty"`
	}{r.Node, true, service, checks}
}

// lastStatus is the status that a check had when its service was deregistered. That write has a record of each check
// that was not passing. A status that it cannot tell is critical, so that no broken instance gets traffic.
func lastStatus(service *catalog.HistoryRecord, checkID string, write *historyPage) string {
	if write == nil || write.more || write.complete.Index >= service.Index {
		return catalog.HealthCritical
	}
	for _, r := range write.records {
		switch here := r.Node == service.Node; {
		case r.Op == "many", here && r.Kind == "service" && r.ID == service.ID && r.Op == "create": // it was renamed
			return catalog.HealthCritical
		case here && r.Kind == "check" && r.Name == checkID:
			var old struct{ Status string }
			_ = json.Unmarshal(r.Old, &old) // A purged record has none.
			return cmp.Or(old.Status, catalog.HealthCritical)
		}
	}
	return catalog.HealthPassing
}
