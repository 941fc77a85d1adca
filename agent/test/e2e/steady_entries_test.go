//go:build system && linux

package e2e

import (
	"fmt"
	"slices"
	"strings"

	"concord/agent/test/testcluster"
	"concord/catalog/entry"
)

// These return the entries of the gateways, with more listeners or services after the one that the paths use.

func (w *meshWorld) ingressEntry(more string) string {
	return fmt.Sprintf(`{"Kind":"ingress-gateway","Name":"ingress-gateway","Listeners":[
		{"Port":%d,"Protocol":"http","Services":[{"Name":"api","Hosts":["*"]}]}%s]}`, w.ingress, more)
}

func (w *meshWorld) apiEntry(more string) string {
	return fmt.Sprintf(`{"Kind":"api-gateway","Name":"api-gateway","Listeners":[
		{"Name":"main","Port":%d,"Protocol":"http"}%s]}`, w.api, more)
}

func terminatingEntry(more string) string {
	return `{"Kind":"terminating-gateway","Name":"terminating-gateway","Services":[{"Name":"bank"}` + more + `]}`
}

func exportsEntry(peer string, services ...string) string {
	var list []string
	for _, name := range services {
		list = append(list, fmt.Sprintf(`{"Name":%q,"Consumers":[{"Peer":%q}]}`, name, peer))
	}
	return `{"Kind":"exported-services","Name":"default","Services":[` + strings.Join(list, ",") + `]}`
}

// writes returns a function that writes entries in dc1. Each begins with its kind.
func (w *meshWorld) writes(entries ...string) func() {
	return func() {
		for _, e := range entries {
			w.dc1.write(e)
			w.changed["write "+strings.Split(e, `"`)[3]] = true
		}
	}
}

// deletes returns a function that deletes entries in dc1, by KIND/NAME.
func (w *meshWorld) deletes(entries ...string) func() {
	return func() {
		for _, e := range entries {
			w.dc1.client.Must("DELETE", "/v1/config/"+e, nil)
			w.changed["delete "+strings.Split(e, "/")[0]] = true
		}
	}
}

func inTurn(all ...func()) func() {
	return func() {
		for _, do := range all {
			do()
		}
	}
}

// checkKinds fails for a kind of config entry that users can write, unless events have written and deleted one.
func (w *meshWorld) checkKinds() {
	for _, k := range entry.Kinds {
		if k.System == "" && k.Name != "sameness-group" && !(w.changed["write "+k.Name] && w.changed["delete "+k.Name]) {
			w.t.Errorf("no event writes and deletes a %s: add them to entrySeries", k.Name)
		}
	}
}

func (w *meshWorld) entrySeries() []meshSeries {
	return []meshSeries{
		{"defaults", w.defaultsEvents()},
		{"failover", w.failoverEvents()},
		{"routing", w.routingEvents()},
		{"intentions", w.intentionEvents()},
		{"listeners", w.listenerEvents()},
		{"exports", w.exportEvents()},
		{"other-entries", []meshEvent{
			{name: "entries that no proxy uses are written", do: w.writes(
				`{"Kind":"jwt-provider","Name":"idp","Issuer":"idp","JSONWebKeySet":{"Local":{"Filename":"/keys.json"}}}`,
				`{"Kind":"rate-limit","Name":"global","Config":{"Priority":true,"ReadRate":10000}}`,
				`{"Kind":"control-plane-request-limit","Name":"all","Mode":"enforcing","ReadRate":10000}`,
				`{"Kind":"history","Name":"global","MaxAge":"1h"}`)},
			{name: "these entries are deleted",
				do: w.deletes("jwt-provider/idp", "rate-limit/global", "control-plane-request-limit/all", "history/global")},
		}},
	}
}

// defaultsEvents change each cluster of the callers. The default protocol applies to no service that they call: those of
// the federation have their own, and those of the peers speak TCP.
func (w *meshWorld) defaultsEvents() []meshEvent {
	return []meshEvent{
		{name: "service-defaults limit the upstreams", do: w.writes(`{"Kind":"service-defaults","Name":"web",
			"UpstreamConfig":{"Defaults":{"Limits":{"MaxConnections":500}}}}`)},
		{name: "the service-defaults are deleted", do: w.deletes("service-defaults/web")},
		{name: "proxy-defaults make HTTP the default",
			do: w.writes(`{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`)},
		{name: "the proxy-defaults are deleted", do: w.deletes("proxy-defaults/global")},
		{name: "a mesh entry sets outgoing TLS", do: w.writes(`{"Kind":"mesh","TLS":{"Outgoing":{"TLSMinVersion":"TLSv1_2"}}}`)},
		{name: "the mesh entry is deleted", do: w.deletes("mesh/mesh")},
	}
}

func (w *meshWorld) failoverEvents() []meshEvent {
	failover := func(targets string) func() {
		return w.writes(`{"Kind":"service-resolver","Name":"db","Failover":{"*":{"Targets":[` + targets + `]}}}`)
	}
	const abroad = `{"Service":"` + viaDCNone + `","Datacenter":"dc2"}`
	return []meshEvent{
		{name: "a resolver adds a failover", do: failover(abroad)},
		{name: "the failover gets another target", do: failover(`{"Service":"bank"},` + abroad)},
		{name: "the failover is deleted", do: w.deletes("service-resolver/db")},
	}
}

