package rpc

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
	"concord/catalog/entry"
)

// Calls about configuration entries travel inside strings, behind the kind, which says how to read them.
func init() {
	serves(map[string]method{
		"ConfigEntry.Get":    with(readEntry),
		"ConfigEntry.List":   with(listEntries),
		"ConfigEntry.Apply":  with(applyEntry),
		"ConfigEntry.Delete": with(deleteEntry),
	})
	type trustedCA entry.TrustedCA
	codec.Convert(func(ca entry.TrustedCA) trustedCA {
		if p, err := base64.StdEncoding.DecodeString(ca.InlineBytes); err == nil {
			ca.InlineBytes = string(p)
		}
		return trustedCA(ca)
	}, func(ca trustedCA) (entry.TrustedCA, error) { return entry.TrustedCA(ca), nil })
}

const entryRoute = "/v1/config/{kind}/{name}"

// sentEntry is an entry as agents read it.
func (c *call) sentEntry(stored *catalog.ConfigEntry) (any, error) {
	switch e := stored.Entry().(type) {
	case nil:
		return nil, fmt.Errorf("the %s entry %q was written by a newer release: upgrade this server",
			stored.Kind, stored.Name)
	case *entry.ProxyDefaults:
		protocol, _ := e.Config["protocol"].(string)
		return codec.Packed{codec.Record{e, codec.Field{Name: "Protocol", Value: protocol}}}, nil
	case *entry.APIGateway:
		if len(e.PlainInConsul()) > 0 { // any version makes an agent encrypt, and this one limits nothing
			e.TLS.TLSMaxVersion = "TLS_AUTO"
		}
		return e, nil
	case *entry.BoundAPIGateway:
		return c.sentBindings(e)
	default:
		return e, nil
	}
}

// sentBindings has the listeners whose settings the caller heeds.
func (c *call) sentBindings(e *entry.BoundAPIGateway) (any, error) {
	if slices.ContainsFunc(e.Guarded, func(l entry.BoundListener) bool { return l.KnownSince != "" }) {
		version, err := c.version()
		if err != nil {
			return nil, err
		}
		e.Listeners, e.Guarded = e.ForConsul(version)
	}
	services := map[catalog.ServiceName][]entry.Reference{}
	for name, routes := range e.Services {
		services[catalog.ServiceName{Name: name}] = routes
	}
	return struct {
		*entry.BoundAPIGateway
		Services map[catalog.ServiceName][]entry.Reference
	}{e, services}, nil
}

type entryName struct{ Kind, Name string }

func readEntry(c *call, r *entryName) (any, error) {
	v, err := c.Endpoint("GET "+entryRoute, r.Kind+"/"+r.Name, nil, nil)
	if missing(err) {
		return codec.Packed{"", c.Meta()}, nil
	}
	if err != nil {
		return nil, err
	}
	e, err := c.sentEntry(v.(*catalog.ConfigEntry))
	return codec.Packed{r.Kind, e, c.Meta()}, err
}

func listEntries(c *call, r *entryName) (any, error) {
	if _, err := entry.Find(r.Kind); err != nil {
		return nil, err
	}
	v, err := c.Endpoint("GET "+entryRoute, r.Kind, c.params(), nil)
	stored, _ := v.([]*catalog.ConfigEntry)
	list := make([]any, len(stored))
	for i := 0; i < len(list) && err == nil; i++ {
		list[i], err = c.sentEntry(stored[i])
	}
	return codec.Packed{len(list), r.Kind, codec.Record{codec.Field{Name: "Kind", Value: r.Kind},
		codec.Field{Name: "Entries", Value: list}, c.Meta()}}, err
}

// entryChange is a write. The entry has no type yet, so that the endpoint can refuse fields that it does not know.
type entryChange struct {
	kind   *entry.Kind
	fields map[string]any
	cas    string // the index that the entry must have; empty: any
}

func unpackChange(packed []byte) (ch entryChange, err error) {
	var kind string
	var r struct {
		Op    string
		Entry any
	}
	if err := codec.Decode(packed, &kind, &r); err != nil {
		return ch, badArguments(err)
	}
	if inner, is := r.Entry.(string); is { // proxy-defaults
		if err := codec.Decode([]byte(inner), &r.Entry); err != nil {
			return ch, badArguments(err)
		}
	}
	if ch.fields, _ = r.Entry.(map[string]any); ch.fields == nil {
		return ch, badArguments(errors.New("the request has no config entry"))
	}
	switch r.Op {
	case "upsert-cas", "delete-cas":
		index, _ := ch.fields["ModifyIndex"].(int64)
		ch.cas = strconv.FormatInt(index, 10)
	case "", "upsert", "delete":
	default:
		return ch, fmt.Errorf("invalid operation on a config entry: %.32q", r.Op)
	}
	ch.kind, err = entry.Find(kind)
	return ch, err
}

func applyEntry(c *call, packed *[]byte) (any, error) {
	ch, err := unpackChange(*packed)
	if err != nil {
		return nil, err
	}
	ch.fields["Kind"] = ch.kind.Name                  // some types have no field for it
	for _, name := range []string{"Hash", "Status"} { // the servers say these
		delete(ch.fields, name)
	}
	if ch.kind.Name == "http-route" {
		if version, _ := c.version(); entry.CompareVersions(version, "2.0") < 0 {
			dropWeights(ch.fields)
		}
	}
	return c.Endpoint("PUT /v1/config", "", c.params("cas", ch.cas), ch.fields)
}

// dropWeights leaves out the weights of each rule that has only zeros. Before Consul 2, that meant equal shares.
func dropWeights(route map[string]any) {
	within := func(of map[string]any, field string) (all []map[string]any) {
		list, _ := of[field].([]any)
		for _, v := range list {
			if fields, ok := v.(map[string]any); ok {
				all = append(all, fields)
			}
		}
		return all
	}
	for _, rule := range within(route, "Rules") {
		services := within(rule, "Services")
		if !slices.ContainsFunc(services, func(s map[string]any) bool { return s["Weight"] != int64(0) }) {
			for _, s := range services {
				delete(s, "Weight")
			}
		}
	}
}

func deleteEntry(c *call, packed *[]byte) (any, error) {
	ch, err := unpackChange(*packed)
	if err != nil {
		return nil, err
	}
	name, _ := ch.fields["Name"].(string)
	v, err := c.Endpoint("DELETE "+entryRoute, ch.kind.Name+"/"+cmp.Or(name, ch.kind.Only), c.params("cas", ch.cas), nil)
	return struct{ Deleted bool }{v != false}, err
}
