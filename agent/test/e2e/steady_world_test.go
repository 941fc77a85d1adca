//go:build system && linux

package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"concord/agent/test/testcluster"
)

// The names of the paths. All begin in dc1.
const (
	viaTCP         = "sidecar-tcp"
	viaHTTP        = "sidecar-http"
	viaAuthz       = "ext-authz" // only with Envoy
	viaIngress     = "ingress"
	viaAPI         = "api-gateway"
	viaTerminating = "terminating"
	viaDCNone      = "dc2-none"
	viaDCLocal     = "dc2-local"
	viaDCRemote    = "dc2-remote"
	viaPeerNone    = "peer-none"
	viaPeerLocal   = "peer-local"
	viaPeerRemote  = "peer-remote"
)

// These paths end in dc1, in dc2, and at a peer.
var (
	homePaths = []string{viaTCP, viaHTTP, viaAuthz, viaIngress, viaAPI, viaTerminating}
	dcPaths   = []string{viaDCNone, viaDCLocal, viaDCRemote}
	peerPaths = []string{viaPeerNone, viaPeerLocal, viaPeerRemote}
)

// meshWorld is two datacenters and two peers, whose proxies are all of one kind. In dc1, web and stranger have an
// upstream for each TCP service. The services elsewhere have the names of their paths.
type meshWorld struct {
	t              *testing.T
	envoy, program string
	dc1, dc2       *meshSite
	partner        *meshSite // a peer with a mesh gateway
	direct         *meshSite // a peer without one, which proxies therefore dial directly
	tcpApp, webApp int       // the ports of all instances
	ingress, api   int       // the ports of these gateways' listeners
	paths          []meshPath

	callers *meshCallers
	event   string          // the present one
	changed map[string]bool // "write KIND" and "delete KIND", for the config entries of events
}

// startMeshWorld starts all agents and proxies with a program, and waits until each path serves and denies.
func startMeshWorld(t *testing.T, envoy, program string) *meshWorld {
	meshes := productionMeshes(t, envoy, testcluster.ProductionOptions{Binary: program, Config: map[string]any{
		"default_intention_policy": "allow",                                // a proxy that loses its intentions lets calls pass
		"gossip_lan":               map[string]any{"suspicion_mult": 60}}}) // a slow restart is no failure
	w := &meshWorld{t: t, envoy: envoy, program: program, event: "the start", changed: map[string]bool{},
		dc1: newMeshSite("dc1", meshes["dc1"]), dc2: newMeshSite("dc2", meshes["dc2"]),
		partner: newMeshSite("partner", meshes["partner"]), tcpApp: echoServer(t), webApp: httpService(t),
		ingress: testcluster.FreePort(t), api: testcluster.FreePort(t)}
	w.direct = w.startPeer("direct")
	w.writeRoutes()
	w.startProxies()
	for _, p := range w.proxies() {
		p.admit()
	}
	// A forbidden call that could not pass anyway would prove nothing.
	w.awaitPaths("forbidden calls pass without the rules", func(p meshPath) bool { return p.trespass() == nil })
	w.writeRules()
	w.awaitPaths("forbidden calls are refused", func(p meshPath) bool { return p.trespass() != nil })
	w.awaitProxies()
	w.awaitPaths("calls pass", func(p meshPath) bool { return p.call() == nil })
	return w
}

// startPeer starts a cluster of one agent, and peers it with dc1.
func (w *meshWorld) startPeer(name string) *meshSite {
	a := testcluster.NewAgent(w.t, name, map[string]any{"datacenter": name, "server": true, "bootstrap_expect": 1,
		"log_level": "info"})
	m := &envoyMesh{t: w.t, server: a, client: a, program: w.envoy, grpc: testcluster.FreePort(w.t), admin: map[string]string{}}
	a.Binary, a.Args = w.program, append(a.Args, "-grpc-port", strconv.Itoa(m.grpc))
	a.Start()
	awaitText(w.t, a, "/v1/connect/ca/roots", "BEGIN CERTIFICATE")
	a.Must("POST", "/v1/peering/establish", map[string]any{"PeerName": "dc1", "PeeringToken": w.dc1.dc.PeeringToken(name)})
	awaitText(w.t, a, "/v1/peering/dc1", `"ACTIVE"`)
	return newMeshSite(name, m)
}

