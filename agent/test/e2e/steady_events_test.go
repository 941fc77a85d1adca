//go:build system && linux

package e2e

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// meshSeries are events that belong together. The last one undoes what would disturb another series.
type meshSeries struct {
	name   string
	events []meshEvent
}

// allSeries begins with those that wait for endpoints, because an Envoy shows outdated ones in clusters that it no
// longer uses.
func (w *meshWorld) allSeries() []meshSeries {
	return slices.Concat([]meshSeries{
		{"instances", w.instanceEvents()},
		{"gateways", w.gatewayEvents()},
	}, w.entrySeries(), []meshSeries{
		{"peering", w.peeringEvents()},
		{"reconnection", w.reconnectionEvents()},
		{"restart", w.restartEvents()},
		{"outage", w.outageEvents()},
		{"limit", []meshEvent{
			w.limitedRestart("config entries", "ConfigEntry.", "DiscoveryChain."),
			w.limitedRestart("instances", "Health.", "FederationState.", "Catalog.", "Internal."),
		}},
		{"restore", w.restoreEvents()},
		{"root", w.rootEvents()},
	})
}

// drains is the loss of an event that changes a filter chain on some paths up to n times. Envoy then cuts the
// connections of the former chain. The built-in proxy cuts none.
func (w *meshWorld) drains(n int, why string, paths ...string) []meshLoss {
	if w.envoy == "" {
		return nil
	}
	return []meshLoss{{paths: paths, cuts: n, certain: true, why: why}}
}

const leafInChain = "Envoy's leaf is a part of its filter chain, and an agent keeps no leaf over a restart"

// twin is a proxy that the world starts with, and a second one that comes and goes.
type twin struct{ first, second *meshProxy }

func (s *meshSite) twinOf(id string, second *meshProxy) twin {
	return twin{s.proxies[slices.IndexFunc(s.proxies, func(p *meshProxy) bool { return p.id == id })], second}
}

func (w *meshWorld) instanceEvents() []meshEvent {
	return w.twinEvents("instance", []string{viaTCP, viaHTTP, viaIngress, viaAPI, viaDCNone, viaDCLocal, viaPeerLocal},
		func() []twin {
			of := func(s *meshSite, service string, app int) twin {
				return s.twinOf(service+"-sidecar-proxy", s.sidecar(service+"-2", service, app))
			}
			return []twin{of(w.dc1, "db", w.tcpApp), of(w.dc1, "api", w.webApp), of(w.dc2, viaDCNone, w.tcpApp),
				of(w.dc2, viaDCLocal, w.tcpApp), of(w.partner, viaPeerLocal, w.tcpApp)}
		})
}

func (w *meshWorld) gatewayEvents() []meshEvent {
	return w.twinEvents("gateway", []string{viaTerminating, viaDCLocal, viaDCRemote, viaPeerLocal, viaPeerRemote},
		func() []twin {
			of := func(s *meshSite, kind string) twin { return s.twinOf(kind, s.gateway(kind+"-2", kind)) }
			return []twin{of(w.dc1, "terminating-gateway"), of(w.dc1, "mesh-gateway"), of(w.dc2, "mesh-gateway"),
				of(w.partner, "mesh-gateway")}
		})
}

// twinEvents adds second proxies to some paths, drains the first ones, and kills the second ones. The long connections
// pass the first ones, so none may be cut.
func (w *meshWorld) twinEvents(what string, paths []string, start func() []twin) []meshEvent {
	var twins []twin
	each := func(do func(twin), first, second bool) func() {
		return func() {
			for _, t := range twins {
				do(t)
			}
			w.awaitHealth(twins, first, second)
		}
	}
	loss := meshLoss{paths: paths, failed: untilKnown, why: "Envoy tries only one endpoint for a call"}
	if w.envoy == "" {
		loss.failed, loss.why = 1, "a call may be under way at the proxy that dies"
	}
	return []meshEvent{
		{name: "a second " + what + " starts", do: func() {
			twins = start()
			each(func(t twin) { t.second.admit() }, true, true)()
		}},
		{name: "the first " + what + " is drained", do: each(func(t twin) { t.first.maintain(true) }, false, true)},
		{name: "the first " + what + " returns", do: each(func(t twin) { t.first.maintain(false) }, true, true)},
		{name: "the second " + what + " dies", losses: []meshLoss{loss}, do: func() {
			// Some paths pass two of these proxies. If the proxies died in turn, each death could cost a call.
			for _, t := range twins {
				t.second.Cmd.Process.Kill()
			}
			for _, t := range twins {
				<-t.second.Exited
			}
			w.callers.flush(callPace) // as until its check runs
			each(func(t twin) { t.second.report("fail") }, true, false)()
		}},
		w.quiet("the " + what + " is known to be dead"),
		{name: "the dead " + what + " is deregistered", do: each(func(t twin) { t.second.deregister() }, true, false)},
	}
}

