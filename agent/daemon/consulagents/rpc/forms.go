package rpc

import (
	"encoding/json"
	"reflect"
	"time"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
)

// The types of the catalog have the names of Consul's fields. These have other forms there.
func init() {
	codec.Convert(catalog.Proxy.Config, func(c catalog.ProxyConfig) (catalog.Proxy, error) { return c.Proxy(), nil })
	codec.Convert(toDefinition, fromDefinition)
	codec.Convert(func(s catalog.Settings) (object map[string]any) {
		_ = json.Unmarshal([]byte(s), &object) // nil if there are none
		return object
	}, func(object map[string]any) (catalog.Settings, error) {
		text, err := json.Marshal(object)
		return catalog.Settings(text), err
	})
}

// definition is that of a check. It has numbers where the catalog has text.
type definition struct {
	catalog.Probe
	Interval, Timeout, DeregisterCriticalServiceAfter time.Duration
}

// toDefinition is nil for most checks, which agents take for an empty one.
func toDefinition(d catalog.CheckDefinition) *definition {
	if d.Probe == nil {
		return nil
	}
	out := &definition{Probe: *d.Probe}
	out.Interval, _ = time.ParseDuration(d.Interval) // 0 if it is empty
	out.Timeout, _ = time.ParseDuration(d.Timeout)
	out.DeregisterCriticalServiceAfter, _ = time.ParseDuration(d.DeregisterCriticalServiceAfter)
	return out
}

func fromDefinition(d *definition) (catalog.CheckDefinition, error) {
	text := func(d time.Duration) string {
		if d == 0 {
			return ""
		}
		return d.String()
	}
	p := d.Probe
	p.Interval, p.Timeout = text(d.Interval), text(d.Timeout)
	p.DeregisterCriticalServiceAfter = text(d.DeregisterCriticalServiceAfter)
	if reflect.ValueOf(&p).Elem().IsZero() {
		return catalog.CheckDefinition{}, nil
	}
	return catalog.CheckDefinition{Probe: &p}, nil
}
