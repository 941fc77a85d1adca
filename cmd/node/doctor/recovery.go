package doctor

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/uuid"

	"concord/node"
)

// recoverTogether is the remedy for a lost quorum. Gossip does not tell which survivor has the newest log, and the
// others may lack acknowledged writes.
const recoverTogether = "Start every server that still has its data, and ask the doctor again. If there is still no " +
	"leader, stop all servers that have data. Run 'PROGRAM operator raft recover' on each with the same flags, one " +
	"-peer for every survivor, and start them as it says. Do not pick one survivor: it may lack acknowledged writes."

// withRecovery adds the command to the findings whose remedy is a recovery.
func (c *cluster) withRecovery(found []Finding) []Finding {
	for i, f := range found {
		for _, v := range c.views {
			if f.Remedy == recoverTogether && (f.What == quorumLost(v) || f.What == blocked(node.DataLost)(v)) {
				found[i].Remedy += v.recovery()
				break
			}
		}
	}
	return found
}

// recovery is the command for the survivors that an agent knows, or its form if the agent does not tell them all.
func (v *view) recovery() string {
	const command = "\n    PROGRAM operator raft recover -data-dir=DIR"
	var hosts []string
	peers := ""
	for _, m := range v.members {
		if !v.survives(&m) {
			continue
		}
		// Any member can make up its tags, and the operator pastes this into a shell.
		addr, err := netip.ParseAddrPort(net.JoinHostPort(m.Addr, m.Tags["port"]))
		id, errID := uuid.Parse(m.Tags["id"])
		if err != nil || errID != nil || addr.Addr().Zone() != "" {
			hosts = nil
			break
		}
		hosts, peers = append(hosts, addr.Addr().String()), peers+" -peer="+id.String()+"="+addr.String()
	}
	if len(hosts) == 0 || !v.known[members] {
		return " With -dry-run, it shows a server's node ID." + command + " -peer=NODE_ID=IP:8300 ..."
	}
	return " If only the servers at " + strings.Join(hosts, ", ") + " have data, run this on each, with its data " +
		"directory as DIR:" + command + peers
}

// survives tells whether a member is a live server that has the cluster's data.
func (v *view) survives(m *member) bool {
	if !m.server() || m.Status != alive {
		return false
	}
	if with := v.self.Stats["consul"]["servers_with_data"]; with != "" { // some servers have none
		return slices.Contains(strings.Split(with, ","), m.Name)
	}
	return slices.ContainsFunc(v.raft.Servers, func(s server) bool { return s.ID == m.Tags["id"] })
}
