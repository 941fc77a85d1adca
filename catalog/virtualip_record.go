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
	Chosen  netip.Addr   // by the servers
	Manual  []netip.Addr // by an operator, in IPv4
	RaftIndex
}

// virtualRow reads a row of the tables of virtual addresses.
func virtualRow(k, value []byte) (row, error) {
	if k[0] == tableVirtual && (len(value) == 0 || len(value)%4 != 0) || k[0] == tableVirtualNumbers && len(k) != 5 {
		return row{}, ErrCorrupt
	}
	service, port, ok := cut(string(k[1:]))
	if k[0] != tableVirtual || !ok {
		return row{}, nil
	}
	v := &VirtualAddresses{Service: unesc(service), Port: unesc(port), Chosen: netip.AddrFrom4([4]byte(value))}
	for number := range slices.Chunk(value[4:], 4) {
		v.Manual = append(v.Manual, netip.AddrFrom4([4]byte(number)))
	}
	return row{portable: v}, nil
}

// restore comes after that of the instances. They may have brought the address already.
func (v *VirtualAddresses) restore(a *applier) (refusal string) {
	own := fold(v.Service)
	if v.Port != "" {
		own += fold(v.Port)
	}
	all, ok := a.get(key(tableVirtual, own))
	if all = slices.Clone(all); !ok {
		all = v.Chosen.AsSlice()
		if owner, taken := a.get(key(tableVirtualNumbers, string(all))); taken {
			return fmt.Sprintf("service %q has the same virtual address", unesc(string(owner)))
		}
	}
	for _, ip := range v.Manual {
		if number := ip.AsSlice(); !a.exists(key(tableVirtualNumbers, string(number))) && !hasNumber(all, number) {
			all = append(all, number...)
		}
	}
	for number := range slices.Chunk(all, 4) {
		a.set(key(tableVirtualNumbers, string(number)), []byte(own))
	}
	a.set(key(tableVirtual, own), all)
	return ""
}

// VirtualKeys is where the rows with virtual addresses begin and end in a state.
func VirtualKeys() (from, to []byte) { return key(tableVirtual), key(tableVirtualNumbers) }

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
