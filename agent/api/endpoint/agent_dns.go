package endpoint

import (
	"cmp"
	"errors"
	"strings"

	"github.com/miekg/dns"

	"concord/agent/api/call"
	dnsapi "concord/agent/api/dns"
)

var explainedTypes = map[string]uint16{"A": dns.TypeA, "AAAA": dns.TypeAAAA, "SRV": dns.TypeSRV}

// maxExplained is above the length of any name of a service.
const maxExplained = 1 << 10

func explainDNS(q *request) (any, error) {
	kind, ok := explainedTypes[strings.ToUpper(cmp.Or(q.Params.Get("type"), "A"))]
	switch {
	case !ok:
		return nil, BadRequest("Invalid value for ?type: use A, AAAA or SRV")
	case q.Arg == "" || len(q.Arg) > maxExplained:
		return nil, BadRequest("Name a service, with at most %d bytes", maxExplained)
	}
	out, err := q.agent().ExplainDNS(q.ctx(), q.Arg, q.call.RemoteDC, kind)
	if bad, ok := errors.AsType[dnsapi.BadName](err); ok {
		return nil, BadRequest("%s", bad)
	}
	if failed, ok := errors.AsType[*dnsapi.ReadError](err); ok {
		return nil, call.ErrorOf(failed.Response)
	}
	return out, err
}
