package dnsapi

import (
	"context"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"concord/agent/api/dns/stale"
	"concord/agent/internal/telemetry"
	"concord/agent/wire"
)

// staleTTL is that of records from a stored answer, in seconds (RFC 8767).
const staleTTL = 30

var repeatedAnswers = telemetry.NewCounter("dns.stale_if_error",
	"DNS responses that a client agent made from its last answers, because no server responded or a rate limit "+
		"refused the read.")

// WithStore is the backend of a client agent. Its equal reads share a request, and the store has their last answers.
type WithStore struct {
	Backend
	Store *stale.Store
}

// Store is that of the server's backend; nil: it has none.
func (s *Server) Store() *stale.Store {
	with, _ := s.backend.(WithStore)
	return with.Store
}

// storedLookup is WithStore for one question.
type storedLookup struct {
	Backend
	lookup stale.Lookup
}

func (s *storedLookup) Do(ctx context.Context, req *wire.Request) *wire.Response {
	return s.lookup.Do(ctx, req)
}

// findWithStore is find for a client's question.
func (q *query) findWithStore() {
	with, ok := q.backend.(WithStore)
	if !ok {
		q.find()
		return
	}
	s := &storedLookup{with.Backend, with.Store.Lookup(with.Backend, q.cfg.MaxStale)}
	q.backend = s
	q.find()
	s.lookup.End(q.m.Authoritative && q.m.Rcode == dns.RcodeSuccess && len(q.answer) > 0)
	if q.staleOption() == nil {
		return
	}
	repeatedAnswers.Add(1)
	for _, rr := range slices.Concat(q.answer, q.authority, q.beside, q.notes) {
		// What a recursor has just said is not stale. Neither is the SOA record, which says how long a name stays missing.
		if h := rr.Header(); h.Rrtype != dns.TypeSOA && (h.Name == q.asked || q.cfg.ours(strings.ToLower(h.Name)) != "") {
			h.Ttl = staleTTL
		}
	}
}

// staleOption is the Extended DNS Error of a response from stored answers (RFC 8914); nil: it is none.
func (q *query) staleOption() *dns.EDNS0_EDE {
	switch s, ok := q.backend.(*storedLookup); {
	case !ok || !s.lookup.Stale() || !q.m.Authoritative:
	case q.m.Rcode == dns.RcodeSuccess:
		return &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeStaleAnswer}
	case q.m.Rcode == dns.RcodeNameError:
		return &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeStaleNXDOMAINAnswer}
	}
	return nil
}
