package bootstrap

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"concord/agent/mesh/envoy"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// Check tells why no proxy could work with a configuration entry, as envoy.Check does, or why no Envoy could start.
func Check(e entry.Entry) error { return CheckUpdate(nil, e) }

// CheckUpdate is Check for an entry that replaces a stored one, as envoy.CheckUpdate is.
func CheckUpdate(stored, e entry.Entry) error {
	if err := envoy.CheckUpdate(stored, e); err != nil {
		return err
	}
	if err := starts(e); err != nil && fmt.Sprint(starts(stored)) != err.Error() {
		return err
	}
	return nil
}

// starts tells why no Envoy could start with the proxy-defaults.
func starts(e entry.Entry) error {
	d, ok := e.(*entry.ProxyDefaults)
	if !ok {
		return nil
	}
	config := maps.Clone(d.Config)
	delete(config, "envoy_telemetry_collector_bind_socket_dir") // other programs that start Envoys have a collector
	for _, name := range []string{"envoy_statsd_url", "envoy_dogstatsd_url"} {
		if text, _ := config[name].(string); strings.Contains(text, "$") {
			delete(config, name) // only the machine of the Envoy knows its variables
		}
	}
	o := &Options{Agent: Agent{Address: "127.0.0.1:8502"}, Admin: "127.0.0.1:19000", Central: true,
		Proxy: &state.Proxy{Registration: state.Registration{Config: catalog.ProxyConfig{Config: config}}}}
	_, err := o.JSON()
	if text, _ := config["envoy_bootstrap_json_tpl"].(string); errors.Is(err, errNoJSON) && strings.Contains(text, "{{") {
		return nil // with the values of a real Envoy it may be JSON
	}
	if err != nil {
		return fmt.Errorf("Config: no Envoy could start with it: %w", err)
	}
	return nil
}
