package catalog

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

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
	needsSince(c, sinceManualIPv6, slices.ContainsFunc(m.Addresses, func(ip string) bool { return strings.Contains(ip, ":") }))
}

// maxManual bounds the addresses that an operator may give a service.
const maxManual = 8

func (m *AssignAddresses) validate() error {
	if len(m.Addresses) > maxManual {
		return fmt.Errorf("cannot associate more than %d manual virtual IPs with the same service", maxManual)
	}
	for _, text := range m.Addresses {
		if ip, err := netip.ParseAddr(text); err != nil || ip.Is4In6() || ip.Zone() != "" {
			return fmt.Errorf("%q is not a valid IP address", text)
		}
	}
	return nil
}

func (*AssignAddresses) prepare() error { return nil }

func (*AssignAddresses) home() Home { return HomeHere }

func (*AssignAddresses) permit(_ *applier, by *Rights) error { return by.Need(acl.Mesh, acl.Write, "") }

func (m *AssignAddresses) apply(a *applier) Result {
	own := fold(m.Service)
	old := a.addressesOf(own)
	if old == nil {
		return Result{}
	}
	next := []netip.Addr{old[0]}
	var losers []string
	for _, text := range m.Addresses {
		ip := netip.MustParseAddr(text)
		owner, taken := a.get(ownerKey(ip))
		switch service := string(owner); {
		case ip.Is6() && a.addressPlan().mayBeTwin(ip):
			return Result{Err: text + " is in the range in which the servers choose addresses"}
		case taken && slices.Index(a.addressesOf(service), ip) == 0:
			return Result{Err: fmt.Sprintf("%s is the address that the servers chose for service %q", text, unesc(service))}
		case taken && service != own:
			losers = append(losers, service)
		}
		if !slices.Contains(next, ip) {
			next = append(next, ip)
		}
	}
	slices.Sort(losers)
	losers = slices.Compact(losers)
	for i, service := range losers {
		lost := func(ip netip.Addr) bool { return slices.Contains(next, ip) }
		a.setAddresses(service, slices.DeleteFunc(a.addressesOf(service), lost))
		losers[i] = unesc(service)
		a.touch(topicMesh(losers[i]))
	}
	a.setAddresses(own, next)
	a.touch(topicMesh(m.Service))
	return Result{OK: true, Record: &Answer{Value: append([]string{}, losers...), Index: a.index}}
}
