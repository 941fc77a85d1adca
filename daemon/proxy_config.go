package daemon

import (
	"maps"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/sleep"
	"concord/node"
	"concord/node/blocking"
	"concord/node/local"
	"concord/wire"
)

const (
	centralWait  = 5 * time.Minute // for a change
	centralRetry = blocking.OutageRetry
)

// proxyConfigs is what the configuration entries make of the proxies and gateways of this agent, by ID.
type proxyConfigs map[string]merged

// merged is the configuration of a proxy as it is registered, and with what the entries say.
type merged struct{ own, all catalog.Proxy }

// configure adds to a service what the entries say, if that is known for its present configuration.
func (a *Agent) configure(s *local.Service) {
	if all := a.proxyConfigs.Load(); all != nil {
		if m, known := (*all)[s.Service.ID]; known && m.own == s.Service.Proxy {
			s.Service.Proxy = m.all
		}
	}
}

// followProxyConfigs finds out what the configuration entries say about the proxies of this agent. An agent without
// proxies asks nobody.
func (a *Agent) followProxyConfigs() {
	servers, name := asker{a, func(t *Tokens) string { return t.Agent }}, a.cfg.Node.Name
	q := blocking.Query{Do: servers.Do, Retry: centralRetry,
		Read: wire.Read{Query: &catalog.NodeServicesQuery{Node: name, Merged: true}, Wait: centralWait}}
	q.Before = func() bool {
		for changed := a.ServicesChanged(); !a.hasProxies(); changed = a.ServicesChanged() {
			select {
			case <-changed:
				q.Read.MinIndex = 0
			case <-a.ctx.Done():
				return false
			}
		}
		return true
	}
	var exposed []string
	for with := range q.Results(a.ctx) {
		without := servers.Do(a.ctx, &wire.Request{Read: &wire.Read{Query: &catalog.NodeServicesQuery{Node: name}}})
		if without.Code != wire.OK {
			q.Read.MinIndex = 0 // otherwise the next read would wait for the change after this one
			sleep.For(a.ctx, centralRetry)
			continue
		}
		if without.Answer.Index <= q.Read.MinIndex { // otherwise a service has changed between the two reads
			a.learn(nodeServices(without.Answer), nodeServices(with))
		}
		if next := exposing(nodeServices(with)); !slices.Equal(next, exposed) && a.expose(next) == nil {
			exposed = next
		}
	}
}

// nodeServices returns the services in the result of a NodeServicesQuery. The catalog may not have the node yet.
func nodeServices(result *catalog.Answer) map[string]*catalog.NodeService {
	if n, _ := result.Value.(*catalog.NodeServices); n != nil {
		return n.Services
	}
	return nil
}

// learn notes what the entries say, and wakes clients that follow a service.
func (a *Agent) learn(without, with map[string]*catalog.NodeService) {
	next := proxyConfigs{}
	for id, s := range with {
		if own := without[id]; own != nil && s.Kind != "" {
			next[id] = merged{own.Proxy, s.Proxy}
		}
	}
	if old := a.proxyConfigs.Swap(&next); old == nil || !maps.Equal(*old, next) {
		a.tasks.services.notify()
	}
}

func (a *Agent) hasProxies() bool {
	all, err := a.Services(a.ctx)
	return err == nil && slices.ContainsFunc(all, func(s local.Service) bool { return s.Service.Kind != "" })
}

// exposing are the IDs of the proxies that expose checks.
func exposing(all map[string]*catalog.NodeService) (ids []string) {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if s := all[id]; s.Kind == catalog.KindProxy && s.Proxy.Config().Expose.Checks {
			ids = append(ids, id)
		}
	}
	return ids
}

func (a *Agent) expose(proxies []string) error {
	return a.runner.Call(a.ctx, func(n *node.Node) {
		n.WithAgent(func(now time.Duration, s *local.State) { s.Expose(now, proxies) })
	})
}
