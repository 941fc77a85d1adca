package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxReads bounds the reads of a stream, maxReadsText the text that names them in bytes.
	maxReads     = 1024
	maxReadsText = 64 << 10
)

// blockingPaths are the prefixes of the reads that wait for a change when they have an index or a hash.
var blockingPaths = words(`/v1/kv/ /v1/catalog/ /v1/health/ /v1/coordinate/nod /v1/session/ /v1/query /v1/event/list
	/v1/agent/service/ /v1/agent/members /v1/status/ /v1/operator/raft/configuration /v1/operator/autopilot/
	/v1/history /v1/acl/ /v1/internal/ui/ /v1/config/ /v1/connect/
	/v1/agent/connect/ca/ /v1/discovery-chain/ /v1/exported-services /v1/imported-services /v1/peering`)

// notBlocking are exceptions, without the argument in the path.
var notBlocking = words(`/v1/query//execute /v1/query//explain /v1/acl/replication
	/v1/acl/templated-policies /v1/acl/templated-policy/name/ /v1/internal/ui/metrics-proxy/
	/v1/internal/ui/proofread
	/v1/connect/ca/configuration /v1/history/status`)

// hashed are the beginnings of the paths of answers that have a hash in place of an index.
var hashed = words(`/v1/agent/ /v1/event/ /v1/status/ /v1/operator/raft/ /v1/operator/autopilot/health
	/v1/operator/autopilot/state /v1/catalog/datacenters /v1/peerings /v1/internal/ui/members /v1/internal/ui/log`)

// formatParameters are parameters that say how one answer is given.
var formatParameters = words("wait hash raw pretty token since at")

// followed is a read that a stream can follow.
type followed struct {
	url        *url.URL
	handle     handler
	parsed     request // a request for it, with its parameters
	datacenter string  // that answers with an index; empty: the answer has none
}

// namedRead is a read as a client names it.
type namedRead struct {
	followed
	name string
	upTo uint64 // the client has its answer up to this index
}

// asked is a read as a client names it. Without a name, the path is the name, too.
type asked struct{ Name, Path string }

// followReads follows the reads in the parameters read=NAME:/v1/PATH.
func followReads(q *request) (any, error) {
	var reads []asked
	for _, text := range q.params["read"] {
		reads = append(reads, splitRead(text))
	}
	return q.follow(reads)
}

// splitRead splits NAME:/PATH.
func splitRead(text string) asked {
	if name, path, ok := strings.Cut(text, ":"); ok && !strings.HasPrefix(text, "/") {
		return asked{name, path}
	}
	return asked{"", text}
}

// followNamedReads follows the reads in the body, which may be more than fit into a URL.
func followNamedReads(q *request) (any, error) {
	var body struct{ Reads []asked }
	if err := q.decodeAs("Request decode failed", maxReadsText, &body); err != nil {
		return nil, err
	}
	return q.follow(body.Reads)
}

// follow begins a stream of reads.
func (q *request) follow(reads []asked) (any, error) {
	switch {
	case len(reads) == 0:
		return nil, badRequest("Name what to follow, such as ?read=web:/v1/health/service/web")
	case len(reads) > maxReads:
		return nil, badRequest("A stream follows at most %d reads", maxReads)
	}
	all, names := make([]namedRead, len(reads)), map[string]bool{}
	for i, r := range reads {
		var err error
		if all[i], err = q.s.resolve(r.Path); err != nil {
			return nil, badRequest("Cannot follow %q: %v", shownRead(r.Path), err)
		}
		name := cmp.Or(r.Name, r.Path)
		if all[i].name = name; names[name] {
			return nil, badRequest("Two reads have the name %q", shownRead(name))
		}
		names[name] = true
	}
	return q.begin(all)
}

// resolve reads the path of a read.
func (s *Server) resolve(text string) (r namedRead, err error) {
	u, err := url.ParseRequestURI(text)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return r, badRequest("it must be a path such as /v1/kv/a")
	}
	params, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return r, err
	}
	for _, name := range formatParameters {
		if params.Has(name) {
			return r, badRequest("the parameter %s is not allowed in a stream", name)
		}
	}
	if index := params.Get("index"); index != "" {
		if r.upTo, err = strconv.ParseUint(index, 10, 64); err != nil {
			return r, badRequest("Invalid index")
		}
	}
	delete(params, "index")
	u.RawQuery = params.Encode() // in one order, so that equal reads are one
	r.url = u
	return r, s.locate(&r.followed)
}

// locate finds the endpoint of a read, and has it check the parameters.
func (s *Server) locate(r *followed) error {
	asked := &http.Request{Method: http.MethodGet, URL: r.url, Header: http.Header{}, Body: http.NoBody}
	e, arg := s.find(r.url.Path)
	switch {
	case shortestPath(r.url) != "" || s.handleOddPath(&collector{header: http.Header{}}, asked):
		return badRequest("the path has invalid characters, or is not in canonical form")
	case e == nil || !asWritten(asked, e) || !e.blocks():
		return badRequest("the endpoint does not support blocking queries")
	case s.switchedOff(r.url.Path):
		return errSwitchedOff
	}
	m := e.method(http.MethodGet)
	if m == nil {
		return badRequest("it is not a read endpoint")
	}
	r.handle, r.parsed = m.handle, request{s: s, r: asked, arg: arg}
	if err := r.parsed.parse(e, m); err != nil {
		return err
	}
	for name := range r.parsed.params { // else equal reads would look different
		if !slices.Contains(commonNames, name) && !slices.Contains(m.params, name) {
			return badRequest("the read has no parameter %s", shownName(name))
		}
	}
	if !e.hashed() {
		r.datacenter = r.parsed.datacenter()
	}
	return nil
}

// blocks tells whether a GET waits for a change when the client asks for that.
func (e *endpoint) blocks() bool {
	begins := func(prefix string) bool { return strings.HasPrefix(e.before, prefix) }
	return slices.ContainsFunc(blockingPaths, begins) && !slices.Contains(notBlocking, e.before+e.after)
}

// hashed tells whether no index says how new an answer is. So a client that comes back gets it again.
func (e *endpoint) hashed() bool {
	return slices.ContainsFunc(hashed, func(prefix string) bool { return strings.HasPrefix(e.before, prefix) })
}
