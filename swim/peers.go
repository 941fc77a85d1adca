package swim

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/internal/tick"
)

// Peer is a member as another member saves it across a restart. The name and ID keep an unrelated node that later gets
// the address from being mistaken for the peer. A Peer without a name stands for whichever node has the address.
type Peer struct {
	Name, ID string
	Addr     netip.AddrPort
	// Lost is set if the pool has continued without this peer, for example after it failed. Node.Rejoin then
	// never joins a node merely because that node has the peer's address.
	Lost bool
}

func peerOf(u *Update) Peer { return Peer{Name: u.Name, ID: u.ID, Addr: u.Addr} }

// maxPeers bounds the result of Peers.
const maxPeers = 512

// Peers returns the members to save for Config.Peers, in the order in which Rejoin will try them: the keepers (see
// Config.Keeper), the other live members, and then failed or missing members, the most recently lost first. Lost
// members may be alive behind a partition, so the result always has room for some of them.
func (n *Node) Peers() []Peer {
	type lostPeer struct {
		Peer
		since time.Duration
	}
	var keepers, living []Peer
	var lost []lostPeer
	// Each member begins after its own name. So they ask different ones first, and together save all of a large pool.
	all := n.members.ordered()
	first, lostBefore := 0, n.aloneSince()
	for first < len(all) && n.members.member(all[first]).claim.Name < n.cfg.Name {
		first++
	}
	for i := range all {
		m := n.members.member(all[(first+i)%len(all)])
		p := peerOf(m.claim)
		p.Lost = m.isGone() && (m.deadline.since < lostBefore || !n.cfg.mayKeep(m.claim))
		switch {
		case m.claim.State == StateLeft:
		case n.cfg.Keeper != nil && n.cfg.Keeper(m.claim):
			keepers = append(keepers, p)
		case m.isGone():
			lost = append(lost, lostPeer{p, m.deadline.since})
		case len(living) < maxPeers:
			living = append(living, p)
		}
	}
	n.retries.dropFound()
	for _, t := range n.retries.missing {
		t.Lost = t.Lost || n.members.others() > 0
		lost = append(lost, lostPeer{t.Peer, n.retries.started})
	}
	slices.SortStableFunc(lost, func(a, b lostPeer) int { return cmp.Compare(b.since, a.since) })
	peers := append(keepers, living...)
	peers = peers[:min(len(peers), maxPeers-maxExiles)]
	for _, p := range lost {
		peers = append(peers, p.Peer)
	}
	peers = append(peers, n.exiles...)
	return peers[:min(len(peers), maxPeers)]
}

// mayKeep tells whether a member is a keeper, or the pool has no such role.
func (c *Config) mayKeep(u *Update) bool { return c.Keeper == nil || c.Keeper(u) }

// aloneSince is when the last keeper failed, or never if any other member is alive. The pool has not gone on without
// that one, so it does not count as lost.
func (n *Node) aloneSince() (since time.Duration) {
	r := &n.members
	if r.others() > 0 {
		return tick.Never
	}
	for _, i := range r.ordered() {
		if m := r.member(i); m.claim.State == StateDead && n.cfg.mayKeep(m.claim) {
			since = max(since, m.deadline.since)
		}
	}
	return since
}

// FormatPeers returns peers as text for a file, with a line "ADDRESS name=NAME:id=ID" for each peer. The line of a Lost
// peer is "lost=ADDRESS&name=NAME:id=ID".
func FormatPeers(peers []Peer) string {
	var b strings.Builder
	for _, p := range peers {
		switch node := "name=" + url.QueryEscape(p.Name) + ":id=" + url.QueryEscape(p.ID); {
		case p.Lost:
			b.WriteString("lost=" + url.QueryEscape(p.Addr.String()) + "&" + node)
		case p.Name != "":
			b.WriteString(p.Addr.String() + " " + node)
		default:
			b.WriteString(p.Addr.String())
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// ParsePeers reads the form of FormatPeers, and the bare addresses of earlier releases. It skips any other line.
func ParsePeers(text string) (peers []Peer) {
	for line := range strings.Lines(text) {
		first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		lost := strings.HasPrefix(first, "lost=")
		if lost {
			rest = first
		}
		fields, errFields := url.ParseQuery(strings.ReplaceAll(rest, ":", "&"))
		addr, errAddr := netip.ParseAddrPort(cmp.Or(fields.Get("lost"), first))
		if errAddr == nil && errFields == nil {
			peers = append(peers, Peer{fields.Get("name"), fields.Get("id"), addr, lost})
		}
	}
	return peers
}
