package identityworld

import (
	"net/netip"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/sim/explore"
)

// Scenarios has one for each kind of cluster that the client agent can meet, and one for the servers of a recovery.
//
// The moves: hear brings n's claim by gossip, and seek contacts retry_join. wait lets a poll's time pass, and sleep
// more than identity.Patience. elect and depose give a server a leader, and take it. With fail, gossip gives up on the
// old servers.
func Scenarios() []explore.Scenario {
	onlyN, both := []netip.AddrPort{address(successor)}, []netip.AddrPort{address("a"), address(successor)}
	recovery := identity.Server{Name: "n", Cluster: "B/A"}
	backup := identity.Server{Name: "n", Cluster: "B", Restored: "A"}
	forClient := func(name, about string, w world) explore.Scenario {
		w.servers = names[:3]
		return explore.Scenario{Name: "identity/" + name, About: about, World: &w, May: []explore.Allowance{
			explore.May(2, "hear c", "seek c"), explore.May(2, "wait c", "sleep c"),
			explore.May(1, "elect a"), explore.May(1, "fail c", "restart c", "depose a")}}
	}
	return []explore.Scenario{
		forClient("recovery", "n was recovered from the old cluster", world{other: recovery, retryJoin: onlyN, follows: true}),
		forClient("backup", "n has restored its backup", world{other: backup, retryJoin: onlyN, follows: true}),
		forClient("staging", "retry_join also leads to the old cluster", world{other: backup, retryJoin: both, follows: true}),
		forClient("replaces", "n has replaces_cluster",
			world{other: identity.Server{Name: "n", Cluster: "B", Replaces: old}, retryJoin: onlyN, follows: true}),
		forClient("ephemeral", "n replaces any cluster",
			world{other: identity.Server{Name: "n", Cluster: "B", Replaces: clusterid.Any}, retryJoin: onlyN, follows: true}),
		forClient("edited", "retry_join was edited to lead to n",
			world{other: identity.Server{Name: "n", Cluster: "B"}, retryJoin: onlyN, edited: true, follows: true}),
		forClient("stranger", "n replaces a third cluster",
			world{other: identity.Server{Name: "n", Cluster: "B", Replaces: "C", Restored: "C"}, retryJoin: onlyN}),
		forClient("namesake", "n is empty, and has the name of one old server",
			world{other: identity.Server{Name: "a", Cluster: "B"}, retryJoin: onlyN}),
		{Name: "identity/drill", About: "the old servers meet a recovery while they gain and lose a leader, and restart",
			World: &world{other: recovery, servers: names[:3], retryJoin: onlyN, follows: true}, May: []explore.Allowance{
				explore.May(2, "hear a"), explore.May(2, "wait a", "sleep a"),
				explore.May(2, "elect a", "elect b"), explore.May(1, "depose a", "restart a")}},
	}
}
