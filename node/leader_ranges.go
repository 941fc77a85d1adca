package node

import (
	"slices"
	"time"

	"concord/catalog"
	"concord/wire"
)

// rangeKeeper makes a leader write the ranges of virtual addresses that its configuration has, once all servers have
// the same. So they do not change with the leader. It looks again and again, because a restore forgets them.
type rangeKeeper struct {
	timer // never: the configuration has none, or this server does not lead
	s     *server
	told  string // the server that was last logged as one that disagrees
}

const (
	tagRanges     = "vip"
	rangeInterval = 2 * time.Second
)

// rangesTag is how a server tells the others about its ranges; empty: it has none.
func rangesTag(v catalog.VirtualRanges) string {
	if v == (catalog.VirtualRanges{}) {
		return ""
	}
	return v.IPv4 + "," + v.IPv6
}

func newRangeKeeper(s *server) *rangeKeeper { return &rangeKeeper{timer: timer{never}, s: s} }

func (k *rangeKeeper) lead(l leadership) {
	if *k = *newRangeKeeper(k.s); rangesTag(l.n.cfg.VirtualRanges) != "" {
		k.at = l.n.now
	}
}

func (k *rangeKeeper) follow() { k.at = never }

func (k *rangeKeeper) tick(l leadership) {
	k.at = never
	wanted := l.n.cfg.VirtualRanges
	later := func(l leadership, _ *wire.Response) { k.at = l.n.now + rangeInterval }
	l.read(&catalog.VirtualRangesQuery{}, func(l leadership, resp *wire.Response) {
		if resp.Code != wire.OK || slices.Equal(resp.Answer.Value.([]string), []string{wanted.IPv4, wanted.IPv6}) ||
			!k.allAgree(l) {
			later(l, resp)
			return
		}
		l.n.log(Info, "server", "setting the virtual IP ranges", "ipv4", wanted.IPv4, "ipv6", wanted.IPv6)
		l.propose(&catalog.SetVirtualRanges{Ranges: wanted}, l.still(later))
	})
}

// allAgree tells whether gossip says that all servers of the cluster have the ranges of this one.
func (k *rangeKeeper) allAgree(l leadership) bool {
	for _, v := range l.config.Servers {
		name := l.n.roster.server(string(v.ID)).Name
		m, _ := l.n.lan.Member(name)
		if v.ID == l.n.cfg.Raft.ID || m.Tags[tagRanges] == rangesTag(l.n.cfg.VirtualRanges) {
			continue
		}
		if k.told != name && name != "" {
			k.told = name
			l.n.log(Warn, "server", "the virtual IP ranges stay unchanged until all servers have the same "+
				"connect.virtual_ip_cidr_v4 and connect.virtual_ip_cidr_v6", "differs", name)
		}
		return false
	}
	return true
}
