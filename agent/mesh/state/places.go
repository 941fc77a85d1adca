package state

import (
	"cmp"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"concord/catalog"
	"concord/internal/text/decode"
)

// Binding has the settings in the Config of a gateway that say where it listens.
type Binding struct {
	NoDefaultBind       bool                              `mapstructure:"envoy_gateway_no_default_bind"`
	BindTaggedAddresses bool                              `mapstructure:"envoy_gateway_bind_tagged_addresses"`
	BindAddresses       map[string]catalog.ServiceAddress `mapstructure:"envoy_gateway_bind_addresses"`
}

// Binding reads those settings. Each also has an older name, which counts if the usual one is missing. Beside an error,
// it returns the settings that are well-formed.
func (r *Registration) Binding() (b Binding, err error) {
	config := map[string]any{}
	for name, value := range r.Config.Config {
		rest, old := strings.CutPrefix(name, "envoy_mesh_gateway_")
		if usual := "envoy_gateway_" + rest; old && r.Config.Config[usual] == nil {
			config[usual] = value
		} else if value != nil {
			config[name] = value
		}
	}
	_, err = decode.Options{Weak: true, AnySpelling: true, Hooks: []decode.Hook{AddressBlocks}}.Into(&b, config)
	return b, err
}

// AddressBlocks is the decode.Hook for an address in a list of its own. Programs that turn HCL into JSON write each
// block so.
func AddressBlocks(from, to reflect.Type, v any) (any, error) {
	if list := reflect.ValueOf(v); to == reflect.TypeFor[catalog.ServiceAddress]() && from.Kind() == reflect.Slice &&
		list.Len() == 1 {
		return list.Index(0).Interface(), nil
	}
	return v, nil
}

// Place is an address that a gateway listens at.
type Place struct {
	Name string
	Own  bool // it is the default address. Only that one may have an empty host, which stands for all.
	catalog.ServiceAddress
}

// ErrNowhere is about a gateway whose settings leave it no address.
var ErrNowhere = errors.New("envoy_gateway_no_default_bind leaves the gateway no address to listen on: " +
	"remove it, or set envoy_gateway_bind_addresses")

// Places are where a gateway listens, each once. own is its default address. They are valid beside an error, too.
func (r *Registration) Places(own catalog.ServiceAddress) (all []Place, err error) {
	b, err := r.Binding()
	if !b.NoDefaultBind {
		all = []Place{{"default", true, own}}
	}
	add := func(named map[string]catalog.ServiceAddress) {
		for _, name := range slices.Sorted(maps.Keys(named)) {
			at := named[name]
			at.Address = cmp.Or(at.Address, r.Everywhere())
			if !slices.ContainsFunc(all, func(p Place) bool { return p.Port == at.Port && r.sameHost(p.Address, at.Address) }) {
				all = append(all, Place{Name: name, ServiceAddress: at})
			}
		}
	}
	if b.BindTaggedAddresses {
		add(r.TaggedAddresses)
	}
	add(b.BindAddresses)
	if len(all) == 0 {
		err = cmp.Or(err, ErrNowhere)
	}
	return all, err
}

// EntranceHosts are where an ingress gateway or API gateway listens, each once. Its config entry has the ports, so those
// of its places do not count.
func (r *Registration) EntranceHosts() (hosts []string, err error) {
	var s struct{ BindAddress string }
	// Each proxy has this setting, so whoever reads the others reports a malformed one.
	decode.Options{Weak: true, AnySpelling: true}.Into(&s, r.Config.Config)
	places, err := r.Places(catalog.ServiceAddress{Address: cmp.Or(s.BindAddress, r.Address)})
	for _, p := range places {
		if !slices.ContainsFunc(hosts, func(host string) bool { return r.sameHost(host, p.Address) }) {
			hosts = append(hosts, p.Address)
		}
	}
	return hosts, err
}

func (r *Registration) sameHost(a, b string) bool {
	return cmp.Or(a, r.Everywhere()) == cmp.Or(b, r.Everywhere())
}
