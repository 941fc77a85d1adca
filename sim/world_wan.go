package sim

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"concord/agent/node"
	"concord/swim"
)

// Two datacenters: each is a World with a cluster of its own. All servers are members of one WAN pool.

// connect introduces the two datacenters of a run to each other.
func (w *simulation) connect(a, b *World) {
	o := w.run.Remote
	for _, x := range a.hosts {
		for _, y := range b.hosts {
			w.net.SlowDown(x.linkTo(y), o.Latency)
			w.net.SlowDown(y.linkTo(x), o.Latency)
		}
	}
}

// other is the other datacenter, nil if there is only one.
func (w *World) other() *World {
	for _, d := range w.worlds {
		if d != w {
			return d
		}
	}
	return nil
}

// wanConfig makes a server a member of the WAN pool.
func (w *World) wanConfig(h *Host, c *node.Config) {
	if w.other() == nil {
		return
	}
	c.WAN.Swim = swim.WAN()
	if w.run.Remote.Fast {
		c.WAN.Swim = swim.Fast()
	}
	c.WAN.Swim.Addr, c.WAN.Swim.Wall = netip.MustParseAddrPort(h.wan), h.wallTime
	c.WAN.Swim.Peers = swim.ParsePeers(string(h.disk.files[node.SavedRemotePeers]))
	if saved, err := strconv.ParseUint(string(h.disk.files[node.SavedRemoteIncarnation]), 10, 64); err == nil {
		c.WAN.Swim.Incarnation = saved
	}
}

// wanSeeds are the servers that a server joins in the WAN pool as it starts. One server of one datacenter gets one of
// the other, and no operator tells anyone more than that.
func (w *World) wanSeeds(h *Host) (seeds []netip.AddrPort) {
	other := w.other()
	if other == nil || !h.server {
		return nil
	}
	if h == w.worlds[0].hosts[0] {
		seeds = append(seeds, netip.MustParseAddrPort(other.hosts[0].wan))
	}
	return seeds
}

// servers lists the servers of all datacenters.
func (w *simulation) servers() (out []*Host) {
	for _, h := range w.all() {
		if h.server {
			out = append(out, h)
		}
	}
	return out
}

// wanStuck compares the servers' beliefs about each other in the WAN pool with the running servers; "" if they are
// right.
func (w *simulation) wanStuck() string {
	if len(w.worlds) < 2 {
		return ""
	}
	for _, h := range w.servers() {
		if h.state != hostUp {
			return h.name + " does not run"
		}
		believed := map[string]swim.State{}
		for _, m := range h.node.WANMembers() {
			believed[m.Name] = m.State
		}
		for _, o := range w.servers() {
			name := o.name + "." + o.w.Datacenter
			if s := believed[name]; s != swim.StateAlive {
				return fmt.Sprintf("%s takes %s for %v in the WAN pool", h.name, name, s)
			}
			delete(believed, name)
		}
		for name, s := range believed {
			if s == swim.StateAlive || s == swim.StateSuspect {
				return fmt.Sprintf("%s takes %s for %v in the WAN pool, which was replaced", h.name, name, s)
			}
		}
	}
	return ""
}

// datacenterOf is the datacenter that the client of a value meant; "" if there is only one, or no such client.
func (w *simulation) datacenterOf(value string) string {
	text, _, _ := strings.Cut(value, ".")
	id, err := strconv.Atoi(text)
	if err != nil || len(w.worlds) == 1 {
		return ""
	}
	for _, d := range w.worlds {
		if i := id - d.Options.firstClient; i >= 0 && i < d.Options.Clients {
			return d.Datacenter
		}
	}
	return ""
}

// wanBeliefs checks the servers' beliefs about each other in the WAN pool.
func (c *checkers) wanBeliefs() {
	for _, h := range c.w.hosts {
		if h.node == nil {
			continue
		}
		viewer := fmt.Sprintf("%s (life %d)", h.name, h.epoch)
		for _, m := range h.node.WANMembers() {
			c.verify("membership", c.wan.Seen(viewer, m))
			c.verify("datacenter", c.datacenter.WANMember(viewer, m))
			if m.State == swim.StateDead {
				c.w.cover("member of the WAN pool failed")
			}
		}
	}
}
