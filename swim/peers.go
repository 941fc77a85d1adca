package swim

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Peer is a member as another one remembers it. With its name and ID, a stranger that gets its address is not taken
// for it. Without a name, the peer is whoever has the address.
type Peer struct {
	Name, ID string
	Addr     netip.AddrPort
}

func peerOf(u *Update) Peer { return Peer{u.Name, u.ID, u.Addr} }

// maxPeers bounds the result of Peers.
const maxPeers = 512

// Peers returns the members to save for Config.Peers, in the order in which Rejoin will ask them: the keepers, the
// other live members, and those that were lost last. The lost ones may be alive behind a partition, so some of them
// are always included.
func (n *Node) Peers() []Peer {
	type lostPeer struct {
		Peer
		since time.Duration
	}
	var keepers, living []Peer
	var lost []lostPeer
	// Each member begins after its own name. So they ask different ones first, and together save all of a large pool.
	all := n.members.ordered()
	first := 0
	for first < len(all) && n.members.member(all[first]).claim.Name < n.cfg.Name {
		first++
	}
	for i := range all {
		switch m := n.members.member(all[(first+i)%len(all)]); {
		case m.claim.State == StateLeft:
		case n.cfg.Keeper != nil && n.cfg.Keeper(m.claim):
			keepers = append(keepers, peerOf(m.claim))
		case m.isGone():
			lost = append(lost, lostPeer{peerOf(m.claim), m.deadline.since})
		case len(living) < maxPeers:
			living = append(living, peerOf(m.claim))
		}
	}
	n.retries.dropFound()
	for _, t := range n.retries.missing {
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

// FormatPeers returns the form for a file: a line "ADDRESS name=NAME:id=ID" for each peer. Earlier releases take each
// word for an address. They skip the second one without a DNS query, because what follows its colon is no port.
func FormatPeers(peers []Peer) string {
	var b strings.Builder
	for _, p := range peers {
		b.WriteString(p.Addr.String())
		if p.Name != "" {
			b.WriteString(" name=" + url.QueryEscape(p.Name) + ":id=" + url.QueryEscape(p.ID))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// ParsePeers reads the form of FormatPeers, and the bare addresses of earlier releases. It skips any other line.
func ParsePeers(text string) (peers []Peer) {
	for line := range strings.Lines(text) {
		first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		addr, errAddr := netip.ParseAddrPort(first)
		fields, errFields := url.ParseQuery(strings.ReplaceAll(rest, ":", "&"))
		if errAddr == nil && errFields == nil {
			peers = append(peers, Peer{fields.Get("name"), fields.Get("id"), addr})
		}
	}
	return peers
}
