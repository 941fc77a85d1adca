package catalog

import (
	"net/netip"
	"slices"
)

// addressRows are the tables with the virtual addresses of a service, each with the size of an address.
var addressRows = []struct {
	table byte
	size  int
}{{tableVirtual, 4}, {tableManualIPv6, 16}}

// ownerKey is that of the row which says whose an address is.
func ownerKey(ip netip.Addr) []byte {
	if ip.Is4() {
		return key(tableVirtualNumbers, string(ip.AsSlice()))
	}
	return key(tableManualOwners, string(ip.AsSlice()))
}

func appendAddresses(all []netip.Addr, row []byte, size int) []netip.Addr {
	for number := range slices.Chunk(row, size) {
		ip, _ := netip.AddrFromSlice(number)
		all = append(all, ip)
	}
	return all
}

// addressesOf are the virtual addresses of a service, as keys name it. The first is the one that the servers chose.
func (r *reader) addressesOf(service string) (all []netip.Addr) {
	for _, rows := range addressRows {
		row, ok := r.get(key(rows.table, service))
		if !ok {
			break
		}
		all = appendAddresses(all, row, rows.size)
	}
	return all
}

// setAddresses replaces them.
func (a *applier) setAddresses(service string, all []netip.Addr) {
	old := a.addressesOf(service)
	for _, ip := range old {
		a.delete(ownerKey(ip))
	}
	for _, rows := range addressRows {
		ofRow := func(ip netip.Addr) bool { return ip.BitLen() == 8*rows.size }
		var row []byte
		for _, ip := range all {
			if ofRow(ip) {
				row = append(row, ip.AsSlice()...)
				a.set(ownerKey(ip), []byte(service))
			}
		}
		if row != nil {
			a.set(key(rows.table, service), row)
		} else if slices.ContainsFunc(old, ofRow) {
			a.delete(key(rows.table, service))
		}
	}
}
