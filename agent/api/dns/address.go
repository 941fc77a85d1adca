package dnsapi

import (
	"encoding/hex"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"

	"concord/catalog"
)

// instanceAddress is the own address of an instance or, if it has none, that of its node. The own address does not
// count if DNS cannot carry it, or if it leads back to a name in the question.
func (q *query) instanceAddress(i *catalog.CheckServiceNode, kind uint16) (addr string, own bool) {
	s, side := i.Service, "lan"
	if q.abroad() {
		s, side = s.WithWANAddress(), "wan"
	}
	addr = pick(kind, s.Address, s.TaggedAddresses[side+"_ipv4"].Address, s.TaggedAddresses[side+"_ipv6"].Address)
	if addr == "" || q.passed(addr) {
		return q.nodeAddress(i.Node, kind), false
	}
	if isIP(addr) {
		return addr, true
	}
	if _, ok := hostName(addr); !ok {
		q.s.strangers.Warn("dns: the address of an instance is neither an IP address nor a valid host name",
			"node", i.Node.Node,
			"service_id", i.Service.ID, "address", addr)
		return q.nodeAddress(i.Node, kind), false
	}
	return addr, true
}

// abroad tells whether the answer has the WAN addresses of another datacenter, or of a peer.
func (q *query) abroad() bool {
	return q.cfg.TranslateWAN && (q.peer != "" || q.datacenter() != q.cfg.Datacenter)
}

func (q *query) nodeAddress(n *catalog.Node, kind uint16) string {
	if q.abroad() {
		return pick(kind, n.WithWANAddress().Address, n.TaggedAddresses["wan_ipv4"], n.TaggedAddresses["wan_ipv6"])
	}
	return pick(kind, n.Address, n.TaggedAddresses["lan_ipv4"], n.TaggedAddresses["lan_ipv6"])
}

// nodeRecords appends the records that A and AAAA questions get for a node's IP addresses.
func (q *query) nodeRecords(list []dns.RR, name string, n *catalog.Node, ttl time.Duration) []dns.RR {
	for _, kind := range [...]uint16{dns.TypeA, dns.TypeAAAA} {
		if rr := q.address(name, q.nodeAddress(n, kind), kind, ttl); rr != nil {
			list = append(list, rr)
		}
	}
	return list
}

// pick chooses, among the addresses of one host, the one that a kind of question asks for.
func pick(kind uint16, addr, v4, v6 string) string {
	if v6 != "" && kind != dns.TypeA {
		return v6
	}
	if v4 != "" && kind != dns.TypeAAAA {
		return v4
	}
	return addr
}

// address is the A or AAAA record of an IP address. It is nil if the question asks for the other kind, or if the
// address is no IP.
func (q *query) address(name, addr string, kind uint16, ttl time.Duration) dns.RR {
	ip, err := netip.ParseAddr(addr)
	if err != nil {
		return nil
	}
	ip = ip.Unmap()
	if ip.Is4() && (kind == dns.TypeA || kind == dns.TypeANY) {
		return &dns.A{Hdr: q.header(name, dns.TypeA, ttl), A: ip.AsSlice()}
	}
	if ip.Is6() && (kind == dns.TypeAAAA || kind == dns.TypeANY) {
		return &dns.AAAA{Hdr: q.header(name, dns.TypeAAAA, ttl), AAAA: ip.AsSlice()}
	}
	return nil
}

func isIP(addr string) bool {
	_, err := netip.ParseAddr(addr)
	return err == nil
}

// hostName writes a name with a dot at the end; false if DNS cannot carry it.
func hostName(name string) (string, bool) {
	if name == "" || name == "." || strings.Contains(name, `\`) {
		return "", false
	}
	name = dns.Fqdn(name)
	_, ok := dns.IsDomainName(name)
	return name, ok
}

// nodeName is the name of a node in DNS; false if it cannot have one.
func (q *query) nodeName(node string) (string, bool) {
	place := q.datacenter()
	if q.peer != "" {
		place = q.peer + ".peer"
	}
	return hostName(node + ".node." + place + "." + q.apex())
}

// addressName is the name that encodes an IP address. That of a peer's instance names no datacenter.
func (q *query) addressName(ip netip.Addr) string {
	name := hex.EncodeToString(ip.Unmap().AsSlice()) + ".addr."
	if q.peer != "" {
		return name + q.apex()
	}
	return name + q.datacenter() + "." + q.apex()
}

// datacenter is the datacenter of the answer.
func (q *query) datacenter() string {
	if q.dc != "" {
		return q.dc
	}
	return q.cfg.Datacenter
}
