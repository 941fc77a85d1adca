package sim

import "concord/internal/prng"

// outageKinds stop servers for Fleet.Outage.
var outageKinds = []faultKind{
	{name: "total-outage", make: (*nemesis).serversOutage},
	{name: "leader-outage", make: (*nemesis).leaderOutage},
}

func (n *nemesis) serversOutage(r *prng.Rand) string {
	return n.stopServers(r, "all servers", n.w.hosts[:n.w.Options.Servers])
}

func (n *nemesis) leaderOutage(r *prng.Rand) string {
	leader := n.w.leader()
	if leader == nil {
		return ""
	}
	return n.stopServers(r, "the leader", []*Host{leader})
}

// stopServers finds no victim until the fleet has recovered from the last outage.
func (n *nemesis) stopServers(r *prng.Rand, who string, servers []*Host) string {
	f, lasts := n.w.fleet(), n.w.Options.Fleet.Outage
	if f.recovery != nil {
		return ""
	}
	recovery := f.beginOutage(who)
	for _, h := range servers {
		n.crashFor(r, h, lasts, lasts)
	}
	n.lasts(r, lasts, lasts, recovery.begin)
	return who
}