func (w *meshWorld) routingEvents() []meshEvent {
	losses := w.drains(1, "only without any of these entries, a sidecar's routes are a part of Envoy's filter chain", viaHTTP)
	return []meshEvent{
		{name: "a resolver defines subsets", losses: losses, do: w.writes(`{"Kind":"service-resolver","Name":"api",
			"DefaultSubset":"a","Subsets":{"a":{"OnlyPassing":true},"b":{"OnlyPassing":true},"c":{"OnlyPassing":true}}}`)},
		{name: "a splitter is written", do: w.writes(`{"Kind":"service-splitter","Name":"api",
			"Splits":[{"Weight":10,"ServiceSubset":"a"},{"Weight":90,"ServiceSubset":"b"}]}`)},
		{name: "a router is written", do: w.writes(`{"Kind":"service-router","Name":"api",
			"Routes":[{"Match":{"HTTP":{"PathPrefix":"/"}},"Destination":{"ServiceSubset":"c"}}]}`)},
		{name: "the router is deleted", do: w.deletes("service-router/api")},
		{name: "the splitter is deleted", do: w.deletes("service-splitter/api")},
		{name: "the resolver is deleted", losses: losses, do: w.deletes("service-resolver/api")},
	}
}

func (w *meshWorld) intentionEvents() []meshEvent {
	deny := func(source string) func() {
		return w.writes(`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"` + source + `","Action":"deny"}]}`)
	}
	passes := func(want bool) func() {
		return func() {
			p := w.paths[slices.IndexFunc(w.paths, func(p meshPath) bool { return p.name == viaTCP })]
			w.await("the intention is in force", func() string {
				err := p.call()
				return map[bool]string{false: fmt.Sprint("a call gets ", err)}[(err == nil) == want]
			})
		}
	}
	holds := w.quiet("the deny is known")
	holds.denies = viaTCP
	return []meshEvent{
		{name: "an intention denies another caller", do: deny("other"),
			losses: w.drains(1, "the intentions of a service are a part of Envoy's filter chain", viaTCP)},
		{name: "an intention denies the caller", do: inTurn(deny("web"), passes(false)),
			losses: []meshLoss{{paths: []string{viaTCP}, failed: untilKnown, cuts: 1, certain: true, why: "that is its purpose"}}},
		holds,
		{name: "the intention is deleted", do: inTurn(w.deletes("service-intentions/db"), passes(true)),
			losses: []meshLoss{{paths: []string{viaTCP}, failed: untilKnown, why: "the deny was in force"}}},
	}
}

// listenerEvents give the gateways more to do, and take it away again. An entry that a path needs cannot be deleted
// without a loss, so those of another gateway are.
func (w *meshWorld) listenerEvents() []meshEvent {
	port := func() int { return testcluster.FreePort(w.t) }
	certificates := func() {
		leaf := testcluster.Get[struct{ CertPEM, PrivateKeyPEM string }](w.dc1.client, "/v1/agent/connect/ca/leaf/shop")
		w.writes(fmt.Sprintf(`{"Kind":"inline-certificate","Name":"shop","Certificate":%q,"PrivateKey":%q}`,
			leaf.CertPEM, leaf.PrivateKeyPEM),
			`{"Kind":"file-system-certificate","Name":"shop","Certificate":"/shop.pem","PrivateKey":"/shop.key"}`)()
	}
	return []meshEvent{
		{name: "the ingress gateway gets a host, and so a new leaf", do: w.writes(w.ingressEntry(fmt.Sprintf(
			`,{"Port":%d,"Protocol":"http","TLS":{"Enabled":true},"Services":[{"Name":"api","Hosts":["shop.example"]}]}`, port())),
			`{"Kind":"ingress-gateway","Name":"other-ingress"}`)},
		{name: "the terminating gateway gets a service", do: w.writes(terminatingEntry(`,{"Name":"post"}`),
			`{"Kind":"terminating-gateway","Name":"other-terminating"}`)},
		{name: "the API gateway gets a listener and certificates", do: inTurn(certificates, w.writes(w.apiEntry(fmt.Sprintf(
			`,{"Name":"raw","Port":%d,"Protocol":"tcp","TLS":{"Certificates":[{"Kind":"inline-certificate","Name":"shop"}]}}`, port())),
			`{"Kind":"api-gateway","Name":"other-api","Listeners":[{"Name":"l","Port":1,"Protocol":"tcp"}]}`))},
		{name: "routes are written", do: w.writes(
			`{"Kind":"tcp-route","Name":"db","Parents":[{"Name":"api-gateway","SectionName":"raw"}],"Services":[{"Name":"db"}]}`,
			`{"Kind":"http-route","Name":"more","Parents":[{"Name":"api-gateway","SectionName":"main"}],
				"Rules":[{"Matches":[{"Path":{"Match":"prefix","Value":"/more"}}],"Services":[{"Name":"guarded"}]}]}`)},
		{name: "the routes are deleted", do: w.deletes("tcp-route/db", "http-route/more")},
		{name: "the gateways lose these additions", do: inTurn(w.writes(w.ingressEntry(""), terminatingEntry(""), w.apiEntry("")),
			w.deletes("ingress-gateway/other-ingress", "terminating-gateway/other-terminating", "api-gateway/other-api",
				"inline-certificate/shop", "file-system-certificate/shop"))},
	}
}

func (w *meshWorld) exportEvents() []meshEvent {
	losses := w.drains(1, "the roots of the peers that may call a service are a part of Envoy's filter chain", viaTCP)
	partner := func(more ...string) func() {
		return func() { w.partner.write(exportsEntry("dc1", append(more, viaPeerLocal, viaPeerRemote)...)) }
	}
	return []meshEvent{
		{name: "dc1 and a peer export another service", losses: losses,
			do: inTurn(w.writes(exportsEntry("partner", "db")), partner("news"))},
		{name: "these exports are deleted", losses: losses, do: inTurn(w.deletes("exported-services/default"), partner())},
	}
}
