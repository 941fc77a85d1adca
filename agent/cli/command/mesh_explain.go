package command

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/catalog/entry"
)

// explainer says in words how one service reaches another.
type explainer struct {
	*call
	source, destination string
	chain               *entry.Chain
	allowed             bool
	serves              bool // an instance is healthy
}

func (e *explainer) say(format string, args ...any) { e.ui.Output(fmt.Sprintf(format, args...)) }

func explainConnection(c *call) error {
	if len(c.args) != 2 {
		return missing("Must specify two services: source and destination")
	}
	source, destination, err := localPair(c.nameToRead(c.args[0]), c.nameToRead(c.args[1]))
	if err != nil {
		return badUsage("This command explains only connections within this cluster. For a peer's service, use " +
			"'intention get'")
	}
	e := &explainer{call: c, source: source, destination: destination}
	var answer struct{ Chain *entry.Chain }
	if err := c.api.Get("/v1/discovery-chain/"+e.destination, nil, &answer); err != nil {
		return fmt.Errorf("Error reading the discovery chain of %s: %w", e.destination, err)
	}
	e.chain = answer.Chain
	for _, step := range []func() error{e.permission, e.routing, e.instances, e.certificates} {
		if err := step(); err != nil {
			return err
		}
	}
	if !e.allowed || !e.serves {
		return exit(1)
	}
	return nil
}

// permission tells whether the services may connect, and which intention says so.
func (e *explainer) permission() error {
	var all map[string][]struct {
		intention
		Permissions []*entry.Permission
	}
	query := url.Values{"by": {"destination"}, "name": {e.destination}}
	if err := e.api.Get(intentionsPath+"/match", query, &all); err != nil {
		return fmt.Errorf("Error reading intentions: %w", err)
	}
	for _, i := range all[e.destination] {
		if i.SourcePeer != "" || i.SourceName != "*" && !strings.EqualFold(i.SourceName, e.source) {
			continue
		}
		about := fmt.Sprintf("the intention %s => %s", i.SourceName, i.DestinationName)
		switch {
		case len(i.Permissions) > 0:
			e.allowed = true
			e.say("%s may connect to %s, and %s authorizes each request:", e.source, e.destination, about)
			for n, p := range i.Permissions {
				e.say("  %d. %s if %s", n+1, p.Action, permissionInWords(p))
			}
			e.say("  For other requests, the default policy applies.")
		case i.Action == "allow":
			e.allowed = true
			e.say("%s may connect to %s, because %s allows it.", e.source, e.destination, about)
		default:
			e.say("%s may NOT connect to %s, because %s denies it.\n  To allow it: intention create -replace %[1]s %[2]s",
				e.source, e.destination, about)
		}
		return nil
	}
	var answer struct{ Allowed bool }
	if err := e.api.Get(intentionsPath+"/check", between(e.source, e.destination), &answer); err != nil {
		return fmt.Errorf("Error checking the connection: %w", err)
	}
	if e.allowed = answer.Allowed; e.allowed {
		e.say("%s may connect to %s, because no intention matches, and the default is to allow.", e.source,
			e.destination)
		return nil
	}
	e.say("%s may NOT connect to %s, because no intention matches, and the default is to deny.\n  To allow it: "+
		"intention create %[1]s %[2]s", e.source, e.destination)
	return nil
}

func permissionInWords(p *entry.Permission) string {
	h := p.HTTP
	if h == nil {
		return "it is any request"
	}
	words := pathInWords(h.PathExact, h.PathPrefix, h.PathRegex)
	for _, want := range h.Header {
		words = append(words, headerInWords(want.Name, want.Present, want.Invert, want.Exact, want.Prefix, want.Suffix,
			want.Contains, want.Regex))
	}
	return andMethods(words, h.Methods)
}

func pathInWords(exact, prefix, regex string) (words []string) {
	switch {
	case exact != "":
		return []string{"the path is " + exact}
	case prefix != "" && prefix != "/":
		return []string{"the path begins with " + prefix}
	case regex != "":
		return []string{"the path matches " + regex}
	}
	return nil
}

