package node

import (
	"strings"

	"concord/agent/node/forward"
	"concord/agent/node/identity"
	"concord/agent/wire"
)

// clusterGone is the Blocker of a client agent that has no live server with its cluster's data, and finds other servers
// in their place. These have formed another cluster, or have met the pool first and wait.
func (n *Node) clusterGone() Blocker {
	if n.server != nil {
		return Blocker{}
	}
	with, without := n.Holders()
	if len(with) > 0 {
		return Blocker{}
	}
	const remedy = "start its own servers, with their volumes. If the others replace them, "
	if len(without) > 0 && n.Cluster() != "" && !n.serverIsNew() {
		return Blocker{ClusterGone, "this agent reaches only servers that lack its cluster's data",
			remedy + n.giveUpRemedy() + " there", []any{"without-data", strings.Join(without, ", ")}}
	}
	others := n.nameOthers(func(o identity.Other) bool { return !o.Related })
	if others == "" || len(without) > 0 {
		return Blocker{}
	}
	if live, _ := n.gossipedServers(func(serverInfo) bool { return true }); len(live) > 0 {
		return Blocker{} // they have not confirmed it yet
	}
	return Blocker{ClusterGone, "this agent reaches no server of its cluster, and refuses those of another one",
		remedy + "restore a backup there, or " + n.giveUpRemedy(), []any{"refused", others}}
}

// IsClusterGone tells whether this is a client agent that finds only servers without its cluster's data.
func (n *Node) IsClusterGone() bool { return n.clusterGone().Kind != "" }

// explainRefusal names the remedies in the response to a request that no server has taken, if the cluster is gone. The
// usual text stays at the end, where programs look for it.
func (n *Node) explainRefusal(resp *wire.Response) *wire.Response {
	if resp.Code != wire.NoLeader && resp.Err != forward.NoServers {
		return resp
	}
	b := n.clusterGone()
	if b.Kind == "" {
		return resp
	}
	return &wire.Response{Code: wire.Failed, Err: b.Cause + ": " + b.Remedy + ": " + resp.Err}
}
