package envoy

import (
	"cmp"
	"strconv"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
)

// listen returns a listener without filters.
func (b *builder) listen(name, host string, port int, direction core.TrafficDirection) *listener.Listener {
	host = cmp.Or(host, b.Registration.Everywhere())
	at := address(host, port)
	at.GetSocketAddress().Ipv4Compat = host == "::" && b.Registration.IPv6 // callers may have either family
	return &listener.Listener{Name: name + ":" + hostPort(host, port), Address: at, TrafficDirection: direction,
		AccessLog: b.listenerLog()}
}

// listenAt returns a listener on a Unix socket. mode has its permissions in octal; empty: the usual ones.
func (b *builder) listenAt(name, path, mode string, direction core.TrafficDirection) *listener.Listener {
	bits, err := strconv.ParseUint(cmp.Or(mode, "0"), 8, 32)
	b.note(err, "LocalBindSocketMode of %s", name)
	return &listener.Listener{Name: name + ":" + path, TrafficDirection: direction, AccessLog: b.listenerLog(),
		Address: &core.Address{Address: &core.Address_Pipe{Pipe: &core.Pipe{Path: path, Mode: uint32(bits)}}}}
}

func address(host string, port int) *core.Address {
	return &core.Address{Address: &core.Address_SocketAddress{SocketAddress: &core.SocketAddress{Address: host,
		PortSpecifier: &core.SocketAddress_PortValue{PortValue: uint32(max(0, port))}}}}
}

// balance spreads connections evenly over Envoy's threads, if a setting wants that.
func balance(l *listener.Listener, setting string) {
	if setting == "exact_balance" {
		l.ConnectionBalanceConfig = &listener.Listener_ConnectionBalanceConfig{
			BalanceType: &listener.Listener_ConnectionBalanceConfig_ExactBalance_{
				ExactBalance: &listener.Listener_ConnectionBalanceConfig_ExactBalance{}}}
	}
}

// chain is a filter chain for all connections.
func chain(filters ...*listener.Filter) *listener.FilterChain {
	return &listener.FilterChain{Filters: filters}
}