func headerInWords(name string, present, invert bool, exact, prefix, suffix, contains, regex string) string {
	words := "is present"
	for _, form := range [][2]string{{"is", exact}, {"begins with", prefix}, {"ends with", suffix}, {"contains", contains},
		{"fits", regex}} {
		if !present && form[1] != "" {
			words = form[0] + " " + strconv.Quote(form[1])
		}
	}
	if invert {
		return "it is false that the header " + name + " " + words
	}
	return "the header " + name + " " + words
}

func andMethods(words, methods []string) string {
	if len(methods) > 0 {
		words = append(words, "the method is "+strings.Join(methods, " or "))
	}
	if len(words) == 0 {
		return "it is any request"
	}
	return strings.Join(words, " and ")
}

// routing tells where the chain leads requests.
func (e *explainer) routing() error {
	start := e.chain.Nodes[e.chain.StartNode]
	if start.Resolver != nil {
		e.say("\n%s uses %s. Connections go to %s.", e.destination, e.chain.Protocol, e.nodeInWords(start))
		return nil
	}
	e.say("\n%s uses %s. Requests are routed as follows:", e.destination, e.chain.Protocol)
	if len(start.Routes) == 0 {
		e.say("  %s", e.nodeInWords(start))
	}
	for i, r := range start.Routes {
		e.say("  %d. if %s: %s%s", i+1, routeInWords(r.Definition), e.nodeInWords(e.chain.Nodes[r.NextNode]),
			detailInWords(r.Definition.Destination))
	}
	return nil
}

func routeInWords(r *entry.Route) string {
	if r.Match == nil || r.Match.HTTP == nil {
		return "it is any request"
	}
	h := r.Match.HTTP
	words := pathInWords(h.PathExact, h.PathPrefix, h.PathRegex)
	for _, want := range h.Header {
		words = append(words, headerInWords(want.Name, want.Present, want.Invert, want.Exact, want.Prefix, want.Suffix, "",
			want.Regex))
	}
	for _, want := range h.QueryParam {
		words = append(words, strings.Replace(headerInWords(want.Name, want.Present, false, want.Exact, "", "", "",
			want.Regex), "header", "parameter", 1))
	}
	return andMethods(words, h.Methods)
}

func detailInWords(d *entry.RouteDestination) string {
	if d == nil {
		return ""
	}
	words := ""
	if d.PrefixRewrite != "" {
		words += ", with the path prefix rewritten to " + d.PrefixRewrite
	}
	if d.RequestTimeout > 0 {
		words += ", within " + time.Duration(d.RequestTimeout).String()
	}
	if d.NumRetries > 0 {
		words += fmt.Sprintf(", with up to %d retries", d.NumRetries)
	}
	return words
}

func (e *explainer) nodeInWords(n *entry.ChainNode) string {
	if len(n.Splits) > 0 {
		var parts []string
		for _, s := range n.Splits {
			parts = append(parts, fmt.Sprintf("%g %% to %s", s.Weight, e.nodeInWords(e.chain.Nodes[s.NextNode])))
		}
		return strings.Join(parts, ", ")
	}
	words := targetInWords(e.chain.Targets[n.Resolver.Target])
	if f := n.Resolver.Failover; f != nil {
		for _, id := range f.Targets {
			words += ", else " + targetInWords(e.chain.Targets[id])
		}
	}
	return words
}

func targetInWords(t *entry.ChainTarget) string {
	words := t.Service
	if t.ServiceSubset != "" {
		words += " (subset " + t.ServiceSubset + ")"
	}
	return words + " in " + cmp.Or(t.Datacenter, t.Peer)
}

// meshInstance is an instance as the health endpoints show it.
type meshInstance struct {
	Node    struct{ Node, Address string }
	Service struct {
		ID, Address string
		Port        int
	}
	Checks []struct{ Name, Status, Output string }
}

