package daemon

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	dnsapi "concord/agent/api/dns"
	"concord/agent/api/dns/stale"
	"concord/agent/node"
	"concord/catalog"
)

// staleFile has the last DNS answers of a client agent.
const staleFile = "dns-answers.json"

// withStaleAnswers lets a client agent keep the answers of a backend.
func (a *Agent) withStaleAnswers(b dnsapi.Backend) dnsapi.Backend {
	if a.cfg.Node.Server {
		return b
	}
	opts := stale.Options{Datacenter: a.cfg.Node.Datacenter, Cluster: a.clusterNow, Log: a.log, Token: func() string {
		t := a.tokens.now.Load()
		return cmp.Or(t.DNS, t.Default)
	}}
	if a.data != nil {
		opts.Path = filepath.Join(a.cfg.DataDir, staleFile)
	}
	founded := a.foundedCluster()
	if id, _, _ := a.clusterNow(); id != "" && id == founded {
		opts.Default = foundedStaleIfError
	}
	store := stale.Open(opts, a.cfg.Cache.staleIfError())
	go a.followFounding(store, founded)
	a.onClose(store.Close)
	return dnsapi.WithStore{Backend: b, Store: store}
}

func (c CacheConfig) staleIfError() time.Duration {
	if c.DNSStaleByCluster {
		return stale.Unset
	}
	return c.DNSStaleIfError
}

// clusterNow is the ID of this agent's cluster, and the last epoch seen of it; false: the agent has stopped.
func (a *Agent) clusterNow() (id string, epoch catalog.Epoch, ok bool) {
	err := a.runner.Call(context.Background(), func(n *node.Node) { id = string(n.Cluster()) })
	return id, a.runner.Epoch(), err == nil
}

// reloadStaleAnswers takes over a changed setting or token.
func (a *Agent) reloadStaleAnswers() {
	if store := a.dnsOverGRPC.Store(); store != nil {
		store.Reload(a.live.Load().Cache.staleIfError())
	}
}
