package dnsapi

import (
	"context"

	"github.com/miekg/dns"

	"concord/transport/network"
)

// exchange asks one recursor over "udp" or "tcp".
func exchange(cfg *Config, protocol string, req *dns.Msg, addr string) (*dns.Msg, error) {
	d := network.Dialer{Network: cfg.Network, Timeout: cfg.RecursorTimeout}
	c, err := d.DialContext(context.Background(), protocol, addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	resp, _, err := (&dns.Client{Timeout: cfg.RecursorTimeout}).ExchangeWithConn(req, &dns.Conn{Conn: c})
	return resp, err
}