func (w *meshWorld) writeRoutes() {
	for _, name := range append([]string{"db", "bank"}, dcPaths...) {
		w.dc1.write(`{"Kind":"service-defaults","Name":"` + name + `","Protocol":"tcp"}`)
	}
	w.dc1.write(`{"Kind":"service-defaults","Name":"api","Protocol":"http"}`)
	w.dc1.write(`{"Kind":"service-defaults","Name":"guarded","Protocol":"http"}`)
	w.dc1.client.Must("PUT", "/v1/catalog/register", map[string]any{"Node": "outside", "Address": "127.0.0.1",
		"Service": map[string]any{"Service": "bank", "Port": w.tcpApp}})
	w.dc1.write(terminatingEntry(""))
	w.dc1.write(w.ingressEntry(""))
	w.dc1.write(w.apiEntry(""))
	w.dc1.write(`{"Kind":"http-route","Name":"all","Parents":[{"Name":"api-gateway","SectionName":"main"}],
		"Rules":[{"Services":[{"Name":"api"}]}]}`)
	w.partner.write(exportsEntry("dc1", viaPeerLocal, viaPeerRemote))
	w.direct.write(exportsEntry("dc1", viaPeerNone))
}

func (w *meshWorld) startProxies() {
	var ofWeb, ofStranger []map[string]any
	upstream := func(list *[]map[string]any, service, mode string, at *meshSite) string {
		port := testcluster.FreePort(w.t)
		u := map[string]any{"DestinationName": service, "LocalBindPort": port, "MeshGateway": map[string]any{"Mode": mode}}
		if at == w.dc2 {
			u["Datacenter"] = at.name
		} else if at != w.dc1 {
			u["DestinationPeer"] = at.name
		}
		*list = append(*list, u)
		return fmt.Sprint("127.0.0.1:", port)
	}
	overTCP := func(path, service, mode string, at *meshSite) {
		w.paths = append(w.paths, meshPath{path, upstream(&ofWeb, service, mode, at), upstream(&ofStranger, service, mode, at)})
		if path != viaTerminating {
			at.sidecar(service, service, w.tcpApp)
		}
	}
	overHTTP := func(path, service string) {
		w.paths = append(w.paths, meshPath{name: path, address: upstream(&ofWeb, service, "", w.dc1)})
		w.dc1.sidecar(service, service, w.webApp)
	}
	for _, s := range []*meshSite{w.dc1, w.dc2, w.partner} {
		s.gateway("mesh-gateway", "mesh-gateway")
	}
	for _, kind := range []string{"ingress-gateway", "api-gateway", "terminating-gateway"} {
		w.dc1.gateway(kind, kind)
	}
	overTCP(viaTCP, "db", "", w.dc1)
	overHTTP(viaHTTP, "api")
	if w.envoy != "" {
		overHTTP(viaAuthz, "guarded")
	}
	w.paths = append(w.paths, meshPath{name: viaIngress, address: fmt.Sprint("127.0.0.1:", w.ingress)},
		meshPath{name: viaAPI, address: fmt.Sprint("127.0.0.1:", w.api)})
	overTCP(viaTerminating, "bank", "", w.dc1)
	overTCP(viaDCNone, viaDCNone, "none", w.dc2)
	overTCP(viaDCLocal, viaDCLocal, "local", w.dc2)
	overTCP(viaDCRemote, viaDCRemote, "remote", w.dc2)
	overTCP(viaPeerNone, viaPeerNone, "none", w.direct)
	overTCP(viaPeerLocal, viaPeerLocal, "local", w.partner)
	overTCP(viaPeerRemote, viaPeerRemote, "remote", w.partner)
	w.dc1.sidecar("web", "web", w.tcpApp, ofWeb...)
	w.dc1.sidecar("stranger", "stranger", w.tcpApp, ofStranger...)
}

