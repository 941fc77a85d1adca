package doctor

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/uuid"

	"concord/agent/api/endpoint"
	"concord/agent/node"
)

// recoverTogether is the remedy for a lost quorum. Gossip does not tell which survivor has the newest log, and the
// others may lack acknowledged writes.
const recoverTogether = "Start every server that still has its data, and ask the doctor again. If there is still no " +
	"leader, make sure that the missing servers are off, and not only cut off. Then stop all servers that have data. " +
	"Run 'PROGRAM operator raft recover' on each with the same flags, one -peer for every survivor, and start them as " +
	"it says. Do not pick one survivor: it may lack acknowledged writes."

// noRecovery replaces it while some servers that look lost are running.
const noRecovery = "Do not recover yet, because that could make a second cluster: some servers are running, but are not " +
	"in touch. Solve the other findings, and ask the doctor again."

func needsRecovery(kind node.BlockerKind) bool {
	return kind == node.QuorumLost || kind == node.DataLost
}

// compareLeaders marks the agents that are only cut off from a leader. Each would take the others for lost.
func (c *cluster) compareLeaders() {
	for _, led := range c.views {
		if led.leader == "" {
			continue
		}
		for _, v := range c.views {
			if v.leader == "" && v.self.Config.Datacenter == led.self.Config.Datacenter && !divided(v, led) {
				v.ledPeer = led.name()
			}
		}
		for _, v := range c.silent {
			if needsRecovery(node.BlockerKind(v.told)) {
				v.told = string(node.NoLeader)
			}
		}
	}
}

// withRecovery adds the command to the findings whose remedy is a recovery, unless it would leave out a running server.
func (c *cluster) withRecovery(found []Finding) []Finding {
	split := slices.ContainsFunc(found, func(f Finding) bool {
		return f.Name == string(node.TwoClusters) || f.Name == endpoint.KeyRefused || f.Name == endpoint.CertificateRefused
	})
	for i, f := range found {
		if f.Remedy != recoverTogether {
			continue
		}
		at := slices.IndexFunc(c.views, func(v *view) bool {
			return f.What == quorumLost(v) || f.What == blocked(node.DataLost)(v)
		})
		if split || at >= 0 && slices.ContainsFunc(c.views, c.views[at].overlooks) {
			found[i].Remedy = noRecovery
		} else if at >= 0 {
			found[i].Remedy += c.views[at].recovery()
		}
	}
	return found
}

// overlooks tells whether another agent knows a survivor that is not alive for this one.
func (v *view) overlooks(other *view) bool {
	return v.known[members] && v.self.Config.Datacenter == other.self.Config.Datacenter &&
		slices.ContainsFunc(other.members, func(m member) bool {
			return other.survives(&m) &&
				!slices.ContainsFunc(v.members, func(o member) bool { return o.Name == m.Name && o.Status == alive })
		})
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

// survives tells whether a member is a live server that has the cluster's data in a directory.
func (v *view) survives(m *member) bool {
	if !m.server() || m.Status != alive || v.inMemory(m.Name) {
		return false
	}
	if with := v.self.Stats["consul"]["servers_with_data"]; with != "" { // some servers have none
		return slices.Contains(strings.Split(with, ","), m.Name)
	}
	return slices.ContainsFunc(v.raft.Servers, func(s server) bool { return s.ID == m.Tags["id"] })
}
