package sidecar

import (
	"errors"

	"concord/agent/mesh/state"
)

// services say what the listeners of a proxy do, by their addresses. Each function gets what a listener does now, or
// nil. If it returns another service, the connections of the old one end.
type services = map[address]func(old service) (service, error)

// border makes the proxy a gateway between the mesh and the rest of the world. What it cannot do as the state says
// stays closed.
func (p *Proxy) border(s *state.Proxy, listeners func(*state.Proxy) (services, error)) error {
	book := p.keepBook(s.Registration.Config.AccessLogs)
	p.metrics.of(s.Registration.Service)
	if err := extended(&s.Registration); err != nil {
		return errors.Join(book, err, p.open(nil))
	}
	wanted, err := listeners(s)
	return errors.Join(book, err, p.open(wanted))
}
