package command

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"concord/catalog"
)

// enroll registers a gateway.
func (f *envoyFlags) enroll(c *call, kind string) error {
	name := cmp.Or(f.service, kind)
	f.id = cmp.Or(f.id, name)
	lan, err := gatewayAddress(f.lan)
	if err != nil {
		return err
	}
	tagged, config := map[string]catalog.ServiceAddress{}, map[string]any{}
	if lan.Address != "" {
		tagged["lan"] = lan
	}
	if f.wan != "" {
		if tagged["wan"], err = gatewayAddress(f.wan); err != nil {
			return err
		}
	}
	var bound []catalog.ServiceAddress
	if len(f.binds) > 0 {
		binds := map[string]any{}
		for _, b := range f.binds {
			name, address, _ := strings.Cut(b, "=")
			at, err := gatewayAddress(address)
			if err != nil || address == "" {
				return fmt.Errorf("-bind-address %q: use the format NAME=IP:PORT", b)
			}
			binds[name], bound = at, append(bound, at)
		}
		config = map[string]any{"envoy_gateway_no_default_bind": true, "envoy_gateway_bind_addresses": binds}
	}
	body := map[string]any{"Kind": kind, "Name": name, "ID": f.id, "Address": lan.Address, "Port": lan.Port,
		"TaggedAddresses": tagged, "Proxy": map[string]any{"Config": config}, "Meta": gatewayMeta(f.exposeServers)}
	register := func(at catalog.ServiceAddress) error {
		if at.Port != 0 {
			body["Check"] = map[string]any{"Name": kind + " listening", "TCP": listens(at.Address, at.Port)["TCP"],
				"Interval": "10s", "DeregisterCriticalServiceAfter": f.reap}
		}
		return c.api.Put("/v1/agent/service/register", nil, body)
	}
	if err = register(f.responds(kind, lan, bound)); err == nil && kind == catalog.KindIngressGateway && !f.noCentral {
		err = f.followCentralProbe(c, lan, register)
	}
	if err != nil {
		return fmt.Errorf("Error registering service %q: %w", name, err)
	}
	if !f.bootstrap {
		c.ui.Output("Registered service: " + name)
	}
	return nil
}

// responds is the address at which the agent can check a gateway's Envoy. Its port is 0 if there is no such address: an API
// gateway listens only on the ports of its config entry, which may change at any time.
func (f *envoyFlags) responds(kind string, lan catalog.ServiceAddress, bound []catalog.ServiceAddress) catalog.ServiceAddress {
	switch ingress := kind == catalog.KindIngressGateway; {
	case kind == catalog.KindAPIGateway:
		return catalog.ServiceAddress{}
	case ingress && f.readyAddress != "" && f.readyPort != 0:
		return reachable(catalog.ServiceAddress{Address: f.readyAddress, Port: f.readyPort}, lan)
	case !ingress && lan.Address == "" && len(bound) > 0:
		return reachable(bound[0], lan)
	}
	return lan
}

// followCentralProbe registers an ingress gateway again if proxy-defaults moves its probe. Only the registration of a proxy
// reveals its central settings.
func (f *envoyFlags) followCentralProbe(c *call, lan catalog.ServiceAddress, register func(catalog.ServiceAddress) error) error {
	p, err := f.proxy(c)
	if err != nil {
		return err
	}
	ready, _ := p.Registration.Config.Config["envoy_ready_bind_addr"].(string)
	if host, port, err := hostPort(ready); err == nil { // the bootstrap configuration reports a malformed address
		return register(reachable(catalog.ServiceAddress{Address: host, Port: port}, lan))
	}
	return nil
}

// reachable gives a listener on all addresses the host of the gateway.
func reachable(listener, lan catalog.ServiceAddress) catalog.ServiceAddress {
	if listener.Address == "" || net.ParseIP(listener.Address).IsUnspecified() {
		listener.Address = lan.Address
	}
	return listener
}
