package catalogtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/internal/some"
	"concord/catalog/level"
)

// entryFields has variants of each kind of config entry that clients can write. $to stands for a service, $any for a
// service or all, $subset for one of its subsets or none, and $peer for a peer.
var entryFields = map[string][]string{
	"proxy-defaults": {`"Config":{"protocol":"http"}`, `"Config":{}`,
		`"Config":{"protocol":"http"},"MeshGateway":{"Mode":"local"}`},
	"service-defaults": {`"Protocol":"http"`, `"Protocol":"tcp"`, `"ExternalSNI":"x.example","Protocol":"http"`,
		`"Destination":{"Addresses":["x.example"],"Port":443}`},
	"service-resolver": {`"Subsets":{"v1":{}}`, `"Subsets":{"v1":{}},"DefaultSubset":"v1"`,
		`"Redirect":{"Service":$to,"ServiceSubset":$subset}`, `"Redirect":{"Service":$to,"Datacenter":"dc2"}`,
		`"Failover":{"*":{"Targets":[{"Service":$to,"ServiceSubset":$subset},{"Datacenter":"dc1"}]}}`},
	"service-splitter": {`"Splits":[{"Weight":100,"Service":$to,"ServiceSubset":$subset}]`},
	"service-router":   {`"Routes":[{"Destination":{"Service":$to,"ServiceSubset":$subset}},{}]`},
	"service-intentions": {`"Sources":[{"Name":$any,"Action":"allow"}]`,
		`"Sources":[{"Name":$to,"Peer":$peer,"Action":"deny"}]`},
	"ingress-gateway": {`"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":$any}]}]`,
		`"Listeners":[{"Port":81,"Protocol":"tcp","Services":[{"Name":$to}]}]`},
	"terminating-gateway": {`"Services":[{"Name":$any}]`, `"Services":[{"Name":$to},{"Name":"*"}]`},
	"exported-services":   {`"Services":[{"Name":$any,"Consumers":[{"Peer":$peer}]}]`},
	"api-gateway": {`"Listeners":[{"Name":"l","Port":80,"Protocol":"http"}]`,
		`"Listeners":[{"Name":"l","Port":80,"Protocol":"tcp",` +
			`"TLS":{"Certificates":[{"Kind":"file-system-certificate","Name":$to}]}}]`},
	"http-route":              {`"Parents":[{"Kind":"api-gateway","Name":$to}],"Rules":[{"Services":[{"Name":"web"}]}]`},
	"tcp-route":               {`"Parents":[{"Kind":"api-gateway","Name":$to}],"Services":[{"Name":"db"}]`},
	"inline-certificate":      {`"Certificate":$to,"PrivateKey":"key"`},
	"file-system-certificate": {`"Certificate":$to,"PrivateKey":"key"`},
	"jwt-provider":            {`"Issuer":$to`},
	"mesh":                    {`"TransparentProxy":{"MeshDestinationsOnly":true}`, `"Meta":{"a":$to}`},
	entry.KindRateLimit:       {`"Config":{"ReadRate":100}`, `"Config":{}`},
	entry.KindRequestLimit:    {`"Mode":"disabled"`, `"Mode":"permissive"`},
	entry.KindHistory:         {`"MaxAge":"1m"`, `"MaxAge":"1h"`, `"ExcludePrefixes":["a/b"]`, `"Enabled":false`},
}

// Routing draws a change of the entries that the discovery chains of some services consist of. Many contradict others.
func (g *Generator) Routing(services ...string) catalog.Command {
	kind := pick(g, "proxy-defaults", "service-defaults", "service-resolver", "service-resolver", "service-splitter",
		"service-router")
	return g.writeOrDelete(g.configEntry(kind, services))
}

func (g *Generator) entryChange() catalog.Command {
	kind := pick(g, slices.Sorted(maps.Keys(entryFields))...)
	switch g.intn(14) {
	case 0, 1, 2, 3:
		return g.Routing(meshNames...)
	case 4, 5:
		kind = pick(g, catalog.KindTerminatingGateway, catalog.KindIngressGateway, "exported-services", "service-intentions")
	case 6:
		kind = pick(g, catalog.KindAPIGateway, "http-route", "tcp-route")
	case 7:
		bind := &catalog.BindGateways{}
		for _, e := range list[catalog.ConfigEntry](g, &catalog.BindingsQuery{Now: some.Time}) {
			bind.Entries = append(bind.Entries, *e)
		}
		return bind
	case 8:
		there := record[catalog.ConfigChanges](g, &catalog.ConfigChangesQuery{Knows: level.Newest}).There
		changes := catalog.ConfigChanges{Entries: []catalog.ConfigEntry{g.configEntry(kind, meshNames)},
			There: slices.DeleteFunc(slices.Clone(there), func(string) bool { return g.oneIn(8) })}
		return changes.Commands()[0]
	}
	return g.writeOrDelete(g.configEntry(kind, meshNames))
}

func (g *Generator) configEntry(kind string, services []string) catalog.ConfigEntry {
	name, to := pick(g, services...), pick(g, services...)
	if k, err := entry.Find(kind); err == nil && k.Only != "" {
		name = k.Only
	}
	fields := strings.NewReplacer("$to", `"`+to+`"`, "$any", `"`+pick(g, to, to, "*")+`"`,
		"$subset", pick(g, `""`, `""`, `"v1"`), "$peer", `"`+pick(g, peers...)+`"`).Replace(pick(g, entryFields[kind]...))
	text := fmt.Sprintf(`{"Kind":%q,"Name":%q,%s}`, kind, name, fields)
	w := catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: kind, Name: name, Text: text}}
	_ = catalog.Prepare(&w) // It fills in the defaults. An entry that it refuses may still be in an older log.
	return w.Entry
}

func (g *Generator) writeOrDelete(e catalog.ConfigEntry) catalog.Command {
	old := existing(g, &catalog.ConfigEntriesQuery{Kind: e.Kind, Name: e.Name, One: true}, e)
	if e.ModifyIndex = g.expected(old.ModifyIndex); g.oneIn(4) {
		return &catalog.DeleteConfigEntry{Kind: e.Kind, Name: e.Name, CAS: g.oneIn(4), Index: e.ModifyIndex}
	}
	return &catalog.WriteConfigEntry{Entry: e, CAS: g.oneIn(4), AnyBehindTCP: g.oneIn(2)}
}
