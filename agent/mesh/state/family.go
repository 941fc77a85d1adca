package state

import (
	"cmp"
	"net/netip"
)

// IsIPv6 tells whether a text is an address of that family.
func IsIPv6(address string) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && ip.Unmap().Is6()
}

// Loopbacks are where a proxy and its service meet if nobody says otherwise, the preferred address first. With IPv6,
// programs that only know IPv4 are served, too.
func (r *Registration) Loopbacks() []string {
	switch {
	case !r.IPv6:
		return []string{"127.0.0.1"}
	case r.NoIPv4:
		return []string{"::1"}
	}
	return []string{"::1", "127.0.0.1"}
}

// LocalHosts are where a proxy listens for its service: at the address that was given, if there is one.
func (r *Registration) LocalHosts(given string) []string {
	if given != "" {
		return []string{given}
	}
	return r.Loopbacks()
}

// ServiceHosts are where a sidecar looks for its service, one after another. Agents write the usual address into the
// registration, so it counts as none.
func (r *Registration) ServiceHosts() []string {
	usual := r.Loopbacks()
	if given := cmp.Or(r.Config.LocalServiceAddress, usual[0]); given != usual[0] {
		return []string{given}
	}
	return usual
}

// Everywhere stands for all addresses of the machine.
func (r *Registration) Everywhere() string {
	if r.IPv6 {
		return "::"
	}
	return "0.0.0.0"
}
