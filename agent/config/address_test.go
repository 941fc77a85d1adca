package config

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// An agent advertises the address that Consul would, and does not guess among several.
func TestAddressForOthers(t *testing.T) {
	t.Parallel()
	addrs := func(text string) (out []net.Addr) {
		for prefix := range strings.FieldsSeq(text) {
			ip, network, err := net.ParseCIDR(prefix)
			require.NoError(t, err)
			out = append(out, &net.IPNet{IP: ip, Mask: network.Mask})
		}
		return out
	}
	const none, several = "no routable address", "several addresses"
	for _, c := range []struct{ active, rest, v4, v6 string }{
		{"", "", "127.0.0.1", none},
		{"fe80::1/64", "", none, none},
		{"10.0.0.1/8 2001:db8::1/64", "", "10.0.0.1", "2001:db8::1"},
		{"10.0.0.1/8 2001:db8::1/64", "172.17.0.1/16 2001:db8::2/64", "10.0.0.1", "2001:db8::1"},
		{"", "10.0.0.1/8", "10.0.0.1", none},
		{"192.0.2.1/24 10.0.0.1/8", "", "10.0.0.1", none},
		{"192.0.2.1/24 100.64.0.1/10", "", "100.64.0.1", none},
		{"192.0.2.1/24 169.254.0.1/16 fd00::1/64", "192.0.2.2/24", "192.0.2.1", "fd00::1"},
		{"10.0.0.1/8 10.0.0.2/8 2001:db8::1/64 2001:db8::2/64", "", several, several},
		{"fd00::1/64 2001:db8::1/64 169.254.0.1/16", "", "169.254.0.1", "2001:db8::1"},
	} {
		for v6, want := range map[bool]string{false: c.v4, true: c.v6} {
			if addr, err := forOthers(addrs(c.active), addrs("127.0.0.1/8 ::1/128 "+c.rest), v6); err != nil {
				require.ErrorContains(t, err, want, "%+v", c)
			} else {
				require.Equal(t, want, addr.String(), "%+v", c)
			}
		}
	}
}

// Others call a proxy at the advertised address, so that decides the family unless bind_addr does.
func TestFamilyFollowsTheAdvertisedAddress(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args, bind  string
		ipv6, warns bool
	}{
		{"-advertise=2001:db8::1", "::", true, false},
		{"-advertise=2001:db8::1 -bind=0.0.0.0", "0.0.0.0", false, true},
		{"-advertise=2001:db8::1 -bind=::", "::", true, false},
		{"-advertise=2001:db8::1 -bind=10.0.0.1", "10.0.0.1", false, false},
		{"-advertise=2001:db8::1 -dev", "127.0.0.1", false, false},
		{"-advertise=10.0.0.1", "0.0.0.0", false, false},
		{"-advertise=::ffff:10.0.0.1", "0.0.0.0", false, false},
		{"-advertise=10.0.0.1 -advertise-wan=2001:db8::1", "0.0.0.0", false, false},
		{"-advertise=10.0.0.1 -bind=::", "::", true, false},
	} {
		rt, warnings, err := Load(strings.Fields("-node=n1 -data-dir=/data " + c.args))
		require.NoError(t, err, c.args)
		a := rt.Agent
		require.Equal(t, []any{c.bind, c.bind, c.bind, c.ipv6, c.ipv6},
			[]any{a.Bind.String(), a.BindLAN.String(), a.BindWAN.String(), a.Node.Agent.IPv6, a.DNS.IPv6}, c.args)
		require.Equal(t, c.warns, strings.Contains(strings.Join(warnings, "\n"), "set bind_addr to ::"), c.args)
	}
}
