package httpapi

import (
	"net/http"
	"strconv"

	"github.com/klauspost/compress/gzhttp"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
)

// keyStatusHeader tells what came of an idempotency key.
const keyStatusHeader = "Idempotency-Status"

// All responses share these values of headers.
var (
	knownLeader   = [...][]string{call.KnownLeader: {"true"}, call.NoLeader: {"false"}}
	backends      = [...][]string{call.BlockingQuery: {"blocking-query"}, call.Streaming: {"streaming"}}
	cacheStatuses = [...][]string{call.CacheHit: {"HIT"}, call.CacheMiss: {"MISS"}}
	keyStatuses   = [...][]string{call.KeyIgnored: {"ignored"}, call.KeyApplied: {"applied"},
		call.KeyReplayed: {"replayed"}}
	consistencies = map[wire.Consistency][]string{wire.Default: {"leader"}, wire.Consistent: {"consistent"},
		wire.Stale: {"stale"}}

	zero, yes        = []string{"0"}, []string{"true"}
	noSniff, sandbox = []string{"nosniff"}, []string{"sandbox"}
	typeJSON         = []string{endpoint.TypeJSON}
)

// setMetaHeaders is the only place where the metadata of a call becomes headers.
func (x *exchange) setMetaHeaders(m *call.Meta) {
	h := x.w.Header()
	set := func(name string, value []string) {
		if value != nil {
			h[name] = value
		}
	}
	set("X-Consul-Knownleader", knownLeader[m.Leader])
	set("X-Consul-Query-Backend", backends[m.Backend])
	set("X-Cache", cacheStatuses[m.Cache])
	set(keyStatusHeader, keyStatuses[m.Key])
	if m.HasIndex {
		x.index[0] = strconv.FormatUint(m.Index, 10)
		h["X-Consul-Index"] = x.index[:]
	}
	if m.Hash != "" {
		h["X-Consul-Contenthash"] = []string{m.Hash}
	}
	if m.HasFreshness {
		contact := zero
		if ms := m.LastContact.Milliseconds(); ms > 0 {
			contact = []string{strconv.FormatInt(ms, 10)}
		}
		h["X-Consul-Lastcontact"], h["X-Consul-Effective-Consistency"] = contact, consistencies[m.Consistency]
	}
	if m.Filtered {
		h["X-Consul-Results-Filtered-By-Acls"] = yes
	}
	if m.More {
		h["X-Concord-More"] = yes
	}
	if m.Cache == call.CacheHit {
		h["Age"] = []string{strconv.Itoa(int(m.CacheAge.Seconds()))}
	}
	if t := x.call.Trace(); t != nil && t.Requested && len(t.Spans()) > 0 {
		h[headerTrace] = []string{formatTrace(t.Spans())}
	}
}

// setHeaders sets the metadata of a result. They replace configured ones, and may have several values.
func setHeaders(h http.Header, all []endpoint.Header) {
	for _, one := range all {
		h.Del(one.Name)
	}
	for _, one := range all {
		h.Add(one.Name, one.Value)
	}
}

func setType(h http.Header, contentType string) {
	if contentType == endpoint.TypeJSON {
		h["Content-Type"] = typeJSON
	} else if contentType != "" {
		h["Content-Type"] = []string{contentType}
	}
}

// setLength sets the length of a body, unless net/http has all of it in its buffer and finds out by itself. Maps of
// more than eight headers cost much more.
func setLength(h http.Header, n int) {
	setVary(h, n)
	if n > 2048 {
		h["Content-Length"] = []string{strconv.Itoa(n)}
	}
}

// setVary tells caches that other clients may get a body of n bytes compressed.
func setVary(h http.Header, n int) {
	if n >= gzhttp.DefaultMinSize {
		h["Vary"] = varyEncoding
	}
}

var varyEncoding = []string{"Accept-Encoding"}
