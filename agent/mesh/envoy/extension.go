package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	lua "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"concord/catalog"
	"concord/catalog/entry"
)

// extension changes what an Envoy gets otherwise.
type extension struct {
	*entry.EnvoyExtension
	common

	global        bool       // it comes from proxy-defaults
	unreadable    bool       // nobody knows what it is for
	failedPatches directions // those of the patches that could not be applied
}

// common are the arguments that all extensions have.
type common struct {
	ProxyType     string // the kind of proxies that it is for
	ListenerType  string // inbound or outbound
	Listener      string // an old name of that
	InsertOptions position
}

// direction is the one that the arguments name, in lower case.
func (c *common) direction() string { return strings.ToLower(cmp.Or(c.ListenerType, c.Listener)) }

// check tells why no proxy has what the extension is for.
func (c *extension) check() error {
	kinds := []string{"", catalog.KindProxy, catalog.KindAPIGateway, catalog.KindIngressGateway,
		catalog.KindTerminatingGateway, catalog.KindMeshGateway}
	if !slices.Contains(kinds, c.ProxyType) {
		return fmt.Errorf("there is no ProxyType %s", c.ProxyType)
	}
	direction := c.direction()
	if !slices.Contains([]string{"", "inbound", "outbound"}, direction) &&
		(direction != "any" || c.Name != entry.ExtProcExtension) {
		return fmt.Errorf("there is no ListenerType %s", direction)
	}
	return nil
}

// tenancy are fields of Consul Enterprise, whose only value here is "default".
type tenancy struct{ Namespace, Partition string }

// arguments reads those of an extension. Unknown ones are ignored, as in Consul, except in a new entry with a server
// that decides about requests. After a typo it might not be asked, and all would pass.
func (b *builder) arguments(x *extension, to any) error {
	unknown, err := fillKnown(x.Arguments, to)
	if err != nil || !b.strict || !x.decides() || len(unknown) == 0 {
		return err
	}
	slices.Sort(unknown)
	return fmt.Errorf("it has no argument %s", strings.Join(unknown, ", "))
}

// missing refuses an extension that does nothing without an argument. Those that are stored stay as they are.
func (b *builder) missing(argument, value string) error {
	if b.strict && value == "" {
		return errors.New("it needs the argument " + argument)
	}
	return nil
}

// extensions are those that there are, by name.
var extensions = map[string]func(*builder, *extension) error{
	"builtin/lua":                 (*builder).runLua,
	entry.ExtAuthzExtension:       (*builder).askOutside,
	entry.ExtProcExtension:        (*builder).processOutside,
	wasmExtension:                 (*builder).runWasm,
	overrideExtension:             (*builder).override,
	"builtin/otel-access-logging": (*builder).logToCollector,
	// It is for those who call the service.
	lambdaExtension: func(*builder, *extension) error { return nil },
}

// extend changes the resources as the extensions of the service want it, one after the other.
func (b *builder) extend() {
	b.functions()
	for i, fields := range b.Registration.Config.EnvoyExtensions {
		if slices.Contains(b.omitted, i) {
			continue
		}
		x := extension{EnvoyExtension: &entry.EnvoyExtension{}, global: slices.Contains(b.Registration.GlobalExtensions, i)}
		err := fill(fields, x.EnvoyExtension)
		if err == nil {
			err = fill(x.Arguments, &x.common)
		}
		if x.unreadable = err != nil; err == nil && b.strict {
			err = x.check()
		}
		if err == nil && cmp.Or(x.ProxyType, catalog.KindProxy) != b.Registration.Kind {
			continue
		}
		if apply := extensions[x.Name]; err == nil && apply != nil {
			err = apply(b, &x)
		} else if err == nil {
			err = errors.New("there is no such extension")
		}
		if err != nil && !b.idle(&x) && b.note(err, "the extension %s of %s", x.Name, b.Registration.ID) && x.Required {
			b.shut(&x)
		}
	}
}

// runLua runs a script for each request.
func (b *builder) runLua(x *extension) error {
	var a struct {
		common
		Script string
	}
	if err := errors.Join(b.arguments(x, &a), b.missing("Script", a.Script)); err != nil {
		return err
	}
	f := b.filter("envoy.filters.http.lua", &lua.Lua{DefaultSourceCode: inline(a.Script)})
	return b.insert(x, f, nil, "")
}

