package sidecar

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"syscall"
)

// originalOption is SO_ORIGINAL_DST of netfilter, in both families.
const originalOption = 80

// originalDestination is where a connection went before the machine redirected it.
func originalDestination(c net.Conn) (to netip.AddrPort, err error) {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return to, errors.New("only TCP can be redirected")
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return to, err
	}
	failed := raw.Control(func(fd uintptr) {
		if t.LocalAddr().(*net.TCPAddr).IP.To4() == nil {
			to, err = originalIPv6(int(fd))
			return
		}
		var m *syscall.IPv6Mreq // it has room for the address: family, port and IP
		if m, err = syscall.GetsockoptIPv6Mreq(int(fd), syscall.IPPROTO_IP, originalOption); err == nil {
			to = netip.AddrPortFrom(netip.AddrFrom4([4]byte(m.Multiaddr[4:8])), binary.BigEndian.Uint16(m.Multiaddr[2:4]))
		}
	})
	return to, errors.Join(failed, err)
}

func originalIPv6(fd int) (netip.AddrPort, error) {
	m, err := syscall.GetsockoptIPv6MTUInfo(fd, syscall.IPPROTO_IPV6, originalOption) // it begins with an address
	if err != nil {
		return netip.AddrPort{}, err
	}
	port := binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, m.Addr.Port))
	return netip.AddrPortFrom(netip.AddrFrom16(m.Addr.Addr), port), nil
}
