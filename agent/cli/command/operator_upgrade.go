package command

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"concord/agent/api/endpoint"
	"concord/catalog/level"
	"concord/internal/version"
)

var upgradeVerbs = []verb{
	{name: "operator upgrade status", usage: "[options]",
		synopsis: "Shows each agent's release, and whether a rollback is possible",
		about: "Shows each agent's release, the data format of the cluster, whether a rollback is still possible, and " +
			"the next step.\n  It needs operator:read, and node:read for client agents. It works without a leader.",
		example: "operator upgrade status -format=json", setup: upgradeStatus},
	{name: "operator upgrade finish", usage: "[options]", synopsis: "Finishes an upgrade, which ends the rollback",
		about: "Switches a datacenter to the data format of its servers' release. No server can be rolled back after " +
			"that.\n  All servers must be running that release. It needs operator:write, and can be repeated.",
		example: "operator upgrade finish", setup: none(finishUpgrade)},
}

const upgradePath = "/v1/operator/upgrade"

// maxNamedAgents is how many client agents are listed by name. More are counted.
const maxNamedAgents = 20

func upgradeStatus(fs *flag.FlagSet) func(*call) error {
	format := formatFlag(fs)
	return func(c *call) error {
		if badFormat(*format) {
			return badUsage(errFormat)
		}
		var u endpoint.Upgrade
		if err := c.api.Get(upgradePath, nil, &u); err != nil {
			return fmt.Errorf("Error reading the upgrade's status: %w", err)
		}
		if *format == "json" {
			return c.printJSON(u, "  ")
		}
		c.listReleases(&u)
		c.ui.Output("")
		c.table(c.upgradeSummary(&u))
		if u.Phase != endpoint.PhaseUnknown && !u.FromLeader {
			c.ui.Output("\nThis is not from the leader, so it may be out of date.")
		}
		if c.http.Datacenter != "" && len(u.Clients) == 0 {
			c.ui.Output("\nOnly an agent of " + line(u.Datacenter) + " lists its client agents.")
		}
		return nil
	}
}

func (c *call) listReleases(u *endpoint.Upgrade) {
	rows := [][]string{{"Node", "Type", "Status", "Release"}}
	add := func(kind string, agents []endpoint.AgentRelease) {
		for _, a := range agents {
			rows = append(rows, []string{a.Name, kind, a.Status, releaseOf(a)})
		}
	}
	add("server", u.Servers)
	add("server (not added)", u.NotAdded)
	if len(u.Clients) <= maxNamedAgents {
		add("client", u.Clients)
		c.table(rows)
		return
	}
	counts := map[[2]string]int{}
	for _, a := range u.Clients {
		counts[[2]string{releaseOf(a), a.Status}]++
	}
	byText := func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }
	for _, k := range slices.SortedFunc(maps.Keys(counts), byText) {
		rows = append(rows, []string{"(" + strconv.Itoa(counts[k]) + ")", "client", k[1], k[0]})
	}
	c.table(rows)
	c.ui.Output("The client agents are counted. -format=json lists them.")
}

func releaseOf(a endpoint.AgentRelease) string {
	if a.Release == "Consul" {
		return "Consul " + a.Version
	}
	return cmp.Or(a.Release, a.Version, "unknown")
}

func (c *call) upgradeSummary(u *endpoint.Upgrade) [][]string {
	rollback, finish := "possible, to "+level.WithFormatOf(u.RollbackTo), "'"+c.commandLine("operator upgrade finish")+"'"
	if u.RollbackTo == "" {
		rollback = "not possible"
		if level.Before(u.Format, u.Target) {
			rollback += ", except to " + u.Format + ", which has the same data format"
		}
	}
	var next string
	switch u.Phase {
	case endpoint.PhaseUnknown:
		rollback, next = "unknown", "the servers have not formed a cluster yet: run '"+version.Program()+" doctor'"
	case endpoint.PhaseUpgrading:
		if next = "upgrade " + agentNames(u.Behind()) + " to " + u.Target; finishesByItself(u) {
			rollback += ", until a server of " + u.Target + " leads"
		} else if u.RollbackTo != "" {
			next += ", and then run " + finish
		}
	case endpoint.PhaseReady:
		next = "run " + finish + " once you no longer need the rollback"
		notDown := func(s endpoint.AgentRelease) bool { // only the leader's gossip is asked for hidden servers
			return s.Status == "alive" || s.Status == "unknown" && !u.FromLeader
		}
		if down := slices.DeleteFunc(slices.Clone(u.Servers), notDown); len(down) > 0 {
			next = "start or remove " + agentNames(down) + ", and " + next
		}
	default:
		next = "none"
		if old := olderThan(u.Target, slices.Concat(u.NotAdded, u.Clients)); len(old) > 0 {
			next = "upgrade " + agentNames(old) + " to " + u.Target
		}
	}
	return [][]string{{"Datacenter:", u.Datacenter}, {"Data format:", cmp.Or(u.Format, "unknown")},
		{"Rollback:", rollback}, {"Next step:", next}}
}

// finishesByItself tells whether the servers run the required release or a later one, on data of an earlier format. The
// first leader of a later release raises that format.
func finishesByItself(u *endpoint.Upgrade) bool {
	required := level.Name(level.Required)
	return level.Before(u.RollbackTo, required) && level.Before(required, u.Target) && len(olderThan(required, u.Servers)) == 0
}

// olderThan returns the agents that run an earlier release of Concord than the named one.
func olderThan(release string, agents []endpoint.AgentRelease) []endpoint.AgentRelease {
	return slices.DeleteFunc(slices.Clone(agents), func(a endpoint.AgentRelease) bool { return !a.Before(release) })
}

func agentNames(agents []endpoint.AgentRelease) string {
	var names []string
	for _, a := range agents[:min(len(agents), maxNamedAgents)] {
		names = append(names, a.Name)
	}
	if more := len(agents) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}

func finishUpgrade(c *call) error {
	var u endpoint.FinishedUpgrade
	out, err := c.api.Do(http.MethodPost, upgradePath+"/finish", nil, nil)
	if err == nil {
		err = json.Unmarshal(out, &u)
	}
	if err != nil {
		return fmt.Errorf("Error finishing the upgrade: %w", err)
	}
	say := func(format string, args ...any) { c.ui.Output(line(fmt.Sprintf(format, args...))) }
	if u.FormerFormat == u.Format {
		say("Nothing to finish: %s already has the data format of %s.", u.Datacenter, u.Format)
	} else {
		say("Finished the upgrade: %s now has the data format of %s.", u.Datacenter, u.Format)
		say("Its servers can no longer be rolled back to %s.", cmp.Or(level.WithFormatOf(u.FormerFormat), "an earlier release"))
	}
	if old := olderThan(u.Target, u.Clients); len(old) > 0 {
		say("These client agents still run an earlier release, and keep working: %s.", agentNames(old))
	}
	var all []string
	if c.api.Get("/v1/catalog/datacenters", nil, &all) == nil && len(all) > 1 { // the upgrade is finished anyway
		others := slices.DeleteFunc(all, func(dc string) bool { return dc == u.Datacenter })
		slices.Sort(others)
		say("Each datacenter finishes its own upgrade. Use -datacenter for the others: %s.", strings.Join(others, ", "))
	}
	return nil
}
