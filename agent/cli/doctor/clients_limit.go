package doctor

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// All programs of a host have one address at their agent, and often one token. A limit for that address would let the
// flood use up the rate of all of them. So the printed entry selects only the requests of the flood, or there is none.

// libraries are the user agents of programs that do not name themselves.
var libraries = regexp.MustCompile(`(?i)^($|(go-http-client|curl|wget|python|aiohttp|java|okhttp|apache-httpclient|` +
	`node|axios|undici|got|ruby|faraday|guzzlehttp|grpc|vert\.x|reactornetty|mozilla)\b)`)

// requestsOf selects the requests that make a client's load, and gives them a fair rate. rows has the heaviest first.
// If a limit would reach other programs, or have no effect, why says so.
func requestsOf(who client, rows []*endpoint.ClientRow) (r entry.RequestRate, why string) {
	most := rows[0]
	r.UserAgent = &most.UserAgent
	own := slices.DeleteFunc(slices.Clone(rows), func(o *endpoint.ClientRow) bool { return o.UserAgent != most.UserAgent })
	if r.Method = mostly(own, func(o *endpoint.ClientRow) string { return o.Method }); r.Method != "" {
		r.Name = mostly(own, func(o *endpoint.ClientRow) string { return o.Name })
	}
	all := sum(own)
	large := all.Bytes/wire.BytesPerRequest > all.Requests-min(all.Refusals, all.Requests)
	if large {
		r.ByteRate = new(float64(fairLoad * wire.BytesPerRequest))
	} else {
		r.Rate = new(float64(fairLoad))
	}
	// Keys belong to one application, but all programs look up the same services. A rate for bytes also spares those that
	// use small keys in the same folder.
	ownKeys := strings.HasPrefix(r.Name, "key:") && (large || !strings.HasSuffix(r.Name, "/"))
	alone := len(own) == len(rows) && (routable(who.address) || who.accessor != "" && who.accessor != catalog.AnonymousID)
	switch {
	case r.Method == "DNS":
		why = "A DNS query does not name its program, so a limit would stop DNS for all at that address."
	case r.Method != "" && !catalog.Limitable(r.Method):
		why = "No rate limits such requests."
	case most.UserAgent == wire.Several || 2*work(all) <= work(sum(rows)):
		why = "That load has several user agents."
	case libraries.MatchString(most.UserAgent) && !alone && !ownKeys:
		why = "Other programs at that address may send the same requests with the same user agent."
	}
	return r, why
}

// mostly returns the value of a field that has more than half of the load; empty: none has, or it names no one thing.
func mostly(rows []*endpoint.ClientRow, field func(*endpoint.ClientRow) string) string {
	value := field(rows[0])
	with := slices.DeleteFunc(slices.Clone(rows), func(r *endpoint.ClientRow) bool { return field(r) != value })
	if 2*work(sum(with)) <= work(sum(rows)) || strings.HasSuffix(value, wire.Several) ||
		strings.HasSuffix(value, wire.HiddenName) {
		return ""
	}
	return value
}

// reach says which requests an entry limits.
func reach(r *entry.RequestRate) string {
	what := cmp.Or(strings.TrimSpace(r.Method+" "+r.Name), "all requests but DNS")
	if r.ByteRate != nil {
		what += " above 4 KiB"
	}
	return fmt.Sprintf(" The entry limits %s with the user agent %q there, whichever program sends them.", what,
		*r.UserAgent)
}

// enforces tells whether an entry already keeps the requests of an override to a fair rate. made are their counts.
func enforces(e *entry.RequestLimit, want *entry.LimitOverride, made wire.Counts) bool {
	fair := func(has *float64, most float64) bool { return has != nil && *has <= most }
	wanted := &want.Requests[0]
	covers := func(r entry.RequestRate) bool {
		return (r.UserAgent == nil || *r.UserAgent == *wanted.UserAgent) && wanted.Method != "DNS" &&
			(r.Method == "" || r.Method == wanted.Method) && (r.Name == "" || r.Name == wanted.Name) &&
			(wanted.Rate != nil && fair(r.Rate, *wanted.Rate) || wanted.ByteRate != nil && fair(r.ByteRate, *wanted.ByteRate))
	}
	reads, writes := made.Requests-made.Writes >= made.Requests/10, made.Writes > made.Requests/10
	return e.Mode == entry.LimitEnforcing && slices.ContainsFunc(e.Overrides, func(o entry.LimitOverride) bool {
		return o.Node == want.Node && o.Address == want.Address && o.Accessor == want.Accessor &&
			(slices.ContainsFunc(o.Requests, covers) ||
				(!reads || fair(o.ReadRate, fairLoad)) && (!writes || fair(o.WriteRate, fairLoad)))
	})
}
