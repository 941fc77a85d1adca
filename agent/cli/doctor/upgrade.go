package doctor

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"concord/agent/api/endpoint"
	"concord/catalog/level"
)

const upgradeStatus = "/v1/operator/upgrade"

var oldServerRule = rule{"server-too-old", Warning,
	"A live server is not in the Raft configuration, and its release cannot read the cluster's data format.",
	perUpgrade(oldServers), nil,
	"Stop it, because it may serve stale reads from old data. Install the release of the other servers on it, " +
		"and start it. The leader then adds it."}

var versionsRule = rule{"versions-mixed", Note, "Live members have different versions.", first(mixedVersions), nil,
	"Go on with the rolling upgrade: one server at a time, the leader last, and then the client agents. " +
		"'PROGRAM operator upgrade status' shows how far it is."}

var unfinishedRule = rule{"upgrade-unfinished", Note,
	"A datacenter keeps the data format of an earlier release, so that its servers can be rolled back.",
	perUpgrade(unfinished), nil,
	"Once all its servers run the new release and you no longer need the rollback, run " +
		"'PROGRAM operator upgrade finish' in that datacenter. Until then, changes that need the new format are refused."}

// readUpgrade leaves the result empty if the agent cannot tell, or denies access.
func readUpgrade(ctx context.Context, api API, query url.Values) (u endpoint.Upgrade) {
	query.Set("servers-only", "")
	_ = getPart(ctx, api, upgradeStatus, query, &u) // other findings report the cause
	return u
}

// upgradeOf returns the best knowledge of a datacenter's upgrade among the agents that were asked.
func (c *cluster) upgradeOf(dc string) *endpoint.Upgrade {
	best := &endpoint.Upgrade{}
	for _, v := range c.views {
		if u := &v.upgrade; u.Datacenter == dc && u.Format != "" && !best.FromLeader {
			best = u
		}
	}
	return best
}

// perUpgrade collects what a rule finds in each datacenter.
func perUpgrade(find func(*endpoint.Upgrade) []string) func(*cluster) []string {
	return func(c *cluster) (out []string) {
		for _, v := range c.views {
			if u := &v.upgrade; u == c.upgradeOf(u.Datacenter) {
				out = append(out, find(u)...)
			}
		}
		return out
	}
}

func oldServers(u *endpoint.Upgrade) (out []string) {
	for _, s := range u.NotAdded {
		if s.Before(u.Format) {
			out = append(out, fmt.Sprintf("The server %s is not added to %s: it runs %s, which cannot read the data "+
				"format of %s.", s.Name, u.Datacenter, s.Release, u.Format))
		}
	}
	return out
}

func unfinished(u *endpoint.Upgrade) []string {
	if u.RollbackTo == "" {
		return nil
	}
	what := fmt.Sprintf("The upgrade of %s to %s is not finished: its servers can still be rolled back to %s.",
		u.Datacenter, u.Target, level.WithFormatOf(u.RollbackTo))
	if u.Phase == endpoint.PhaseUpgrading {
		what += " Some of them are not upgraded yet."
	}
	return []string{what}
}

// maxNames is how many agents of one version a finding names.
const maxNames = 10

func mixedVersions(v *view) []string {
	names := map[string][]string{}
	for _, m := range v.members {
		if m.Status == alive && !m.consuls() {
			names[m.Tags["build"]] = append(names[m.Tags["build"]], m.Name)
		}
	}
	if len(names) < 2 {
		return nil
	}
	var parts []string
	for _, build := range slices.Sorted(maps.Keys(names)) {
		n := names[build]
		slices.Sort(n)
		part := strings.TrimSuffix(build, ":") + " on " + strings.Join(n[:min(len(n), maxNames)], ", ")
		if len(n) > maxNames {
			part += fmt.Sprintf(" and %d more", len(n)-maxNames)
		}
		parts = append(parts, part)
	}
	return []string{"The agents have different versions: " + strings.Join(parts, "; ") + "."}
}
