package duty

import (
	"cmp"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// rangeWriter writes the configured ranges of virtual IPs once all servers have the same, so that they do not change
// with the leader. It checks them periodically, because a restore resets them. A family without a setting keeps its
// range.
type rangeWriter struct {
	base
	otherRanges func() (name string, found bool)
	logged      string // the last server that was logged for its different ranges
}

const rangeInterval = 2 * time.Second

func (w *rangeWriter) Lead(l Leadership) {
	if w.at, w.logged = never, ""; w.cfg.VirtualRanges != (catalog.VirtualRanges{}) {
		w.at = l.Now()
	}
}

func (w *rangeWriter) Tick(l Leadership) {
	w.at = never
	later := func(l Leadership, _ *wire.Response) { w.at = l.Now() + rangeInterval }
	l.Read(&catalog.VirtualRangesQuery{}, func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			later(l, resp)
			return
		}
		stored, set := resp.Answer.Value.([]string), w.cfg.VirtualRanges
		wanted := catalog.VirtualRanges{IPv4: cmp.Or(set.IPv4, stored[0]), IPv6: cmp.Or(set.IPv6, stored[1])}
		if slices.Equal(stored, []string{wanted.IPv4, wanted.IPv6}) || !w.allAgree() {
			later(l, resp)
			return
		}
		l.Log(Info, "server", "setting the virtual IP ranges", "ipv4", wanted.IPv4, "ipv6", wanted.IPv6)
		l.Propose(&catalog.SetVirtualRanges{Ranges: wanted}, l.still(later))
	})
}

func (w *rangeWriter) allAgree() bool {
	name, differs := w.otherRanges()
	if name != "" && name != w.logged {
		w.logged = name
		w.s.Log(Warn, "server", "the virtual IP ranges stay unchanged until all servers have the same "+
			"connect.virtual_ip_cidr_v4 and connect.virtual_ip_cidr_v6", "differs", name)
	}
	return !differs
}