// writeRules forbids the calls of stranger, and those for /secret.
func (w *meshWorld) writeRules() {
	w.dc1.write(`{"Kind":"service-intentions","Name":"*","Sources":[{"Name":"stranger","Action":"deny"}]}`)
	w.dc1.write(`{"Kind":"service-intentions","Name":"api","Sources":[{"Name":"*","Permissions":[
		{"Action":"deny","HTTP":{"PathPrefix":"/secret"}},{"Action":"allow","HTTP":{"PathPrefix":"/"}}]}]}`)
	for _, s := range []*meshSite{w.partner, w.direct} {
		s.write(`{"Kind":"service-intentions","Name":"*","Sources":[{"Name":"stranger","Peer":"dc1","Action":"deny"}]}`)
	}
	w.dc1.write(fmt.Sprintf(`{"Kind":"service-defaults","Name":"guarded","Protocol":"http","EnvoyExtensions":[{
		"Name":"builtin/ext-authz","Required":true,"Arguments":{"ProxyType":"connect-proxy",
		"Config":{"HttpService":{"Target":{"URI":"127.0.0.1:%d","Timeout":"60s"}}}}}]}`, authzService(w.t)))
}

func (w *meshWorld) sites() []*meshSite { return []*meshSite{w.dc1, w.dc2, w.partner, w.direct} }

// proxies are those that run at some sites, or at all.
func (w *meshWorld) proxies(at ...*meshSite) (all []*meshProxy) {
	for _, s := range w.sites() {
		if len(at) == 0 || slices.Contains(at, s) {
			all = append(all, s.proxies...)
		}
	}
	return slices.DeleteFunc(all, func(p *meshProxy) bool { return !p.Alive() })
}

// undergo applies events under traffic, and judges each.
func (w *meshWorld) undergo(events []meshEvent) {
	var rows []*meshRow
	for _, e := range append([]meshEvent{w.quiet("nothing happens")}, events...) {
		rows = append(rows, newMeshRow(e))
	}
	w.callers = startCallers(w.paths, rows[0])
	begun := 0
	defer func() { // also if an event ends the test
		w.callers.stop()
		rows[begun-1].judge(w.t, w.paths)
		w.t.Log("\n" + meshTable(w.paths, rows[:begun]))
	}()
	for _, r := range rows {
		start := time.Now()
		w.event, begun = r.name, begun+1
		if w.callers.countIn(r); begun > 1 {
			rows[begun-2].judge(w.t, w.paths)
		}
		r.do()
		w.awaitCuts(r.losses)
		w.awaitProxies()
		w.callers.flush(0)
		r.took = time.Since(start)
	}
}

// quiet is an event that only lets calls pass.
func (w *meshWorld) quiet(name string) meshEvent {
	return meshEvent{name: name, do: func() { w.callers.flush(6 * callPace) }}
}

// await is like testcluster.Eventually, but the test goes on after a failure, so that the table shows its effects.
func (w *meshWorld) await(what string, f func() (missing string)) {
	w.t.Helper()
	for end := time.Now().Add(testcluster.Patience); ; time.Sleep(callPace) {
		missing := f()
		if missing == "" {
			return
		}
		if time.Now().After(end) {
			w.t.Errorf("%s: waited in vain until %s: %s", w.event, what, missing)
			return
		}
	}
}

// awaitPaths waits until something holds for each path.
func (w *meshWorld) awaitPaths(what string, holds func(meshPath) bool) {
	w.t.Helper()
	for _, p := range w.paths {
		testcluster.Eventually(w.t, what+" on "+p.name, func() string {
			return map[bool]string{false: fmt.Sprint("a call gets ", p.call())}[holds(p)]
		})
	}
}

func (w *meshWorld) awaitCuts(losses []meshLoss) {
	w.await("the long connections are cut", func() string {
		for _, l := range losses {
			for _, p := range w.paths {
				if l.certain && slices.Contains(l.paths, p.name) && w.callers.cell(p.name).cuts == 0 {
					return "that on " + p.name + " stands: if it survives now, remove the loss from the event"
				}
			}
		}
		return ""
	})
}

// awaitProxies waits until the proxies have applied their configuration, and have drained what it replaces.
func (w *meshWorld) awaitProxies() {
	for _, s := range w.sites() {
		s.relay.touch() // a change may be on its way to the agent
	}
	talks := func(s *meshSite) bool { return !s.relay.silent() }
	w.await("the proxies are at rest", func() string {
		if i := slices.IndexFunc(w.sites(), talks); i >= 0 {
			return "those in " + w.sites()[i].name + " talk to their agent"
		}
		for _, p := range w.proxies() {
			w.await(p.Name+" is at rest", func() string { return p.busy(w.event) })
		}
		return map[bool]string{true: "they talk to their agents again"}[slices.ContainsFunc(w.sites(), talks)]
	})
}
