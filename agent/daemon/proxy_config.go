package daemon

import (
	"maps"
	"slices"
	"time"

	"concord/agent/mesh/follow"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/catalog"
)

// proxyConfigs is what the configuration entries make of the proxies and gateways of this agent, by ID.
type proxyConfigs map[string]merged

// merged is the configuration of a proxy as it is registered, and with what the entries say.
type merged struct {
	own, all catalog.Proxy
	exposes  bool // the checks of its service
	denied   bool // its token may not read the entries, so the rest is what was last known
}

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
	defaults := a.mesh.Defaults()
	var known proxyConfigs
	for {
		changed := a.ServicesChanged()
		proxies, err := a.localProxies()
		if err != nil { // the agent has stopped
			return
		}
		next := proxyConfigs{}
		for _, p := range proxies {
			next[p.service.ID] = a.mergeDefaults(defaults, p, known[p.service.ID])
		}
		if ids := next.exposing(); !slices.Equal(ids, known.exposing()) && a.expose(ids) != nil {
			return
		}
		if !maps.Equal(known, next) {
			a.proxyConfigs.Store(&next)
			a.tasks.services.notify()
		}
		if known = next; !defaults.Wait(changed) {
			return
		}
	}
}

// localProxy is a proxy or gateway of this agent, with the tokens that read for it.
type localProxy struct {
	service catalog.NodeService
	tokens  []string
}

func (a *Agent) localProxies() ([]localProxy, error) {
	var all []localProxy
	if err := a.runner.Call(a.ctx, func(n *node.Node) {
		for _, s := range n.Agent().Proxies() {
			all = append(all, localProxy{s.Service, n.Agent().TokensToRead(&s)})
		}
	}); err != nil {
		return nil, err
	}
	return all, nil
}

// mergeDefaults keeps the last result while the entries cannot be read. Otherwise exposed checks would stop going
// through the proxy, and fail.
func (a *Agent) mergeDefaults(defaults *follow.Defaults, p localProxy, last merged) merged {
	s, err := defaults.Merge(&p.service, p.tokens)
	if s != nil {
		return merged{own: p.service.Proxy, all: s.Proxy,
			exposes: s.Kind == catalog.KindProxy && s.Proxy.Config().Expose.Checks}
	}
	if err != nil && !last.denied {
		last.denied = true
		a.log.Warn("agent: reading the defaults of a proxy is blocked by ACLs: register it again with a token that "+
			"may write its service", "service", p.service.ID, "error", err)
	}
	return last
}

// exposing are the IDs of the proxies that expose checks.
func (all proxyConfigs) exposing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(id string) bool { return !all[id].exposes })
}

func (a *Agent) expose(proxies []string) error {
	return a.runner.Call(a.ctx, func(n *node.Node) {
		n.WithAgent(func(now time.Duration, s *local.State) { s.Expose(now, proxies) })
	})
}