// insert puts a filter into the listeners that an extension is for: one for requests where there are requests, else one
// for connections, which usually goes before another filter; "": it comes first. Either may be nil.
func (b *builder) insert(x *extension, request *hcm.HttpFilter, connection *listener.Filter, before string) error {
	err := b.eachChain(x, func(c *listener.FilterChain) (fits bool, err error) {
		if m, at := manager(c); m != nil && request != nil {
			m.HttpFilters, err = put(m.HttpFilters, request, x.InsertOptions.or("envoy.filters.http.router"))
			c.Filters[at] = b.network(c.Filters[at].Name, m)
			return true, err
		} else if m == nil && connection != nil {
			c.Filters, err = put(c.Filters, connection, x.InsertOptions.or(before))
			return true, err
		}
		return false, nil
	})
	if errors.Is(err, errNoListener) && connection == nil && b.forOtherProtocol(x, true) {
		return nil
	}
	return err
}

// eachChain calls a function for the filter chains that an extension is for. It fails if none fits.
func (b *builder) eachChain(x *extension, change func(*listener.FilterChain) (fits bool, err error)) error {
	some := false
	var errs []error
	for _, l := range b.listenersFor(x) {
		for _, c := range chainsOf(l) {
			fits, err := change(c)
			some, errs = some || fits, append(errs, err)
		}
	}
	if !some && !b.anyProtocol {
		errs = append(errs, errNoListener)
	}
	return errors.Join(errs...)
}

// directionsFor are those of the listeners that an extension is for. Those of an API gateway lead into the mesh, but
// for servers that decide about requests they are where these come in.
func (b *builder) directionsFor(x *extension) directions {
	if x.direction() == "any" && x.Name == entry.ExtProcExtension || b.API != nil && x.decides() {
		return inward | outward
	}
	return directionOf(x.direction())
}

// listenersFor are the listeners that an extension is for.
func (b *builder) listenersFor(x *extension) (all []*listener.Listener) {
	wanted := b.directionsFor(x)
	for _, m := range b.out[TypeURL(&listener.Listener{})] {
		l, _ := m.(*listener.Listener)
		if (wanted == inward|outward || declared(l) == wanted) && b.origins[idOf(l)].role != exposedRole {
			all = append(all, l)
		}
	}
	return all
}

// manager finds the filter of a chain that reads requests; nil: there are connections only.
func manager(c *listener.FilterChain) (m *hcm.HttpConnectionManager, at int) {
	for i, f := range c.Filters {
		m := &hcm.HttpConnectionManager{}
		if f.GetTypedConfig().MessageIs(m) && f.GetTypedConfig().UnmarshalTo(m) == nil {
			return m, i
		}
	}
	return nil, 0
}

// position says where a filter goes among others.
type position struct {
	Location   string
	FilterName string
}

// or is the position, or if there is none, the one before a filter; "": before all.
func (p position) or(before string) position {
	if p.Location == "" && before == "" {
		return position{Location: "First"}
	}
	return position{cmp.Or(p.Location, "BeforeFirstMatch"), cmp.Or(p.FilterName, before)}
}

// put puts a filter among others.
func put[F interface{ GetName() string }](all []F, f F, at position) ([]F, error) {
	var found []int
	for i, other := range all {
		if other.GetName() == at.FilterName {
			found = append(found, i)
		}
	}
	i := 0
	switch {
	case at.Location == "First":
	case at.Location == "BeforeLast":
		i = max(0, len(all)-1)
	case len(found) == 0:
		return all, errors.New("there is no filter " + at.FilterName)
	case at.Location == "BeforeFirstMatch":
		i = found[0]
	case at.Location == "AfterFirstMatch":
		i = found[0] + 1
	case at.Location == "BeforeLastMatch":
		i = found[len(found)-1]
	case at.Location == "AfterLastMatch":
		i = found[len(found)-1] + 1
	default:
		return all, errors.New("there is no location " + at.Location)
	}
	return slices.Insert(all, i, f), nil
}
