package node

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/prng"
	"concord/swim"
)

// wanName is a server's name in the WAN pool.
func wanName(name, datacenter string) string { return name + "." + datacenter }

// datacenterOfWANName relies on the name of a datacenter having no dot.
func datacenterOfWANName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// wanID identifies a server in the WAN pool, because a node ID is unique only within its datacenter.
type wanID struct{ datacenter, id string }

func wanIDOf(u *swim.Update) wanID { return wanID{datacenterOfWANName(u.Name), u.ID} }

// wanTags describes a server to servers of other datacenters.
func (c Config) wanTags() map[string]string {
	t := c.tags()
	delete(t, tagWANPort)
	return t
}

// TagGateways names the mesh gateways that lead to a server of the WAN pool.
const TagGateways = "gateways"

// SetGateways tells the WAN pool the value of that tag.
func (n *Node) SetGateways(tag string) {
	n.begin()
	tags := n.cfg.wanTags()
	tags[TagGateways] = tag
	if err := n.wan.SetTags(n.now, n.identity.tags(tags, false)); err != nil && !errors.Is(err, swim.ErrLeft) {
		n.log(Error, "server", "failed to advertise the mesh gateways to other datacenters", "error", err)
	}
}

// refuseFromLAN keeps agents of other datacenters and of other clusters out of the LAN pool. Otherwise two pools that
// were joined by mistake would stay one, and each leader would take over the agents of the other.
func (n *Node) refuseFromLAN(u *swim.Update) error {
	// Members that have not met a recovered server pass on the claim that it made before.
	outdated := u.Tags[TagCluster] != "" && n.identity.HasChangedClusters(u.ID, u.Addr)
	if err := n.refuseMember(u); err != nil || !outdated && !n.identity.isOther(u) {
		return err
	}
	n.identity.onRefused(u, netip.AddrPort{})
	return n.identity.refusal(u)
}

// refuseMember refuses an agent that cannot be in the LAN pool, whatever its cluster is.
func (n *Node) refuseMember(u *swim.Update) error {
	if err := refuseOutside(u, n.cfg.AllowedLAN); err != nil {
		return err
	}
	if dc := u.Tags[tagDatacenter]; dc != n.cfg.Datacenter {
		return fmt.Errorf("Member '%s' part of wrong datacenter '%s'", u.Name, dc)
	}
	return n.cfg.RefuseOlder(u)
}

// refuseOutside refuses members that are in none of the allowed networks.
func refuseOutside(u *swim.Update, allowed []netip.Prefix) error {
	if len(allowed) == 0 || slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(u.Addr.Addr()) }) {
		return nil
	}
	return fmt.Errorf("Rejected node %s (%s): its address is outside the allowed networks", u.Name, u.Addr.Addr())
}

// refuseFromWAN refuses WAN members that are not servers, or are too old.
func (n *Node) refuseFromWAN(u *swim.Update) error {
	if err := refuseOutside(u, n.cfg.AllowedWAN); err != nil {
		return err
	}
	if u.Tags[tagRole] != roleServer || u.Name == wanName("", u.Tags[tagDatacenter]) || !strings.HasSuffix(u.Name, wanName("", u.Tags[tagDatacenter])) {
		return fmt.Errorf("Member '%s' is not a server", u.Name)
	}
	if err := n.cfg.RefuseOlder(u); err != nil {
		return err
	}
	return n.federation.refuse(u)
}

// floodInterval is the pause before this server asks the missing ones again to join the WAN pool.
const floodInterval = 15 * time.Second

// flood joins the servers of this datacenter that are missing from the WAN pool. So one join of two servers is enough
// to connect all servers of two datacenters.
type flood struct {
	cfg      *Config
	lan, wan *pool
	rng      *prng.Rand
	asked    map[netip.AddrPort]bool
	at       time.Duration // when to ask them again
}

// join asks the missing servers that were not asked lately, unless this one is leaving.
func (f *flood) join(now time.Duration, leaving bool) {
	if f.wan == nil || leaving {
		return
	}
	for _, a := range f.missing() {
		if f.asked[a] {
			continue
		}
		f.asked[a] = true
		f.wan.Join(now, []netip.AddrPort{a})
		f.at = min(f.at, now+f.rng.Duration(floodInterval/2, floodInterval*3/2))
	}
}

func (f *flood) tick(now time.Duration, leaving bool) {
	if f.at <= now {
		clear(f.asked)
		f.at = never
		f.join(now, leaving)
	}
}

// missing are the WAN addresses of live servers of this datacenter that are not alive in the WAN pool.
func (f *flood) missing() []netip.AddrPort {
	var out []netip.AddrPort
	for _, m := range f.lan.Members() {
		info, ok := f.cfg.serverOf(m)
		port, err := strconv.ParseUint(m.Tags[tagWANPort], 10, 16)
		if !ok || info.ID == f.cfg.ID || m.State != swim.StateAlive || err != nil || port == 0 {
			continue
		}
		if in, known := f.wan.Member(wanName(m.Name, f.cfg.Datacenter)); !known || in.State == swim.StateDead || in.State == swim.StateLeft {
			out = append(out, netip.AddrPortFrom(m.Addr.Addr(), uint16(port)))
		}
	}
	return out
}
