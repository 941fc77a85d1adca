package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"concord/agent/node"
	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/agent/node/runner"
)

// clusterID is the agent's cluster; empty: it has none.
func (v *view) clusterID() clusterid.ID { return clusterid.ID(v.self.Stats["consul"]["cluster_id"]) }

// refused are the servers of other clusters that the agent has met lately, by cluster.
func (v *view) refused() map[clusterid.ID][]string {
	out := map[clusterid.ID][]string{}
	for entry := range strings.SplitSeq(v.self.Stats["consul"]["other_clusters"], ",") {
		if server, id, ok := strings.Cut(entry, "="); ok {
			out[clusterid.ID(id)] = append(out[clusterid.ID(id)], strings.Replace(server, "@", " at ", 1))
		}
	}
	return out
}

// related tells whether a cluster has the origin of the agent's.
func (v *view) related(id clusterid.ID) bool {
	told := strings.Split(v.self.Stats["consul"]["related_clusters"], ",")
	return id.Root() == v.clusterID().Root() || slices.Contains(told, string(id))
}

// side is one of several clusters with one datacenter name.
type side struct {
	id      clusterid.ID
	leader  string
	servers []string // with what is known of each
}

// has tells whether an agent is of this side. An agent without an ID tells its leader.
func (s *side) has(v *view) bool {
	if s.id != "" && v.clusterID() != "" {
		return s.id.Matches(v.clusterID())
	}
	return s.leader == v.leader || v.leader == "" || s.leader == ""
}

// sides divides the agents of a datacenter by cluster, and adds the related clusters that they have met.
func (c *cluster) sides(datacenter string) (all []*side) {
	views := slices.DeleteFunc(slices.Clone(c.views), func(v *view) bool { return v.self.Config.Datacenter != datacenter })
	for _, v := range views {
		i := slices.IndexFunc(all, func(s *side) bool { return s.has(v) })
		if i < 0 {
			i, all = len(all), append(all, &side{})
		}
		s := all[i]
		s.id, s.leader = cmp.Or(s.id, v.clusterID()), cmp.Or(s.leader, v.leader)
		if v.self.Config.Server {
			s.servers = append(s.servers, fmt.Sprintf("%s (index %s)", v.name(), v.self.Stats["raft"]["commit_index"]))
		} else {
			s.servers = append(s.servers, "those of "+v.name()+" (not asked)")
		}
	}
	for _, v := range views {
		met := v.refused()
		for _, id := range slices.Sorted(maps.Keys(met)) {
			if v.related(id) && !slices.ContainsFunc(all, func(s *side) bool { return s.id == id }) {
				all = append(all, &side{id: id, servers: []string{strings.Join(met[id], ", ") + " (not asked)"}})
			}
		}
	}
	// A recovered cluster takes no writes before its first election: see incompleteRecovery.
	return slices.DeleteFunc(all, func(s *side) bool { return s.id.Pending() && s.leader == "" })
}

// incompleteRecovery finds recovered servers without a leader beside servers that were not recovered.
func incompleteRecovery(v *view) string {
	return cmp.Or(v.leftOut(), blocked(node.RecoveryIncomplete)(v))
}

// leftOut is incompleteRecovery at an agent of the old cluster.
func (v *view) leftOut() string {
	own, met := v.clusterID(), v.refused()
	for _, id := range slices.Sorted(maps.Keys(met)) {
		if id.Pending() && id.Replaces(own) {
			return fmt.Sprintf("These servers were recovered and have no leader: %s. They ignore the cluster of %s.",
				strings.Join(met[id], ", "), v.name())
		}
	}
	return ""
}

// goneCluster names the cluster that a client agent waits for, as the value for replaces_cluster.
func goneCluster(v *view) string {
	text := blocked(node.ClusterGone)(v)
	if text != "" && v.clusterID() != "" {
		text += fmt.Sprintf(" Its cluster is %s.", v.clusterID())
	}
	return text
}

// refusedCredentials is goneCluster with secure, where the agent cannot even talk to the other servers.
func refusedCredentials(v *view) string {
	if v.self.Stats["agent"]["credentials_refused"] == "" {
		return ""
	}
	return "The servers at the retry_join of " + v.name() + " do not have its token."
}

// refusedInWAN finds a cluster that has the name of another datacenter in the WAN pool, from either side.
func refusedInWAN(v *view) string {
	stats, text := v.self.Stats["consul"], ""
	if names := stats["wan_refused"]; names != "" {
		text = fmt.Sprintf("%s refuses these servers in the WAN pool, because it knows another cluster with their "+
			"datacenter's name: %s. ", v.name(), strings.ReplaceAll(names, ",", ", "))
	}
	if ids := stats["wan_known"]; ids != "" {
		text += fmt.Sprintf("The known cluster is %s. ", strings.ReplaceAll(ids, ",", ", "))
	}
	if names := stats["wan_refused_by"]; names != "" {
		text += fmt.Sprintf("These servers refuse %s in the WAN pool: %s.", v.name(), strings.ReplaceAll(names, ",", ", "))
	}
	return strings.TrimSpace(text)
}

func twoClusters(c *cluster) (out []string) {
	done := map[string]bool{}
	for _, v := range c.views {
		dc := v.self.Config.Datacenter
		all := c.sides(dc)
		if done[dc] || len(all) < 2 {
			continue
		}
		done[dc] = true
		text := fmt.Sprintf("Datacenter %s has %d clusters, and each may accept writes.", dc, len(all))
		for _, s := range all {
			text += " " + s.describe(all)
		}
		out = append(out, text)
	}
	return append(out, each(blocked(node.TwoClusters))(c)...)
}

func (s *side) describe(all []*side) string {
	text := "Cluster " + cmp.Or(string(s.id), "without an ID")
	if slices.ContainsFunc(all, func(o *side) bool { return o.id.Replaces(s.id) }) {
		text += ", which a recovery has replaced"
	}
	if s.leader != "" {
		text += ", with the leader " + s.leader
	}
	return text + ": " + strings.Join(s.servers, ", ") + "."
}

// divided tells whether two agents are of different clusters, and so rightly do not know each other.
func divided(a, b *view) bool { return !(&side{id: a.clusterID(), leader: a.leader}).has(b) }

// unrelated lists the refused servers of clusters that have nothing to do with the agent's.
func (v *view) unrelated() string {
	var servers []string
	for id, names := range v.refused() {
		if !v.related(id) {
			servers = append(servers, names...)
		}
	}
	slices.Sort(servers)
	return strings.Join(servers, ", ")
}

func metOtherCluster(v *view) string {
	if v.blocker() == node.ClusterGone || v.unrelated() == "" {
		return ""
	}
	return fmt.Sprintf("%s has refused servers of another cluster: %s.", v.name(), v.unrelated())
}

func replaced(d *directory) []string {
	if d.affiliation.ReplacedBy == "" || string(d.affiliation.Cluster) != d.found.Config.Cluster {
		return nil
	}
	return []string{fmt.Sprintf("The server does not start: its cluster %s was recovered without it, as %s. Its log "+
		"ends at index %d.", d.affiliation.Cluster, d.affiliation.ReplacedBy, d.found.Last)}
}

// readAffiliation reads what a server has saved about its cluster. The agent ignores a damaged file, too.
func readAffiliation(dataDir string) identity.Affiliation {
	text, _ := runner.ReadFile(filepath.Join(dataDir, "serf", node.SavedCluster))
	a, _ := identity.Parse(text)
	return a
}
