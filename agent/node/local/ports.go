package local

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
)

// AssignedPorts are the ports that the agent has chosen, and that no saved definition has. They depend on the order of
// past registrations, and proxies go on listening on them while the agent restarts.
type AssignedPorts struct {
	Sidecars map[string]int `json:"sidecars,omitempty"` // by the IDs of the configuration's sidecars
	Exposed  map[string]int `json:"exposed,omitempty"`  // by the IDs of checks, in lower case
	// Shared are the ports of Sidecars that another service has asked for since, perhaps at another address.
	Shared []int `json:"shared,omitempty"`
	// Active depends on that order too, and decides which checks are exposed.
	Active ActiveRivals `json:"active,omitzero"`
	// Denied is here because no saved definition has it either.
	Denied DeniedClaims `json:"denied,omitzero"`
	// Tags are those of the configuration's services with EnableTagOverride, by their IDs, as their files last defined them.
	Tags map[string][]string `json:"tags,omitempty"`
}

func (p *AssignedPorts) empty() bool {
	return len(p.Sidecars)+len(p.Exposed)+len(p.Active.Services)+len(p.Active.Checks)+len(p.Tags) == 0 &&
		p.Denied.equal(DeniedClaims{})
}

// portsID is the ID of the only record of the kind PersistPorts.
const portsID = "ports"

// needsPort tells whether the agent chooses the port of a sidecar.
func (d *ServiceDefinition) needsPort() bool {
	return d.Port == 0 && d.Ports.Default() == 0 && d.SocketPath == ""
}

// portSet has the ports that are taken.
type portSet map[int]bool

// add takes the ports that these services and their sidecars name.
func (taken portSet) add(services ...ServiceDefinition) {
	for _, def := range services {
		taken[def.Port] = true
		for _, p := range def.Ports {
			taken[p.Port] = true
		}
		if def.Sidecar != nil {
			taken.add(*def.Sidecar)
		}
	}
}

// firstFree returns 0 if the range is full or disabled.
func (taken portSet) firstFree(low, high int) int {
	for port := low; inRange(port, low, high); port++ {
		if !taken[port] {
			return port
		}
	}
	return 0
}

func inRange(port, low, high int) bool { return 0 < low && low <= port && port <= high }

// takenPorts are those of all services but these.
func (l *State) takenPorts(except []string) portSet {
	taken := portSet{}
	for _, s := range l.services {
		if !s.deleted && !slices.Contains(except, s.def.ID) {
			taken.add(s.def)
		}
	}
	for _, s := range l.standbyServices {
		if !slices.Contains(except, s.def.ID) {
			taken.add(s.def)
		}
	}
	return taken
}

// portForSidecar chooses the least port of the range that no service has. A sidecar keeps the one that it has already.
// The earlier and later services are registered together with it. It shares a port with a later one only if the range
// is full, because such files have always been accepted, and work if the addresses differ.
func (l *State) portForSidecar(s *ServiceDefinition, earlier, later []ServiceDefinition) error {
	low, high := l.cfg.SidecarMinPort, l.cfg.SidecarMaxPort
	if !s.needsPort() {
		return nil
	}
	if low < 1 || high < low {
		return fmt.Errorf("no port provided for sidecar_service and auto-assignment disabled in config")
	}
	if old, _ := l.Service(s.ID); old.Service.ID == s.ID && inRange(old.Service.Port, low, high) {
		s.Port = old.Service.Port
		return nil
	}
	taken := l.takenPorts(nil)
	taken.add(earlier...)
	shared := taken.firstFree(low, high)
	taken.add(later...)
	if s.Port = cmp.Or(taken.firstFree(low, high), shared); s.Port == 0 {
		return fmt.Errorf("no port provided for sidecar_service and none left in the configured range [%d, %d]", low, high)
	}
	return nil
}

// savePorts has the assigned ports saved if they have changed.
func (l *State) savePorts() {
	p := AssignedPorts{Sidecars: map[string]int{}, Exposed: map[string]int{}, Active: l.activeRivals(),
		Denied: l.ports.Denied, Tags: l.definedTags()}
	l.tagsChanged = false
	if l.claimsChanged {
		p.Denied, l.claimsChanged = l.claims.denied(), false
	}
	var taken portSet
	if len(l.portless) > 0 {
		taken = l.takenPorts(l.portless)
	}
	for _, id := range l.portless {
		if s, _ := l.Service(id); s.Service.ID == id {
			port := s.Service.Port
			if taken[port] {
				p.Shared = append(p.Shared, port)
			}
			p.Sidecars[id], taken[port] = port, true
		}
	}
	for id, port := range l.reserved {
		p.Exposed[string(id)] = port
	}
	for id, e := range l.exposed {
		p.Exposed[string(id)] = e.port
	}
	if old := l.ports; !maps.Equal(p.Sidecars, old.Sidecars) || !maps.Equal(p.Exposed, old.Exposed) ||
		!slices.Equal(p.Shared, old.Shared) || !p.Active.equal(old.Active) || !p.Denied.equal(old.Denied) ||
		!maps.EqualFunc(p.Tags, old.Tags, slices.Equal) {
		l.ports = p
		l.persist(persistKey{PersistPorts, portsID})
	}
}

// restoreSidecarPorts replaces the ports that LoadConfigServices has chosen without knowing the disk. A sidecar gets
// its former port, unless that has been given to another service or has left the range meanwhile.
func (l *State) restoreSidecarPorts(p *Persisted) {
	low, high := l.cfg.SidecarMinPort, l.cfg.SidecarMaxPort
	former := map[string]int{}
	maps.Copy(former, p.Ports.Sidecars)
	for _, def := range p.Services { // A file may have replaced a registration.
		former[def.ID] = def.Port
	}
	taken, ports := l.takenPorts(l.portless), map[string]int{}
	for _, id := range l.portless {
		if port := former[id]; inRange(port, low, high) && (!taken[port] || slices.Contains(p.Ports.Shared, port)) {
			ports[id], taken[port] = port, true
		}
	}
	for _, id := range l.portless {
		port := cmp.Or(ports[id], taken.firstFree(low, high))
		if taken[port] = true; port == 0 {
			l.log(LevelWarn, "Sidecar shares its port with another service, because the range is full: give it a port",
				"service", id)
			continue
		}
		l.moveSidecar(id, port)
	}
}

// moveSidecar gives a sidecar of the configuration another port, and its default check too.
func (l *State) moveSidecar(id string, port int) {
	s, _ := l.Service(id)
	def := s.Definition
	if def.Port == port {
		return
	}
	c, _ := l.Check("service:" + id + ":1")
	listens := c.Definition
	if host := listens.listeningAt(&def); host != "" {
		listens.TCP = net.JoinHostPort(host, strconv.Itoa(port))
		def.Checks = []CheckDefinition{listens}
	}
	def.Port = port
	l.putService(def, true, keepAll)
}

// restoreExposedPorts reserves for each check the port at which it was exposed. If a configuration entry exposes it,
// the agent learns that only later.
func (l *State) restoreExposedPorts(former map[string]int) {
	l.reserved = map[key]int{}
	for id, port := range former {
		if inRange(port, l.cfg.ExposeMinPort, l.cfg.ExposeMaxPort) {
			l.reserved[key(id)] = port
		}
	}
	for id, e := range l.exposed {
		l.exposed[id] = exposure{host: e.host}
	}
	l.expose()
}
