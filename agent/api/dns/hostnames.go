package dnsapi

import (
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// maxLinks bounds the host names that are looked up to answer one question.
const maxLinks = 256

// chain is what a host name leads to: the CNAMEs on the way, and then addresses.
type chain struct {
	records []dns.RR
	whole   int // how many of them belong to the first instance; the name may be that of a service with more
	rcode   int // why the lookup has failed; a name that does not exist is no failure
}

// passed tells whether the answer has already followed a host name.
func (q *query) passed(name string) bool {
	return slices.ContainsFunc(q.trail, func(t string) bool {
		return strings.EqualFold(name, t) || strings.EqualFold(name, t[:len(t)-1])
	})
}

// aliasTarget is the target of a CNAME for an address; empty: DNS cannot carry it, or it would close a loop.
func (q *query) aliasTarget(addr string) string {
	if target, ok := hostName(addr); ok && !q.passed(target) {
		return target
	}
	return ""
}

// alias answers with a CNAME, and with the records that it leads to.
func (q *query) alias(target string, ttl time.Duration) {
	c := q.follow(target, q.addressKind())
	if c.rcode != dns.RcodeSuccess && q.kind != dns.TypeCNAME && q.kind != dns.TypeTXT { // these need no address
		q.m.Rcode = c.rcode
		return
	}
	q.answer = append(q.answer, &dns.CNAME{Hdr: q.header(q.asked, dns.TypeCNAME, ttl), Target: target})
	q.answer, q.whole = append(q.answer, c.records...), 1+c.whole
}

// follow looks up a host name. Our own names never go to a recursor, which might send them back.
func (q *query) follow(target string, kind uint16) chain {
	if *q.links == 0 {
		return chain{rcode: dns.RcodeServerFailure}
	}
	*q.links--
	name := strings.ToLower(target)
	if q.cfg.ours(name) == "" {
		records, err := q.resolve(target, kind)
		if err != nil {
			q.s.strangers.Warn("dns: failed to resolve the address of an instance", "name", target, "error", err)
			return chain{rcode: dns.RcodeServerFailure}
		}
		return chain{records: records, whole: len(records)}
	}
	next := &query{s: q.s, backend: q.backend, cfg: q.cfg, req: q.req, m: new(dns.Msg), tcp: q.tcp, client: q.client,
		asked: target, name: name, kind: kind, trail: slices.Clip(q.trail), links: q.links}
	next.find()
	if next.m.Rcode == dns.RcodeServerFailure || next.m.Rcode == dns.RcodeRefused {
		return chain{rcode: next.m.Rcode}
	}
	records := slices.DeleteFunc(next.answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeTXT })
	return chain{records: records, whole: min(max(next.whole, 1), len(records))}
}

// targetBudget bounds the lookups for the targets of one SRV answer.
type targetBudget struct {
	size  int       // of the SRV records so far, at least
	until time.Time // no lookup begins later
}

// addTarget adds the addresses for the next SRV record, whose target is a host name. The client can look them up
// itself, so a failure is ignored, and slow lookups must not add up to its timeout.
func (q *query) addTarget(target string, b *targetBudget) {
	const smallest = 19 // bytes of an SRV record beside its target, which is never compressed
	now := time.Now()
	if b.until.IsZero() {
		b.until = now.Add(q.cfg.QueryTimeout / 3)
	}
	size, instances := q.room()
	if b.size += smallest + len(target); b.size > size || instances > 0 && len(q.answer) >= instances || now.After(b.until) {
		return
	}
	if len(q.beside) > dns.MaxMsgSize/smallestAddress { // each target may be a service with thousands of instances
		return
	}
	records := q.follow(target, dns.TypeANY).records
	if q.beside = append(q.beside, records...); len(records) > 1 {
		q.bulky = append(q.bulky, len(q.answer))
	}
}

// dropTarget removes the records beside an SRV record if they are bulky, and tells whether it did.
func (q *query) dropTarget(i int) bool {
	at := slices.Index(q.bulky, i)
	if at < 0 {
		return false
	}
	from, to := 0, q.ends[i]
	if i > 0 {
		from = q.ends[i-1]
	}
	q.bulky, q.beside = q.bulky[at+1:], slices.Delete(q.beside, from, to)
	for ; i < len(q.ends); i++ {
		q.ends[i] -= to - from
	}
	return true
}
