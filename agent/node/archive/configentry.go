package archive

import (
	"errors"
	"reflect"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/msgpack"
)

// A configuration entry is a string: its kind, and a map whose field Entry has the fields. For proxy-defaults, those
// are in a string of their own.

const proxyDefaults = "proxy-defaults"

// change is what Consul writes into its log for an entry.
type change struct {
	Datacenter string
	Entry      any
	Op         string
	Token      string
}

func appendConfigEntry(p []byte, e *catalog.ConfigEntry) []byte {
	c := change{Entry: e.Entry()}
	if e.Kind == proxyDefaults {
		c.Entry = string(appendValue(nil, reflect.ValueOf(c.Entry)))
	}
	text := appendValue(msgpack.AppendString(nil, e.Kind), reflect.ValueOf(c))
	return msgpack.AppendString(p, string(text))
}

// allProxies is proxy-defaults as Consul has it. The protocol is there once more, taken from Config.
type allProxies struct {
	*entry.ProxyDefaults
	Protocol string
}

var errNoEntry = errors.New("a config entry without fields")

func takeConfigEntry(value []byte) ([]catalog.Portable, error) {
	outer := decoder{}
	outer.P = value
	d := decoder{}
	d.P = outer.text()
	name := string(d.text())
	if outer.Err != nil || d.Err != nil {
		return nil, errNoEntry
	}
	if name == entry.Bound { // the servers make it of the others
		return nil, nil
	}
	kind, err := entry.Find(name)
	if err != nil {
		return nil, ErrUnserved
	}
	var fields []byte
	for range d.count(d.Map()) {
		key, all := string(d.text()), d.P
		if d.Skip(1); key == "Entry" && d.Err == nil {
			fields = all[:len(all)-len(d.P)]
		}
	}
	e := kind.New()
	var to any = e
	if all, ok := e.(*entry.ProxyDefaults); ok {
		inner := decoder{}
		inner.P = fields
		fields, to = inner.text(), &allProxies{ProxyDefaults: all}
	}
	if err := decode(fields, to); err != nil {
		return nil, err
	}
	e.ID().Kind = name // some types of Consul have no field for it
	at := catalog.RaftIndex{CreateIndex: e.ID().CreateIndex, ModifyIndex: e.ID().ModifyIndex}
	hash := e.ID().Hash
	var status string
	if hasRouteStatus(e) {
		if status, err = entry.StatusOf(e); err != nil {
			return nil, err
		}
	}
	if err := entry.Restore(e); err != nil {
		return nil, err
	}
	record, err := catalog.NewConfigEntry(e)
	if err != nil {
		return nil, err
	}
	record.RaftIndex, record.Status = at, status
	record.KeepHash(hash)
	return []catalog.Portable{record}, nil
}

// hasRouteStatus tells whether an entry is a route with a status. That shows which of two routes a listener has served.
func hasRouteStatus(e entry.Entry) bool {
	switch r := e.(type) {
	case *entry.TCPRoute:
		return len(r.Status.Conditions) > 0
	case *entry.HTTPRoute:
		return len(r.Status.Conditions) > 0
	}
	return false
}
