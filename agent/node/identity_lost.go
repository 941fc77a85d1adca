package node

import (
	"concord/agent/node/clusterid"
	"concord/agent/node/machine"
	"concord/swim"
)

// A client agent follows empty servers that have the names of its former ones. Only it knows that they lack the data,
// so it reports that, and tells the servers by a tag.

const dataIsGone = "the servers have formed a new cluster, and the data of the former one is gone: if their volumes " +
	"are missing, stop all servers, and start them with those. Otherwise restore a backup, or accept the loss: set " +
	"replaces_cluster to the lost cluster at the servers, and reload them"

// LostCluster is a former cluster whose data this agent's cluster lacks; empty: it knows of none. A server goes by the
// live client agents.
func (n *Node) LostCluster() clusterid.ID {
	if n.server == nil {
		return n.identity.Lost.First()
	}
	for _, m := range n.lan.Members() {
		if lost := n.identity.missedBy(m); lost != "" {
			return lost
		}
	}
	return ""
}

// missedBy is the cluster whose data a member misses at this server, or empty.
func (f *affiliation) missedBy(m swim.Member) clusterid.ID {
	lost := clusterid.ID(m.Tags[tagLost])
	if lost == "" || !m.State.IsLive() || !lost.Valid() || lost == f.Replaces || lost.SharesData(f.Cluster) {
		return ""
	}
	return lost
}

// reportMissed logs at a server that a member misses data.
func (f *affiliation) reportMissed(m swim.Member) {
	if lost := f.missedBy(m); lost != "" && f.n.roster.reports.due(f.n.now, "lost cluster") {
		f.n.log(Error, "server", dataIsGone, "lost_cluster", string(lost), "reported_by", m.Name)
	}
}

// reportLoss logs and advertises at a client agent that the data is gone, also after a start, or that this is over.
func (f *affiliation) reportLoss() {
	if f.Lost != "" {
		if e := f.n.Epoch(); e.Restore != 0 && e.Cluster == machine.EpochOfCluster(string(f.Cluster)) {
			f.OnRestored()
		}
	}
	switch f.Lost {
	case f.reported:
		return
	case "":
		f.n.log(Info, "agent", "the data of the former cluster is back, or an operator has accepted its loss")
	default:
		f.n.log(Error, "agent", dataIsGone, "lost_cluster", string(f.Lost.First()))
	}
	f.reported = f.Lost
	f.advertise()
}
