package dnsapi

import (
	"sort"

	"github.com/miekg/dns"
)

// maxDatagram is the largest payload of a UDP packet.
const maxDatagram = 65507

// smallestAddress is the size of a compressed A record.
const smallestAddress = 16

// room is the largest answer that the client can take. It is a size and, without EDNS, a number of instances (0: any).
func (q *query) room() (size, instances int) {
	if q.tcp {
		return dns.MaxMsgSize, 0
	}
	size = dns.MinMsgSize
	if o := q.req.IsEdns0(); o != nil {
		size = min(max(size, int(o.UDPSize())), maxDatagram)
	}
	if size == dns.MinMsgSize && q.cfg.ours(q.name) != "" {
		return size, q.cfg.UDPAnswerLimit
	}
	return size, 0
}

// worthwhile is how many records are worth finding. It is one more than the client can take, to know that the answer is
// cut.
func (q *query) worthwhile() int {
	size, records := q.room()
	if records > 0 {
		return records + 1
	}
	return size/smallestAddress + 1
}

// encode writes the answer. If the client cannot take all of it, it leaves out metadata first, and then the last
// records with their addresses. A chain counts as one record, and if it is cut, the client must ask again over TCP.
func (q *query) encode() ([]byte, error) {
	size, records := q.room()
	if records > 0 && q.whole > 0 {
		records += q.whole - 1
	}
	m := q.m
	all := len(q.answer)
	most, compress := all, m.Compress
	if records > 0 && all > records {
		most, m.Compress = records, compress && q.whole > 0 // where Consul counts instances, it reckons uncompressed
	} else {
		for _, notes := range [][]dns.RR{q.notes, nil} {
			m.Answer, m.Ns = q.answer, q.authority
			m.Extra = append(append(q.options(), q.beside...), notes...)
			if data, err := m.Pack(); err != nil || len(data) <= size {
				return data, err
			}
		}
	}
	m.Ns = nil
	keep := func(n int) {
		m.Answer, m.Extra = q.answer[:n], q.options()
		if n > 0 && len(q.ends) > 0 {
			m.Extra = append(m.Extra, q.beside[:q.ends[n-1]]...)
		}
	}
	overflows := func(i int) bool {
		keep(i + 1)
		return m.Len() > size
	}
	n := sort.Search(most, overflows)
	for n < most && q.dropTarget(n) {
		n = sort.Search(most, overflows)
	}
	keep(n)
	m.Compress = compress
	m.Truncated = m.Truncated || n < max(q.whole, 1) || n < all && (q.cfg.EnableTruncate || q.domain == "")
	return m.Pack()
}

// refusedOptions is the code for EDNS options that RFC 6891 does not let us answer: those of a later version, and two
// records with options.
func (q *query) refusedOptions() int {
	records := 0
	for _, rr := range q.req.Extra {
		if rr.Header().Rrtype == dns.TypeOPT {
			records++
		}
	}
	switch {
	case records > 1:
		return dns.RcodeFormatError
	case records == 1 && q.req.IsEdns0().Version() > 0:
		return dns.RcodeBadVers
	}
	return dns.RcodeSuccess
}

// options answers a client's EDNS options (RFC 6891): its size, and its subnet (RFC 7871). It marks a stale answer.
func (q *query) options() []dns.RR {
	asked := q.req.IsEdns0()
	if asked == nil {
		return nil
	}
	o := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}
	o.SetUDPSize(asked.UDPSize())
	if asked.Do() {
		o.SetDo()
	}
	if s := subnet(asked); s != nil {
		echo := *s
		echo.SourceScope = q.ecsScope
		o.Option = append(o.Option, &echo)
	}
	if stale := q.staleOption(); stale != nil {
		o.Option = append(o.Option, stale)
	}
	return []dns.RR{o}
}

// subnet is the client's subnet in an OPT record, nil if there is none.
func subnet(o *dns.OPT) *dns.EDNS0_SUBNET {
	for _, option := range o.Option {
		if s, ok := option.(*dns.EDNS0_SUBNET); ok {
			return s
		}
	}
	return nil
}
