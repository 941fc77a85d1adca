package node

import (
	"fmt"
	"net/netip"
	"strings"

	"concord/catalog/level"
	"concord/swim"
)

// All agents of a cluster or federation run the release of level.Required or a later release (upgrade/DESIGN.md).

// OlderMemberError names a live member whose release is too old for this agent.
type OlderMemberError struct {
	Member, Release string
	Addr            netip.AddrPort
}

// Error has both remedies.
func (e *OlderMemberError) Error() string {
	return fmt.Sprintf("member %q at %v runs %s, and this release works only beside %s or later: upgrade that member "+
		"and all other older agents to %[4]s first, or stop all agents and upgrade them together",
		e.Member, e.Addr, e.Release, level.Name(level.Required))
}

// RefuseOlder returns an *OlderMemberError if a claim is about such a member. A member that has failed or left passes,
// so that the leader and operators can still remove it.
func (c *Config) RefuseOlder(u *swim.Update) error {
	_, name, _ := strings.Cut(Release(u.Tags[tagBuild]), "+")
	if has := level.Named(name); has != 0 && has < c.OldestLevel && u.State.IsLive() {
		return &OlderMemberError{Member: u.Name, Release: name, Addr: u.Addr}
	}
	return nil
}

// OlderMembers returns the claims of a push/pull that RefuseOlder refuses, except the claim about this node's last run.
// A LAN pool of another datacenter has none.
func (c *Config) OlderMembers(m *swim.Message, wan bool) (older []*swim.Update) {
	own := c.Name
	if wan {
		own = wanName(c.Name, c.Datacenter)
	}
	for _, u := range m.Members {
		if u.Name != own && u.ID != c.ID && (wan || u.Tags[tagDatacenter] == c.Datacenter) && c.RefuseOlder(u) != nil {
			older = append(older, u)
		}
	}
	return older
}

// savedMember is the content of SavedMember. Each release rewrites that file, so a rollback removes the version.
func savedMember(own *swim.Update) []byte {
	return []byte(swim.Former{Name: own.Name, Addr: own.Addr}.String() + "\n" + Release(own.Tags[tagBuild]))
}

// ReleaseThatSaved returns the version in the content of SavedMember, or "" if it has none.
func ReleaseThatSaved(member []byte) string {
	_, version, _ := strings.Cut(string(member), "\n")
	return strings.TrimSpace(version)
}

// admitLAN is gossip.Config.Admit. An agent that has never been in a pool stops if it is about to join a pool with an
// older member. As a leader it would otherwise deregister that member's services.
func (n *Node) admitLAN(p *swim.Packet, stream bool) bool {
	m := &p.Message
	if m.Type == swim.MsgPing && m.Seq == seqRollCall {
		if n.server != nil {
			n.server.listener.onRollCall(p)
		}
		return false
	}
	if n.identity.Pool == "" && stream && p.Conn == 0 && m.Type == swim.MsgPushPullReply && m.Join {
		if older := n.cfg.OlderMembers(m, false); len(older) > 0 {
			err := n.cfg.RefuseOlder(older[0])
			n.log(Error, "agent", "stopping: "+err.Error())
			n.env.Stop(err)
			return false
		}
	}
	return !n.ignoresOlder(n.lan, m) && n.identity.admitPacket(p, stream)
}

// admitWAN is gossip.Config.Admit.
func (n *Node) admitWAN(p *swim.Packet, stream bool) bool {
	return !n.ignoresOlder(n.wan, &p.Message) && n.federation.admitPacket(p, stream)
}

// ignoresOlder tells whether a message is an older agent's push/pull, and logs why it gets no reply. The reply that
// turns other strangers away has this member's claim, so the older agent would report that it has joined.
func (n *Node) ignoresOlder(p *pool, m *swim.Message) bool {
	if m.Type != swim.MsgPushPull {
		return false
	}
	for _, u := range m.Members {
		if u.Name != m.From {
			continue
		}
		if err := n.cfg.RefuseOlder(u); err != nil {
			n.log(Warn, p.component, "refused an older agent: "+err.Error())
			return true
		}
	}
	return false
}