// awaitHealth waits until each proxy that has the first of some twins as an endpoint knows which of the two is healthy.
func (w *meshWorld) awaitHealth(twins []twin, first, second bool) {
	waiting := w.proxies()
	w.await("the proxies know the health of their endpoints", func() string {
		for ; len(waiting) > 0; waiting = waiting[1:] {
			healthy := waiting[0].endpoints()
			for _, t := range twins {
				a, uses := healthy[fmt.Sprint(t.first.port)]
				if b := healthy[fmt.Sprint(t.second.port)]; uses && (a != first || b != second) {
					return fmt.Sprintf("for %s, %s is healthy: %t, and %s: %t", waiting[0].Name, t.first.Name, a, t.second.Name, b)
				}
			}
		}
		return ""
	})
}

func (w *meshWorld) peeringEvents() []meshEvent {
	return []meshEvent{
		{name: "another peer exports its first service", do: func() {
			late := w.startPeer("late")
			late.client.Must("PUT", "/v1/agent/service/register", `{"Name":"news","Port":1,
				"Connect":{"SidecarService":{"Check":{"TTL":"1h","Status":"passing"}}}}`)
			late.write(exportsEntry("dc1", "news"))
			w.dc1.client.WaitFor(w.t, "the import", "/v1/health/connect/news?peer=late", 1)
		}},
		{name: "that peering is deleted", do: func() { w.dc1.client.Must("DELETE", "/v1/peering/late", nil) }},
	}
}

func (w *meshWorld) reconnectionEvents() []meshEvent {
	return []meshEvent{
		{name: "the proxies reconnect, and a cluster has changed", do: func() {
			w.dc1.relay.setBroken(true)
			w.dc1.write(`{"Kind":"service-resolver","Name":"db","ConnectTimeout":"30s"}`)
			w.callers.flush(callPace)
			w.dc1.relay.setBroken(false)
		}},
		{name: "the cluster changes back", do: w.deletes("service-resolver/db")},
	}
}

// withNewLeaves does something, and waits until the proxies at some sites present leaves that differ from their last.
func (w *meshWorld) withNewLeaves(differ func(old, now *x509.Certificate) bool, do func(), at ...*meshSite) {
	before := map[*meshProxy]*x509.Certificate{}
	for _, p := range w.proxies(at...) {
		if p.certified {
			before[p] = p.leaf()
			require.NotNil(w.t, before[p], "the leaf of %s", p.Name)
		}
	}
	do()
	for p, old := range before {
		w.await(p.Name+" has a new leaf", func() string {
			now := p.leaf()
			return map[bool]string{false: "it has not"}[now != nil && differ(old, now)]
		})
	}
}

// restartAgents restarts the client agents of some sites, which do not leave. meanwhile runs before they have to serve.
func (w *meshWorld) restartAgents(meanwhile func(), at ...*meshSite) {
	w.withNewLeaves(func(old, now *x509.Certificate) bool { return !old.Equal(now) }, func() {
		for _, s := range at {
			s.client.Stop(syscall.SIGQUIT)
			s.client.Start()
		}
		meanwhile()
	}, at...)
}

func (w *meshWorld) restartEvents() []meshEvent {
	return []meshEvent{
		{name: "the agent restarts", losses: w.drains(1, leafInChain, homePaths...),
			do: func() { w.restartAgents(func() {}, w.dc1) }},
		{name: "the agents elsewhere restart", losses: w.drains(1, leafInChain, slices.Concat(dcPaths, peerPaths)...),
			do: func() { w.restartAgents(func() {}, w.dc2, w.partner, w.direct) }},
	}
}

