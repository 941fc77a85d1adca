package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"

	dnsapi "concord/agent/api/dns"
	"concord/agent/daemon"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/gossip"
	"concord/internal/test/freeport"
	"concord/raft/autopilot"
	"concord/swim"
)

var (
	errStopped = errors.New("the server is stopping")
	errLost    = errors.New("the proposal was overwritten by another leader's")
)

// serverCluster is whole Concord servers, with gossip, catalog and front doors.
type serverCluster struct {
	closers
	leader *daemon.Agent
	keys   []string // of each proposer
}

func openServers(dir string, s shape) (cluster, error) {
	c := &serverCluster{keys: make([]string, maxProposers)}
	for i := range c.keys {
		c.keys[i] = fmt.Sprint("bench/", i)
	}
	if err := c.start(dir, s.nodes); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *serverCluster) start(dir string, nodes int) error {
	var all []*daemon.Agent
	var join []string
	for i := range nodes {
		cfg, serf, err := serverConfig(filepath.Join(dir, fmt.Sprint(i)), i, nodes)
		if err != nil {
			return err
		}
		cfg.LAN.Retry = join
		p, err := daemon.Start(cfg)
		if err != nil {
			return err
		}
		c.add(p.Close)
		all = append(all, p)
		join = append(join, fmt.Sprintf("127.0.0.1:%d", serf))
	}
	ctx, cancel := context.WithTimeout(context.Background(), electionTimeout)
	defer cancel()
	return await("concord-server", func() bool {
		for _, p := range all {
			self, err := p.As("").Self(ctx)
			if err != nil {
				continue
			}
			if stats := self["Stats"].(map[string]map[string]string); stats["raft"]["state"] == "Leader" {
				c.leader = p
			}
		}
		return c.leader != nil && c.propose(0) == nil
	})
}

// serverConfig is a server with the product's defaults, and the timing of Consul's raft_multiplier 1.
func serverConfig(dir string, i, nodes int) (daemon.Config, int, error) {
	var ports [4]int
	for k := range ports {
		var err error
		if ports[k], err = freeport.Find(); err != nil {
			return daemon.Config{}, 0, err
		}
	}
	loopback := netip.MustParseAddr("127.0.0.1")
	cfg := daemon.Config{
		Node: node.Config{Name: fmt.Sprintf("s%d", i), Datacenter: "dc1", Server: true, Expect: nodes, Build: "bench",
			LAN: gossip.Config{Swim: swim.LAN()}, Raft: node.RaftTiming(1)},
		DataDir: dir, Bind: loopback, BindLAN: loopback, Advertise: loopback, ServerPort: ports[0], SerfPort: ports[1],
		SerfWANPort: -1,
		HTTPAddrs:   []string{fmt.Sprintf("127.0.0.1:%d", ports[2])}, DNSAddrs: []string{fmt.Sprintf("127.0.0.1:%d", ports[3])},
		DNS: dnsapi.Config{AllowStale: true},
		LAN: daemon.Joining{RetryInterval: 100 * time.Millisecond}, Log: hclog.NewNullLogger(),
	}
	cfg.Node.Autopilot.LastContactThreshold = autopilot.DefaultConfig().LastContactThreshold
	return cfg, ports[1], nil
}

func (c *serverCluster) propose(worker int) error {
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: c.keys[worker], Value: command}
	resp := c.leader.Do(context.Background(), &wire.Request{Command: wire.AppendCommand(nil, write)})
	if resp.Code != wire.OK || !resp.Result.OK {
		return fmt.Errorf("%v %s", resp.Code, resp.Err)
	}
	return nil
}

func freeAddr() (string, error) {
	port, err := freeport.Find()
	return fmt.Sprintf("127.0.0.1:%d", port), err
}
