package testcluster

import (
	"io"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// firewall stands in for a private network, without root. It listens at a server's LAN address, and relays to the
// address that the server is bound to. It closes connections from outside the /16 of each admitted address. That tells
// datacenters apart, because agents connect from their bind_addr.
func firewall(t testing.TB, lan, bound string, admitted ...string) {
	t.Helper()
	l, err := net.Listen("tcp", lan)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	mask := net.CIDRMask(16, 32)
	inside := func(source net.IP) bool {
		block := net.IPNet{IP: source.Mask(mask), Mask: mask}
		return slices.ContainsFunc(admitted, func(a string) bool { return block.Contains(net.ParseIP(a)) })
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			if source := c.RemoteAddr().(*net.TCPAddr).IP; inside(source) {
				go relay(c, source, bound)
			} else {
				c.Close()
			}
		}
	}()
}

// relay keeps the source address, and ends when either side closes.
func relay(from net.Conn, source net.IP, address string) {
	defer from.Close()
	to, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: source}}).Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		io.Copy(to, from)
		to.Close()
	}()
	io.Copy(from, to)
}
