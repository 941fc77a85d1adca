package daemon

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/agent/daemon/census"
	"concord/agent/node"
	"concord/swim"
	"concord/transport"
	"concord/transport/tcp"
)

// maxAsked bounds the saved members, and the addresses of retry_join, that a first start asks. Each of them sends its
// whole member list.
const maxAsked = 16

// checkMembers stops the first start of this release on a data directory if a live member runs a release that is too
// old (agent/node/upgrade/DESIGN.md). It runs before the agent writes to the directory or opens a port, so that the former
// release can simply be started again. A new directory has nothing to lose, and its node checks the reply to its join.
func (a *Agent) checkMembers() error {
	if a.files == nil || !a.followsOtherRelease() {
		return nil
	}
	cfg := a.cfg.Node
	cfg.ID = a.id
	if err := a.gossipIdentity(&cfg); err != nil {
		return err
	}
	if err := a.keyrings(&cfg); err != nil {
		return err
	}
	cfg = cfg.WithDefaults()
	lan := census.Pool{Gossip: cfg.LAN, Class: transport.GossipStream, TCP: a.dialOnly(a.cfg.BindLAN, a.lanAddr())}
	err := a.findOlder(&cfg, lan, a.cfg.LAN.Retry, false)
	if err == nil && a.hasWAN() {
		wan := census.Pool{Gossip: cfg.WAN, Class: transport.WANGossipStream, TCP: a.dialOnly(a.cfg.BindWAN, a.wanAddr())}
		if a.cfg.Federation.Enabled { // only the servers of this datacenter can be dialled
			wan.Gossip.Swim.Peers = slices.DeleteFunc(a.knownPeers(node.SavedRemotePeers), func(p swim.Peer) bool {
				return !strings.HasSuffix(p.Name, "."+cfg.Datacenter)
			})
		}
		err = a.findOlder(&cfg, wan, a.cfg.WAN.Retry, true)
	}
	if err != nil {
		return fmt.Errorf("%w. The data directory is unchanged, so the former release can start on it again", err)
	}
	return nil
}

// followsOtherRelease tells whether an agent has run in the data directory, and the last one was not of this release.
// A damaged file tells nothing, and gossipIdentity reports it.
func (a *Agent) followsOtherRelease() bool {
	ran, _ := a.files.Read(node.SavedIncarnation)
	member, err := a.files.Read(node.SavedMember)
	return err == nil && ran != nil && node.ReleaseThatSaved(member) != node.Release(a.cfg.Node.Build)
}

func (a *Agent) dialOnly(bind netip.Addr, own netip.AddrPort) tcp.Config {
	return tcp.Config{Network: a.leavingFrom(bind), Advertise: transport.Addr(own.String())}
}

// findOlder returns a *node.OlderMemberError if the pool has such a member.
func (a *Agent) findOlder(cfg *node.Config, pool census.Pool, retryJoin []string, wan bool) error {
	peers := pool.Gossip.Swim.Peers
	pool.Gossip.Swim.Peers, pool.Gossip.Swim.Former = nil, swim.Former{}
	lists, err := pool.Lists(a.ctx, peers[:min(len(peers), maxAsked)])
	if err != nil {
		return err
	}
	ctx := a.ctx
	if !wan && slices.ContainsFunc(lists, census.ShowsPool) { // names and cloud providers can take seconds
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, census.Grace)
		defer cancel()
	}
	ofSeeds, err := pool.Lists(ctx, a.seedsToAsk(ctx, retryJoin, wan))
	if err != nil {
		return err
	}
	var older []*swim.Update
	listed := map[string]bool{}
	for _, list := range slices.Concat(lists, ofSeeds) {
		for _, u := range cfg.OlderMembers(list, wan) {
			if !listed[u.Name] {
				listed[u.Name], older = true, append(older, u)
			}
		}
	}
	return a.confirmOlder(cfg, pool, older, wan)
}

// confirmOlder asks the members that a list shows as older. A pool lists an agent as alive for some seconds after it
// was stopped for its own upgrade. For a member that is silent, the list counts.
func (a *Agent) confirmOlder(cfg *node.Config, pool census.Pool, older []*swim.Update, wan bool) error {
	if len(older) > 0 && wan && a.cfg.Federation.Enabled {
		return cfg.RefuseOlder(older[0]) // behind mesh gateways, an address alone leads nowhere
	}
	for some := range slices.Chunk(older, maxAsked) {
		addrs := make([]netip.AddrPort, len(some))
		for i, u := range some {
			addrs[i] = u.Addr
		}
		results, err := pool.Ask(a.ctx, addrs)
		if err != nil {
			return err
		}
		for _, u := range some {
			r := results[u.Addr]
			stillOlder := func(now *swim.Update) bool { return now.Name == r.Reply.From && cfg.RefuseOlder(now) != nil }
			if !r.Stopped && (r.Reply == nil || slices.ContainsFunc(r.Reply.Members, stillOlder)) {
				return cfg.RefuseOlder(u)
			}
		}
	}
	return nil
}

// seedsToAsk resolves the lines of retry_join. The join itself reports those that cannot be resolved.
func (a *Agent) seedsToAsk(ctx context.Context, lines []string, wan bool) (seeds []swim.Peer) {
	ctx, cancel := context.WithTimeout(ctx, census.Timeout)
	defer cancel()
	addrs, _ := a.resolve(ctx, a.discover(ctx, hclog.NewNullLogger(), lines), a.poolPort(wan))
	for _, addr := range addrs[:min(len(addrs), maxAsked)] {
		seeds = append(seeds, swim.Peer{Addr: addr})
	}
	return seeds
}
