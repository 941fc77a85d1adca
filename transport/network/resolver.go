package network

import (
	"context"
	"net"
	"net/netip"
)

// NameServer returns a resolver that asks the DNS server at an address.
func NameServer(n Network, address string) Resolver {
	dial := func(ctx context.Context, protocol, _ string) (net.Conn, error) {
		return Or(n).Dial(ctx, protocol, address, Options{})
	}
	return resolver{&net.Resolver{PreferGo: true, Dial: dial}}
}

type resolver struct{ std *net.Resolver }

func (r resolver) LookupIP(ctx context.Context, host string) ([]netip.Addr, error) {
	return r.std.LookupNetIP(ctx, "ip", host)
}

func (r resolver) LookupSRV(ctx context.Context, name string) ([]*net.SRV, error) {
	_, records, err := r.std.LookupSRV(ctx, "", "", name)
	return records, err
}
