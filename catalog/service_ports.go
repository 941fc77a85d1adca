package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"concord/internal/field"
)

// Port is one of the named ports of a service.
type Port struct {
	Name    string
	Port    int
	Default bool
}

func (p *Port) Fields(c *field.Coder) {
	c.String(&p.Name)
	c.Int(&p.Port)
	c.Bool(&p.Default)
}

// Ports are the named ports of a service. Capitals do not count in their names, because they do not count in DNS.
type Ports []Port

func (all *Ports) fields(c *field.Coder) { field.List(c, (*[]Port)(all), field.Value) }

const (
	// MaxPorts bounds the named ports of a service.
	MaxPorts = 256
	// maxPortName is the length of a label in DNS.
	maxPortName = 63
)

// Default is the number of the port for clients that name none; 0: there are no named ports.
func (all Ports) Default() int {
	for _, p := range all {
		if p.Default {
			return p.Port
		}
	}
	return 0
}

// Find returns the port of a name.
func (all Ports) Find(name string) (Port, bool) {
	for _, p := range all {
		if strings.EqualFold(p.Name, name) {
			return p, true
		}
	}
	return Port{}, false
}

// Validate tells what is wrong with the ports of a service that has the single port beside them; 0: it has none. That
// may repeat the default port, so that clients can register what they read.
func (all Ports) Validate(single int) error {
	if len(all) == 0 {
		return nil
	}
	if len(all) > MaxPorts {
		return fmt.Errorf("a service has at most %d Ports, not %d", MaxPorts, len(all))
	}
	defaults := 0
	for i, p := range all {
		_, again := all[:i].Find(p.Name)
		switch {
		case strings.TrimSpace(p.Name) == "":
			return errors.New("Ports.Name cannot be empty")
		case len(p.Name) > maxPortName:
			return fmt.Errorf("Ports.Name has at most %d bytes, not %d", maxPortName, len(p.Name))
		case p.Port < 1 || p.Port > 65535:
			return fmt.Errorf("Ports.Port must be non-zero, from 1 to 65535: %q has %d", p.Name, p.Port)
		case again:
			return fmt.Errorf("Ports.Name %q has to be unique, and capitals do not count", p.Name)
		case p.Default:
			defaults++
		}
	}
	switch {
	case defaults == 0:
		return errors.New("one of the Ports must be marked as Default")
	case defaults > 1:
		return errors.New("only one port can be marked as default")
	case single != 0 && single != all.Default():
		return fmt.Errorf("Port %d is not the default of the Ports, %d: leave Port out", single, all.Default())
	}
	return nil
}

// withDefault are the same ports with another number for the default one.
func (all Ports) withDefault(number int) Ports {
	at := slices.IndexFunc(all, func(p Port) bool { return p.Default })
	if at < 0 || all[at].Port == number {
		return all
	}
	all = slices.Clone(all)
	all[at].Port = number
	return all
}

// completePorts makes Port the default port. So clients that know no named ports find the service, too.
func (s *NodeService) completePorts() {
	if len(s.Ports) == 0 {
		s.Ports = nil
	} else if s.Port == 0 {
		s.Port = s.Ports.Default()
	}
}
