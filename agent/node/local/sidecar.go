package local

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"concord/catalog"
)

// A service may ask for a proxy of its own (Connect.SidecarService). The agent registers that as another service, and
// removes it with its parent (https://developer.hashicorp.com/consul/docs/connect/proxies/deploy-sidecar-services).

const (
	sidecarSuffix    = "-sidecar-proxy"
	sidecarListening = "Connect Sidecar Listening"
	// sidecarInterval is how often the agent looks whether a sidecar listens.
	sidecarInterval = 10 * time.Second
)

// Key is the ID that the service will have.
func (d *ServiceDefinition) Key() string { return cmp.Or(d.ID, d.Name) }

// SidecarID is the ID that the service's sidecar will have.
func (d *ServiceDefinition) SidecarID() string { return d.Key() + sidecarSuffix }

// SidecarName is the name that the service's sidecar will have. The definition must have one.
func (d *ServiceDefinition) SidecarName() string { return cmp.Or(d.Sidecar.Name, d.Name+sidecarSuffix) }

// Key is the ID that the check will have.
func (d *CheckDefinition) Key() string { return cmp.Or(d.ID, d.Name) }

// withSidecars returns prepared services, and behind each the sidecar that it asks for.
func (l *State) withSidecars(services []ServiceDefinition, fromConfig bool) ([]ServiceDefinition, error) {
	var all []ServiceDefinition
	for i, parent := range services {
		alone := parent
		alone.Sidecar = nil
		all = append(all, alone)
		if parent.Sidecar == nil {
			continue
		}
		s := sidecarOf(&parent, l.loopback())
		if err := s.faults(true); err != nil {
			return nil, invalid("Failed Validation: %v", err)
		}
		if err := l.portForSidecar(&s, all, services[i+1:]); err != nil {
			return nil, err
		}
		if len(s.Checks) == 0 {
			s.Checks = sidecarChecks(&parent, &s, l.loopback())
		}
		s, err := l.prepareService(s, fromConfig)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// loopback is the usual address of this machine for itself.
func (l *State) loopback() string {
	if l.cfg.IPv6 {
		return "::1"
	}
	return "127.0.0.1"
}

// sidecarOf fills in what the sidecar takes from its parent.
func sidecarOf(parent *ServiceDefinition, loopback string) ServiceDefinition {
	s := *parent.Sidecar
	s.ID, s.Name, s.SidecarOf = parent.SidecarID(), parent.SidecarName(), parent.ID
	fallback(&s.Kind, catalog.KindProxy)
	fallback(&s.Address, parent.Address)
	fallback(&s.Port, s.Ports.Default())
	fallback(&s.Locality, parent.Locality)
	if s.Token == nil {
		s.Token = parent.Token
	}
	if s.Tags == nil {
		s.Tags = parent.Tags
	}
	if s.Meta == nil {
		s.Meta = parent.Meta
	}
	proxy := s.Proxy.Config()
	fallback(&proxy.DestinationServiceName, parent.Name)
	fallback(&proxy.DestinationServiceID, parent.ID)
	fallback(&proxy.LocalServiceSocketPath, parent.SocketPath)
	if proxy.LocalServiceSocketPath == "" {
		fallback(&proxy.LocalServiceAddress, loopback)
		fallback(&proxy.LocalServicePort, cmp.Or(proxy.LocalServicePorts.Default(), parent.Port, parent.Ports.Default()))
		// With another number, the sidecar reaches the service in a way of its own, and the other numbers may be wrong.
		if len(proxy.LocalServicePorts) == 0 && proxy.LocalServicePort == parent.Ports.Default() {
			proxy.LocalServicePorts = parent.Ports
		}
	}
	s.Proxy = proxy.Proxy()
	return s
}

// sidecarChecks are those of a sidecar that has none: whether it listens, and how its parent is.
func sidecarChecks(parent, s *ServiceDefinition, loopback string) []CheckDefinition {
	alias := CheckDefinition{Name: "Connect Sidecar Aliasing " + parent.ID, AliasService: parent.ID}
	if s.Port == 0 {
		return []CheckDefinition{alias}
	}
	address := net.JoinHostPort(cmp.Or(s.Address, loopback), strconv.Itoa(s.Port))
	listens := CheckDefinition{Name: sidecarListening, TCP: address, Interval: sidecarInterval}
	return []CheckDefinition{listens, alias}
}

// listeningAt returns the host that a sidecar's default check dials, or "" for any other check.
func (d *CheckDefinition) listeningAt(sidecar *ServiceDefinition) string {
	host, port, _ := net.SplitHostPort(d.TCP)
	if sidecar.SidecarOf == "" || d.Name != sidecarListening || port != strconv.Itoa(sidecar.Port) {
		return ""
	}
	return host
}

// sidecarFallback is the second address of the default check of a sidecar that has no address, or "". Consul dials
// local_service_address and earlier releases dial loopback, so a proxy may listen on either. The definition keeps
// loopback for a rollback.
func (l *State) sidecarFallback(d *CheckDefinition) string {
	s := l.service(keyOf(d.ServiceID))
	if s == nil || s.def.Address != "" || d.listeningAt(&s.def) != l.loopback() {
		return ""
	}
	if host := s.def.Proxy.Config().LocalServiceAddress; host != "" && host != l.loopback() {
		return net.JoinHostPort(host, strconv.Itoa(s.def.Port))
	}
	return ""
}

// dropSidecars removes the proxies that were registered with a service. In earlier releases, its ID may have changed
// its case since.
func (l *State) dropSidecars(parent string) {
	l.forgetChecks(func(c standbyCheck) bool {
		s := l.standbyService(c.def.ServiceID)
		return s != nil && s.def.SidecarOf == parent
	})
	l.forgetServices(func(s standbyService) bool { return s.def.SidecarOf == parent })
	var sidecars []key
	for id, s := range l.services {
		if keyOf(s.def.SidecarOf) == keyOf(parent) {
			sidecars = append(sidecars, id)
		}
	}
	slices.Sort(sidecars)
	for _, id := range sidecars {
		if s := l.service(id); s != nil && !l.hasService(s.def.SidecarOf) {
			l.dropService(id)
		}
	}
}

// Unfit tells why the catalog has no place for a valid service, or for its sidecar. Consul starts with such definitions
// in its files, and then fails to register them again and again.
func (d *ServiceDefinition) Unfit(onServer bool) (service, sidecar error) {
	if onServer && keyOf(d.Key()) == catalog.ConsulServiceID {
		return errReserved, nil
	}
	if err := d.faults(false); err != nil || d.Sidecar == nil {
		return err, nil
	}
	parent := *d
	parent.ID = d.Key()
	s := sidecarOf(&parent, "127.0.0.1") // no fault depends on the address
	if err := s.Validate(); err != nil {
		return nil, err
	}
	return nil, s.faults(true)
}

// faults tells what is wrong with the part that the service has in the mesh. The port of a sidecar comes later.
func (d *ServiceDefinition) faults(portLater bool) error {
	if s := d.Sidecar; s != nil && s.ID != "" {
		return fault("A SidecarService cannot specify an ID as this is managed by the agent")
	} else if s != nil && s.Sidecar != nil {
		return fault("A SidecarService cannot have a nested SidecarService")
	}
	r := d.record()
	return r.Faults(portLater)
}

func fault(text string) error { return fmt.Errorf("1 error occurred:\n\t* %s\n\n", text) }

// inherited fills in what upstreams take from their proxy.
func inherited(proxy catalog.Proxy) catalog.Proxy {
	c := proxy.Config()
	others := false
	for i := range c.Upstreams {
		u := &c.Upstreams[i]
		if u.DestinationName == "*" {
			others = true
			continue
		}
		if fallback(&u.DestinationType, "service"); u.DestinationType == "service" {
			fallback(&u.MeshGateway.Mode, c.MeshGateway.Mode)
		}
	}
	if c.Mode == "transparent" && c.MeshGateway.Mode != "" && !others { // it catches connections to other services, too
		c.Upstreams = append(c.Upstreams, catalog.Upstream{DestinationName: "*", DestinationNamespace: "default",
			DestinationPartition: "default", Config: map[string]any{"mesh_gateway": c.MeshGateway},
			MeshGateway: c.MeshGateway, CentrallyConfigured: true})
	}
	return c.Proxy()
}
