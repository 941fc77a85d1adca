package daemon

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"concord/agent/node"
	"concord/internal/sys/sleep"
	"concord/swim"
	"concord/transport"
	"concord/transport/tcp"
)

// To gossip, a datacenter that has missed a key rotation looks like one behind a firewall. Two signs tell them apart:
// its server refuses this one's primary key, or it accepts that and sends messages that this one cannot decrypt. A
// rotation that was missed only in part shows one sign on each side.

// undecryptedLasts spans several attempts of the other side to reconnect.
const undecryptedLasts = 2 * time.Minute

// absentServer is a server of another datacenter that is not alive in the WAN pool.
type absentServer struct {
	datacenter string
	addr       netip.AddrPort // for RPC; unless it is a member, its port is assumed to be the same as this server's
}

// watchWANKeys finds the servers of other datacenters that are cut off by their gossip keys, for doctor.
func (a *Agent) watchWANKeys() {
	var saved []swim.Peer
	if a.files != nil {
		saved = a.knownPeers(node.SavedRemotePeers)
	}
	var dropped uint64
	var undecrypted time.Time
	for sleep.For(a.ctx, probePause) && !a.leaving.Load() {
		var members []swim.Member
		var secret transport.Secret
		var encrypted bool
		err := a.runner.Call(a.ctx, func(n *node.Node) {
			secret, encrypted = n.Keys().WANSecret()
			members = n.WANMembers()
			if stats, _ := n.WANStats(); stats.Dropped.WrongKey > dropped {
				dropped, undecrypted = stats.Dropped.WrongKey, time.Now()
			}
		})
		if err != nil || !encrypted {
			return
		}
		saved = slices.DeleteFunc(saved, func(p swim.Peer) bool {
			return slices.ContainsFunc(members, func(m swim.Member) bool { return m.Name == p.Name })
		})
		absent := a.absentServers(members, saved)
		if len(absent) == 0 {
			undecrypted = time.Time{} // it says nothing about a later failure
		}
		found := a.withOtherKeys(absent, secret, time.Since(undecrypted) < undecryptedLasts)
		a.otherWANKeys.Store(&found)
	}
}

// absentServers are members, or were before this server's start. If it knows neither, they are those of retry_join_wan.
func (a *Agent) absentServers(members []swim.Member, saved []swim.Peer) (out []absentServer) {
	own, port := a.cfg.Node.Datacenter, uint16(a.cfg.ServerPort)
	federated := false
	for _, m := range members {
		dc := m.Tags["dc"]
		federated = federated || dc != own
		if p, err := strconv.ParseUint(m.Tags["port"], 10, 16); err == nil && dc != own && !m.State.IsLive() {
			out = append(out, absentServer{dc, netip.AddrPortFrom(m.Addr.Addr(), uint16(p))})
		}
	}
	for _, p := range saved {
		if dc := p.Name[strings.LastIndex(p.Name, ".")+1:]; dc != own {
			out = append(out, absentServer{dc, netip.AddrPortFrom(p.Addr.Addr(), port)})
		}
	}
	if federated || len(out) > 0 || len(a.cfg.WAN.Retry) == 0 {
		return out
	}
	dc := a.cfg.Node.ACL.Primary
	if dc == own {
		dc = ""
	}
	named, _ := a.resolve(a.ctx, a.cfg.WAN.Retry, a.cfg.SerfWANPort) // retryJoin logs the names that do not resolve
	for _, at := range named {
		if !slices.ContainsFunc(members, func(m swim.Member) bool { return m.Addr == at }) {
			out = append(out, absentServer{dc, netip.AddrPortFrom(at.Addr(), port)})
		}
	}
	return out
}

// withOtherKeys lists the servers that show one of the two signs, as DATACENTER=IP. Undecrypted messages have no proven
// sender, so they count only against a server that responds, or is behind mesh gateways.
func (a *Agent) withOtherKeys(absent []absentServer, secret transport.Secret, undecrypted bool) string {
	found := make([]string, len(absent))
	var all sync.WaitGroup
	for i, s := range absent {
		all.Go(func() {
			var err error
			if !a.cfg.Federation.Enabled { // behind mesh gateways, an address alone leads nowhere
				err = a.sockets.server.ProbeSecret(transport.Addr(s.addr.String()), s.datacenter, secret)
			}
			if errors.Is(err, tcp.ErrSecret) || undecrypted && err == nil {
				found[i] = s.datacenter + "=" + s.addr.Addr().String()
			}
		})
	}
	all.Wait()
	slices.Sort(found)
	return strings.Join(slices.DeleteFunc(slices.Compact(found), func(s string) bool { return s == "" }), ",")
}

// addPoolStats adds what doctor has to know about those that the gossip pools keep out.
func (a *Agent) addPoolStats(stats map[string]string) {
	a.foreign.addStats(stats)
	if found := a.otherWANKeys.Load(); found != nil && *found != "" {
		stats["wan_other_keys"] = *found
	}
}
