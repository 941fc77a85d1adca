package sim

import (
	"fmt"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// autopilotFaultKinds give autopilot dead servers, and settings that just allow or forbid their removal.
var autopilotFaultKinds = []faultKind{
	{"long-crash", 20 * second, 60 * second, (*nemesis).longCrash},
	{"cleanup-on", 20 * second, 60 * second, settingCleanup(true, 1)},
	{"cleanup-off", 20 * second, 60 * second, settingCleanup(false, 1)},
	{"min-quorum", 20 * second, 60 * second, settingCleanup(true, 0)},
}

// settingCleanup is an operator who sets cleanup_dead_servers, and a min_quorum that leaves some servers dispensable.
func settingCleanup(on bool, dispensable int) func(*nemesis, *prng.Rand) string {
	return func(n *nemesis, _ *prng.Rand) string {
		leader := n.w.leader()
		if leader == nil {
			return ""
		}
		settings := catalog.AutopilotConfig{Config: leader.autopilotSettings()}
		settings.CleanupDeadServers, settings.MinQuorum = on, uint(n.w.Options.Servers-dispensable)
		req := command(&catalog.SetAutopilot{Config: settings})
		req.Trusted = true // a token would need a read, and those may be failing
		leader.request(req, func(*wire.Response) {})
		return fmt.Sprintf("%+v", settings.Config)
	}
}

const longCrashTime = 21 * second

// longCrash stops a follower for so long that the leader has to act. It does not count as a lasting fault, so it
// suspends no deadline.
func (n *nemesis) longCrash(r *prng.Rand) string {
	var followers []*Host
	for _, h := range n.w.hosts[:n.w.Options.Servers] {
		if h.state == hostUp && h != n.w.leader() {
			followers = append(followers, h)
		}
	}
	if len(followers) == 0 {
		return ""
	}
	h := pick(r, followers...)
	h.crash("crashed for long")
	n.w.After(longCrashTime, "heal", -1, h.restart)
	return h.name
}
