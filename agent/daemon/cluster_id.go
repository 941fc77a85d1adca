package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node"
	"concord/agent/node/identity"
	"concord/catalog"
	"concord/internal/sys/sleep"
	"concord/swim"
)

// affiliation reads which cluster this agent belongs to. If the file is damaged, a client agent joins like a new one,
// and a server has the ID in its log.
func (a *Agent) affiliation(cfg *node.Config) error {
	cfg.RetryJoin = a.cfg.LAN.Retry
	if a.files == nil {
		return nil
	}
	text, err := a.remembered(node.SavedCluster)
	if err != nil {
		return err
	}
	if cfg.Affiliation, err = identity.Parse([]byte(text)); err != nil {
		return fmt.Errorf("%s: %w: remove the file", filepath.Join(a.cfg.DataDir, "serf", node.SavedCluster), err)
	}
	if id := cfg.Affiliation.Cluster; id != "" && !cfg.Server { // without servers, ACLs deny the ID to every request
		a.log.Info("agent: this agent is a member of a cluster", "cluster", string(id))
	}
	return nil
}

// forgetIfNew makes an agent that is about to get a new node ID forget the former node and its cluster, as when
// it boots from an image. Without retry_join it keeps the members, because it has no other way to find a cluster.
func (a *Agent) forgetIfNew() error {
	if isNew, err := a.data.IsNew(); err != nil || !isNew {
		return err
	}
	names := []string{node.SavedCluster, node.SavedMember}
	if len(a.cfg.LAN.Retry) > 0 {
		names = append(names, node.SavedPeers)
	}
	for _, name := range names {
		if err := os.Remove(filepath.Join(a.cfg.DataDir, "serf", name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// joiner starts joins in one of the node's pools.
type joiner func(n *node.Node, seeds []netip.AddrPort, done func(swim.JoinResult)) error

// ownCluster joins only members of this agent's cluster, unless the node decides that this is gone.
func ownCluster(n *node.Node, seeds []netip.AddrPort, done func(swim.JoinResult)) error {
	n.Join(seeds, done)
	return nil
}

// byOperator joins on an operator's command.
func byOperator(switchCluster bool) joiner {
	return func(n *node.Node, seeds []netip.AddrPort, done func(swim.JoinResult)) error {
		n.JoinByOperator(seeds, switchCluster, done)
		return nil
	}
}

// SwitchCluster is Join, and it moves a client agent to the cluster at the address if that is another one.
func (a *Agent) SwitchCluster(ctx context.Context, addr string) error {
	_, err := a.joinHosts(ctx, []string{addr}, false, byOperator(true))
	return err
}

// seekServers resolves retry_join again whenever the agent has lost its servers, which may have moved. With wan it
// does the same for the servers of other datacenters.
func (a *Agent) seekServers(log hclog.Logger, j Joining, wan bool) {
	lost, seek := (*node.Node).SeeksServers, (*node.Node).Seek
	if wan {
		lost, seek = (*node.Node).SeeksDatacenters, (*node.Node).SeekWAN
	}
	for try := 1; ; try++ {
		changed, seeks := a.MembersChanged(), false
		if a.runner.Call(a.ctx, func(n *node.Node) { seeks = lost(n) }) != nil || a.leaving.Load() {
			return
		}
		if !seeks {
			try = 0
			select {
			case <-changed:
			case <-time.After(j.RetryInterval): // a server may lose its leader while no member changes
			case <-a.ctx.Done():
			}
		} else if try > 1 { // elections and restarts are over by then
			seeds := a.resolveAgain(log, j, wan)
			_ = a.runner.Call(a.ctx, func(n *node.Node) { seek(n, seeds) }) // it fails only if the agent ends
		}
		if !sleep.For(a.ctx, max(time.Second, min(j.RetryInterval, time.Second<<min(max(try-1, 0), 30)))) {
			return
		}
	}
}

func (a *Agent) resolveAgain(log hclog.Logger, j Joining, wan bool) []netip.AddrPort {
	ctx, cancel := context.WithTimeout(a.ctx, lookupTime)
	defer cancel()
	seeds, err := a.resolve(ctx, a.discover(ctx, log, j.Retry), a.poolPort(wan))
	log.Debug("agent: no server responds, retrying the addresses in retry_join", "addresses", seeds, "error", err)
	return seeds
}

// clusterStats names the agent's cluster, and the servers of others that it has refused, as NAME@IP=CLUSTER. It
// also names the servers that it refuses in the WAN pool, and those that refuse it, and why it is in no working
// cluster.
func (a *Agent) clusterStats(n *node.Node) map[string]string {
	stats := map[string]string{"cluster_id": string(n.Cluster())}
	a.addMemoryStats(n, stats)
	add := func(key, item string) { stats[key] = strings.TrimPrefix(stats[key]+","+item, ",") }
	for _, o := range n.OtherServers() {
		add("other_clusters", fmt.Sprintf("%s@%s=%s", o.Name, o.Gossip.Addr(), o.Cluster))
		if o.Related {
			add("related_clusters", string(o.Cluster))
		}
	}
	if r := a.rival.Load(); r.recent() && r.Cluster != n.Cluster() {
		add("other_clusters", fmt.Sprintf("a server that %s reaches@%s=%s", url.QueryEscape(r.witness), r.Server, r.Cluster))
		add("related_clusters", string(r.Cluster))
	}
	for _, r := range n.WANRefusals() {
		add(map[bool]string{false: "wan_refused", true: "wan_refused_by"}[r.ByIt], r.Server)
		if r.Known != "" && !strings.Contains(stats["wan_known"], string(r.Known)) {
			add("wan_known", string(r.Known))
		}
	}
	if file := a.isolatingKeyring(n); file != "" {
		stats["keyring_without_key"] = file
	}
	if a.live.Load().AllowStrangers {
		stats["unauthenticated_servers"] = "allowed"
	}
	if b := a.blocker(n); b.Kind != "" {
		stats["blocker"], stats["blocker_cause"], stats["blocker_remedy"] = string(b.Kind), b.String(), b.Remedy
	}
	return stats
}

// followsPrimary is authority.Config.Follows.
func (a *Agent) followsPrimary(ctx context.Context, roots *catalog.Answer) bool {
	follows := make(chan bool, 1)
	return a.runner.Call(ctx, func(n *node.Node) { follows <- n.FollowsPrimary(roots) }) == nil && <-follows
}
