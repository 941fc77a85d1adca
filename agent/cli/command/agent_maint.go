package command

import (
	"flag"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"concord/catalog/acl"
)

// maintVerbs: https://developer.hashicorp.com/consul/commands/maint
var maintVerbs = []verb{
	{name: "maint", usage: "[options]", synopsis: "Controls node or service maintenance mode",
		about: "Enables or disables maintenance mode for this agent's node or one of its services. This removes it from " +
			"DNS responses and from lists of healthy instances. Without -enable or -disable, shows what is in maintenance.",
		example: "maint -enable -service=web-1 -reason='new disk'", checks: true, setup: maint},
}

func maint(fs *flag.FlagSet) func(*call) error {
	enable := fs.Bool("enable", false, "Enable maintenance mode.")
	disable := fs.Bool("disable", false, "Disable maintenance mode.")
	reason := fs.String("reason", "", "Text describing the maintenance reason. Only with -enable.")
	service := fs.String("service", "", "ID of the service instance; by default the whole node.")
	return func(c *call) error {
		switch {
		case *enable && *disable:
			return badUsage("Only one of -enable or -disable may be provided")
		case !*enable && *reason != "":
			return badUsage("Reason may only be provided with -enable")
		case !*enable && !*disable && *service != "":
			return badUsage("Service requires either -enable or -disable")
		case (*enable || *disable) && len(c.args) > 0: // it may have been meant as the service
			return badUsage("Too many arguments (expected 0, got %d)", len(c.args))
		case *enable || *disable:
			return c.setMaintenance(*enable, *service, *reason)
		}
		return c.showMaintenance()
	}
}

func (c *call) setMaintenance(enable bool, service, reason string) error {
	query := url.Values{"enable": {strconv.FormatBool(enable)}}
	verb, state := "disabling", "disabled"
	if enable {
		verb, state = "enabling", "enabled"
		query.Set("reason", reason)
	}
	kind, path, whose := "node", "/v1/agent/maintenance", ""
	if service != "" {
		kind, path, whose = "service", "/v1/agent/service/maintenance/"+service, fmt.Sprintf(" for %q", service)
	}
	if err := c.api.Put(path, query, nil); err != nil {
		return fmt.Errorf("Error %s %s maintenance: %w", verb, kind, err)
	}
	c.ui.Output(fmt.Sprintf("%s maintenance is now %s%s", strings.ToUpper(kind[:1])+kind[1:], state, whose))
	return nil
}

// showMaintenance shows the checks by which an agent remembers what is in maintenance. The node comes first.
func (c *call) showMaintenance() error {
	var self struct{ Config struct{ NodeName string } }
	if err := c.api.Get("/v1/agent/self", nil, &self); err != nil {
		return fmt.Errorf("Error querying Consul agent: %w", err)
	}
	var checks map[string]struct{ CheckID, ServiceID, Notes string }
	if err := c.api.Get("/v1/agent/checks", nil, &checks); err != nil {
		return fmt.Errorf("Error getting checks: %w", err)
	}
	c.warnOfHidden("checks", scope{acl.Node, self.Config.NodeName}, scope{kind: acl.Service})
	var blocks []string
	for id, check := range checks {
		if id == "_node_maintenance" {
			blocks = append(blocks, fmt.Sprintf("Node:\n  Name:   %s\n  Reason: %s\n", self.Config.NodeName,
				line(check.Notes)))
		} else if strings.HasPrefix(id, "_service_maintenance:") {
			blocks = append(blocks, fmt.Sprintf("Service:\n  ID:     %s\n  Reason: %s\n", line(check.ServiceID), line(check.Notes)))
		}
	}
	slices.Sort(blocks)
	for _, block := range blocks {
		c.ui.Output(block)
	}
	return nil
}
