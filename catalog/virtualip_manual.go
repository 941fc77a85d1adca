package catalog

import (
	"fmt"
	"net/netip"
	"slices"

	"concord/catalog/acl"
	"concord/internal/field"
)

// AssignAddresses gives a service virtual addresses that an operator chose, in place of those that it had
// (/v1/internal/service-virtual-ip). The address that the servers chose stays. If the service has none, the result is
// not OK. Otherwise its Record names the services that lost an address: []string.
type AssignAddresses struct {
	Service   string
	Addresses []string
}

func (m *AssignAddresses) Fields(c *field.Coder) {
	c.String(&m.Service)
	c.Strings(&m.Addresses)
}

// maxManual bounds the addresses that an operator may give a service.
const maxManual = 8

func (m *AssignAddresses) validate() error {
	if len(m.Addresses) > maxManual {
		return fmt.Errorf("cannot associate more than %d manual virtual IPs with the same service", maxManual)
	}
	for _, text := range m.Addresses {
		if ip, err := netip.ParseAddr(text); err != nil || !ip.Is4() {
			return fmt.Errorf("%q is not a valid IPv4 address", text)
		}
	}
	return nil
}

func (*AssignAddresses) prepare() error { return nil }

func (*AssignAddresses) home() Home { return HomeHere }

func (*AssignAddresses) permit(_ *applier, by *Rights) error { return by.Need(acl.Mesh, acl.Write, "") }

func (m *AssignAddresses) apply(a *applier) Result {
	own := fold(m.Service)
	old, ok := a.get(key(tableVirtual, own))
	if !ok {
		return Result{}
	}
	old = slices.Clone(old)
	next := slices.Clone(old[:4])
	var losers []string
	for _, text := range m.Addresses {
		number := netip.MustParseAddr(text).AsSlice()
		owner, taken := a.get(key(tableVirtualNumbers, string(number)))
		switch service := string(owner); {
		case taken && string(a.chosenAddress(service)) == string(number):
			return Result{Err: fmt.Sprintf("%s is the address that the servers chose for service %q", text, unesc(service))}
		case taken && service != own:
			losers = append(losers, service)
		}
		if !hasNumber(next, number) {
			next = append(next, number...)
		}
	}
	slices.Sort(losers)
	losers = slices.Compact(losers)
	for i, service := range losers {
		a.dropAddresses(service, next)
		losers[i] = unesc(service)
	}
	a.dropAddresses(own, old[4:])
	for number := range slices.Chunk(next, 4) {
		a.set(key(tableVirtualNumbers, string(number)), []byte(own))
	}
	a.set(key(tableVirtual, own), next)
	a.touch(topicMesh(m.Service))
	return Result{OK: true, Record: &Answer{Value: append([]string{}, losers...), Index: a.index}}
}

// hasNumber tells whether a number is among those in a row.
func hasNumber(all, number []byte) bool {
	for one := range slices.Chunk(all, 4) {
		if string(one) == string(number) {
			return true
		}
	}
	return false
}

// chosenAddress is the address that the servers chose for a service, as keys name it.
func (r *reader) chosenAddress(service string) []byte {
	all, ok := r.get(key(tableVirtual, service))
	if !ok {
		return nil
	}
	return all[:4]
}

// dropAddresses takes addresses from a service, but not the one that the servers chose.
func (a *applier) dropAddresses(service string, lost []byte) {
	all, _ := a.get(key(tableVirtual, service))
	lost = slices.Clone(lost)
	var kept []byte
	for i, number := range slices.Collect(slices.Chunk(slices.Clone(all), 4)) {
		if i > 0 && hasNumber(lost, number) {
			a.delete(key(tableVirtualNumbers, string(number)))
			continue
		}
		kept = append(kept, number...)
	}
	a.set(key(tableVirtual, service), kept)
	a.touch(topicMesh(unesc(service)))
}