// longerThanPatience outlasts the 3 s for which an agent waits for a read that a proxy can do
// without, and the time that the proxies take to reconnect.
const longerThanPatience = 6 * time.Second

func (w *meshWorld) outageEvents() []meshEvent {
	return []meshEvent{{name: "the server restarts, and does not reach dc2", do: func() {
		require.NoError(w.t, w.dc2.server.Freeze())
		restartAs(w.dc1.server.Binary, syscall.SIGQUIT, w.dc1.server)
		w.callers.flush(11 * time.Second) // a mesh gateway asks for the datacenters every 10 s
		require.NoError(w.t, w.dc2.server.Resume())
		w.awaitClusters()
	}}, {name: "the agent restarts without servers", losses: w.drains(1, leafInChain, homePaths...), do: func() {
		w.dc1.server.Stop(syscall.SIGQUIT)
		w.restartAgents(func() {
			w.callers.flush(longerThanPatience)
			w.dc1.server.Start()
		}, w.dc1)
		w.awaitClusters()
	}}}
}

// awaitClusters waits until dc1 reaches the other datacenter and its peers again.
func (w *meshWorld) awaitClusters() {
	awaitText(w.t, w.dc1.client, "/v1/catalog/nodes?dc=dc2", w.dc2.client.Name)
	for service, peer := range map[string]*meshSite{viaPeerLocal: w.partner, viaPeerNone: w.direct} {
		awaitText(w.t, peer.client, "/v1/peering/dc1", `"ACTIVE"`)
		awaitText(w.t, w.dc1.client, "/v1/health/connect/"+service+"?passing&peer="+peer.name, service)
	}
}

// limitedRestart restarts the agent while a rate limit refuses the reads whose methods begin in certain ways. A limit
// for all reads would leave it to chance which of them succeed.
func (w *meshWorld) limitedRestart(what string, refused ...string) meshEvent {
	return meshEvent{name: "the agent restarts, and may not read " + what, losses: w.drains(1, leafInChain, homePaths...),
		do: func() {
			exempt, err := json.Marshal(slices.DeleteFunc(testcluster.Get[[]string](w.dc1.server, "/v1/internal/rpc/methods"),
				func(method string) bool {
					return slices.ContainsFunc(refused, func(prefix string) bool { return strings.HasPrefix(method, prefix) })
				}))
			require.NoError(w.t, err)
			w.dc1.write(`{"Kind":"rate-limit","Name":"global",
				"Config":{"Priority":true,"ReadRate":0,"ExcludeEndpoints":` + string(exempt) + `}}`)
			w.restartAgents(func() {
				w.dc1.client.WaitForLeader()
				w.callers.flush(longerThanPatience)
				w.dc1.server.Must("DELETE", "/v1/config/rate-limit/global", nil)
			}, w.dc1)
		}}
}

func (w *meshWorld) restoreEvents() (events []meshEvent) {
	for _, s := range []*meshSite{w.dc2, w.partner, w.dc1} {
		events = append(events, meshEvent{name: s.name + " restores a snapshot", do: func() {
			s.server.Must("PUT", "/v1/snapshot", s.server.Must("GET", "/v1/snapshot", nil))
			w.callers.flush(4 * callPace)
			w.awaitClusters()
		}})
	}
	return events
}

func (w *meshWorld) rootEvents() []meshEvent {
	losses := w.drains(3, "the own roots, a peer's roots and the leaf are parts of Envoy's filter chain, and change in turn",
		slices.Concat(homePaths, dcPaths, peerPaths)...)
	return []meshEvent{{name: "all roots are rotated", losses: losses, do: func() {
		w.withNewLeaves(func(old, now *x509.Certificate) bool { return !bytes.Equal(old.AuthorityKeyId, now.AuthorityKeyId) },
			func() {
				for _, s := range []*meshSite{w.dc1, w.partner, w.direct} {
					s.client.Must("PUT", "/v1/connect/ca/configuration",
						`{"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}}`)
				}
			})
	}}}
}
