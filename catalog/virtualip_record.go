package catalog

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// VirtualAddresses are those of a service, as archives have them.
type VirtualAddresses struct {
	Service string
	Port    string       // a named one of the service; empty: the service as a whole
	Chosen  netip.Addr   // by the servers; not valid: the record only adds those in IPv6 to an earlier one
	Manual  []netip.Addr // by an operator
	RaftIndex
}

// virtualRow reads a row with the addresses of a service, which have a size.
func virtualRow(size int) func(k, value []byte) (row, error) {
	return func(k, value []byte) (row, error) {
		if len(value) == 0 || len(value)%size != 0 {
			return row{}, ErrCorrupt
		}
		service, port, ok := cut(string(k[1:]))
		if !ok {
			return row{}, nil
		}
		v := &VirtualAddresses{Service: unesc(service), Port: unesc(port)}
		all := appendAddresses(nil, value, size)
		if k[0] == tableVirtual {
			v.Chosen, all = all[0], all[1:]
		}
		v.Manual = append(v.Manual, all...)
		return row{portable: v}, nil
	}
}

// ownerRow reads a row with the owner of an address, which has a size.
func ownerRow(size int) func(k, value []byte) (row, error) {
	return func(k, _ []byte) (row, error) {
		if len(k) != 1+size {
			return row{}, ErrCorrupt
		}
		return row{}, nil
	}
}

// restore comes after that of the instances. They may have brought the address already.
func (v *VirtualAddresses) restore(a *applier) (refusal string) {
	own := fold(v.Service)
	if v.Port != "" {
		own += fold(v.Port)
	}
	all := a.addressesOf(own)
	if all == nil {
		if !v.Chosen.IsValid() {
			return "the service has no virtual address"
		}
		if owner, taken := a.get(ownerKey(v.Chosen)); taken {
			return fmt.Sprintf("service %q has the same virtual address", unesc(string(owner)))
		}
		all = []netip.Addr{v.Chosen}
	}
	for _, ip := range v.Manual {
		if !a.exists(ownerKey(ip)) && !slices.Contains(all, ip) {
			all = append(all, ip)
		}
	}
	a.setAddresses(own, all)
	return ""
}

// VirtualRows are where a state has virtual addresses.
func VirtualRows() (all []RowRange) {
	for _, rows := range addressRows {
		all = append(all, RowRange{From: key(rows.table), To: key(rows.table + 1)})
	}
	return all
}

// KeepAddresses lets services keep the virtual addresses that they had before a restore, as far as they are free. Call
// it before Settle if an archive does not tell the addresses.
func KeepAddresses(txn Txn, former []*VirtualAddresses) error {
	a := applier{reader: reader{view: txn}, txn: txn}
	keeps := a.keepsVirtual()
	for _, v := range former {
		if keeps(v.Service) {
			v.restore(&a) // else Settle chooses an address
		}
	}
	return a.err
}

// settleVirtual gives a virtual address to each service that needs one and has none.
func (a *applier) settleVirtual() {
	for _, e := range a.configEntries("") {
		a.giveAll(addressedServices(e))
	}
	inMesh := a.values([]byte{tableMesh})
	for _, e := range a.configEntries(KindTerminatingGateway) {
		for _, i := range a.instances(e.Name, nil, nil) {
			inMesh = append(inMesh, serviceKey(i.part, i.service))
		}
	}
	for _, primary := range inMesh {
		if s := find[NodeService](&a.reader, primary); s != nil {
			given := s.TaggedAddresses
			if a.withVirtualAddress(s); !maps.Equal(given, s.TaggedAddresses) {
				a.setRecord(primary, s)
			}
		}
	}
}
