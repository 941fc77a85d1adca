package dnsapi

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"concord/agent/wire"
	"concord/catalog"
)

// reverse answers a name below "arpa": with the node or service that has the address, or else from the recursors. They
// are also asked while the servers are away, because hosts look up many addresses that are not ours.
func (q *query) reverse() {
	q.m.Authoritative = true
	ip, whole := reverseAddress(q.name)
	if whole {
		resp := q.fetch("", &catalog.AddressQuery{Address: ip.String()})
		if resp.Code != wire.OK || resp.Answer == nil {
			if len(q.cfg.Recursors) == 0 || resp.Limited() {
				q.failed(resp)
				return
			}
		} else if found := resp.Answer.Value.(*catalog.NodeServices); found != nil {
			q.pointer(found)
			return
		}
	}
	if len(q.cfg.Recursors) > 0 {
		q.m.Authoritative, q.source = false, nil // what a recursor says is not to be remembered
		q.recurse()
	} else {
		q.missing()
	}
	if q.m.Rcode == dns.RcodeNameError && aboveAddresses(q.name) { // some of them may be ours (RFC 8020)
		q.m.Rcode, q.m.AuthenticatedData, q.authority = dns.RcodeSuccess, false, nil
	}
}

// aboveAddresses tells whether a name is that of a network, such as "0.10.in-addr.arpa.".
func aboveAddresses(name string) bool {
	labels := 4
	if strings.HasSuffix(name, "ip6.arpa.") {
		labels = 32
	}
	missing := labels + 2 - strings.Count(name, ".")
	_, ok := reverseAddress(strings.Repeat("0.", max(missing, 0)) + name)
	return ok && missing > 0
}

func (q *query) pointer(found *catalog.NodeServices) {
	target, ok := q.nodeName(found.Node.Node)
	for _, s := range found.Services {
		target, ok = hostName(s.Service + ".service." + q.datacenter() + "." + q.apex())
	}
	if ok && (q.kind == dns.TypePTR || q.kind == dns.TypeANY) {
		q.answer = append(q.answer, &dns.PTR{Hdr: q.header(q.asked, dns.TypePTR, 0), Ptr: target})
	}
}

// reverseAddress reads "1.0.0.127.in-addr.arpa." and its IPv6 counterpart (RFC 1035 section 3.5, RFC 3596 section 2.5).
func reverseAddress(name string) (netip.Addr, bool) {
	if rest, ok := strings.CutSuffix(name, ".in-addr.arpa."); ok {
		parts := strings.Split(rest, ".")
		for i, j := 0, len(parts)-1; i < j; i, j = i+1, j-1 {
			parts[i], parts[j] = parts[j], parts[i]
		}
		ip, err := netip.ParseAddr(strings.Join(parts, "."))
		return ip, err == nil && ip.Is4()
	}
	rest, ok := strings.CutSuffix(name, ".ip6.arpa.")
	digits := strings.Split(rest, ".")
	if !ok || len(digits) != 32 {
		return netip.Addr{}, false
	}
	var b strings.Builder
	for i := len(digits) - 1; i >= 0; i-- {
		b.WriteString(digits[i])
		if i%4 == 0 && i > 0 {
			b.WriteByte(':')
		}
	}
	ip, err := netip.ParseAddr(b.String())
	return ip, err == nil
}
