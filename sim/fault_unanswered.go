package sim

import "concord/internal/prng"

// unansweredOutage loses the responses to writes that were applied, and then leaves their retries without a server for
// longer than they wait. Their clients must not be told that they have failed. Other outages end too soon for that.
var unansweredOutage = faultKind{"unanswered-outage", 3 * second, 6 * second, (*nemesis).crashBeforeResponses}

func (n *nemesis) crashBeforeResponses(r *prng.Rand) string {
	const delay = 300 * ms
	w, leader := n.w, n.w.leader()
	if leader == nil || w.Options.Agents == 0 {
		return ""
	}
	servers, outage := w.hosts[:w.Options.Servers], leader.node.Config().HoldTimeout+2*second
	for _, l := range n.between(func(a, b int) bool { return a < len(servers) && b >= len(servers) }) {
		n.lasts(r, delay, delay, w.net.SlowDown(l, delay))
	}
	w.After(delay, "outage", -1, func() {
		if n.over {
			return
		}
		for _, h := range servers {
			w.net.reset(h)
			n.crashFor(r, h, outage, outage)
		}
	})
	return "all servers, with responses under way"
}