// instances lists those of each target.
func (e *explainer) instances() error {
	ids := []string{}
	for id := range e.chain.Targets {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		t := e.chain.Targets[id]
		query := url.Values{"dc": {t.Datacenter}}
		if t.Peer != "" {
			query = url.Values{"peer": {t.Peer}}
		}
		if t.Subset.Filter != "" {
			query.Set("filter", t.Subset.Filter)
		}
		var list []meshInstance
		if err := e.api.Get("/v1/health/connect/"+t.Service, query, &list); err != nil {
			return fmt.Errorf("Error reading the instances of %s: %w", targetInWords(t), err)
		}
		if len(list) == 0 && t.Peer != "" {
			e.say("\n%s exports no mesh instance of %s: check its exported-services config entry.", t.Peer,
				t.Service)
			continue
		}
		if len(list) == 0 {
			e.say("\n%s has no instance in the mesh: register one with a sidecar, connect { sidecar_service {} }.",
				targetInWords(t))
			continue
		}
		e.say("\nInstances of %s:", targetInWords(t))
		serves := e.list(list, t.Subset.OnlyPassing)
		passes, err := e.gateways(t)
		if err != nil {
			return err
		}
		e.serves = e.serves || serves && passes
	}
	return nil
}

// list shows instances, and tells whether one of them serves.
func (e *explainer) list(all []meshInstance, onlyPassing bool) (serves bool) {
	for _, i := range all {
		words := fmt.Sprintf("%s at %s on %s", i.Service.ID, net.JoinHostPort(cmp.Or(i.Service.Address, i.Node.Address),
			strconv.Itoa(i.Service.Port)), i.Node.Node)
		failing := ""
		for _, c := range i.Checks {
			if c.Status == "critical" || onlyPassing && c.Status != "passing" {
				failing = fmt.Sprintf("gets no connections, because the check %q is %s", c.Name, c.Status)
			}
		}
		serves = serves || failing == ""
		e.say("  %s: %s", words, cmp.Or(failing, "serves"))
	}
	return serves
}

// gateways shows which mesh gateways lead to a target in another datacenter, and tells whether connections get through.
func (e *explainer) gateways(t *entry.ChainTarget) (pass bool, err error) {
	here := e.chain.Datacenter
	way := map[string][]string{"local": {here, t.Datacenter}, "remote": {t.Datacenter}}[t.MeshGateway.Mode]
	if t.Peer != "" || t.Datacenter == here || way == nil {
		return true, nil
	}
	var all map[string][]meshInstance
	if err := e.api.Get("/v1/internal/federation-states/mesh-gateways", nil, &all); err != nil {
		return false, fmt.Errorf("Error reading the mesh gateways: %w", err)
	}
	pass = true
	for _, datacenter := range way {
		if len(all[datacenter]) == 0 {
			pass = false
			e.say("Connections have to pass a mesh gateway in %s, and there is none. Start one there:\n"+
				"  connect envoy -gateway mesh -register", datacenter)
			continue
		}
		e.say("Connections pass a mesh gateway in %s:", datacenter)
		pass = e.list(all[datacenter], false) && pass
	}
	return pass, nil
}

// certificates tells who the two sides are to each other.
func (e *explainer) certificates() error {
	var roots struct {
		TrustDomain string
		Roots       []struct {
			Name     string
			NotAfter time.Time
			Active   bool
		}
	}
	if err := e.api.Get("/v1/connect/ca/roots", nil, &roots); err != nil {
		return fmt.Errorf("Error reading the CA roots: %w", err)
	}
	uri := "spiffe://" + roots.TrustDomain + "/ns/default/dc/" + e.chain.Datacenter + "/svc/"
	e.say("\n%[1]s presents a certificate for %[2]s%[1]s\n%[3]s must present one for %[2]s%[3]s", e.source, uri,
		e.destination)
	for _, r := range roots.Roots {
		if r.Active {
			e.say("%q signs both, and is valid until %s.", r.Name, r.NotAfter.Format(time.DateOnly))
		}
	}
	return nil
}
