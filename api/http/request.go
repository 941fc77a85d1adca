package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"concord/api/admission"
	"concord/catalog"
	"concord/catalog/filter"
	"concord/internal/telemetry"
	"concord/node/local"
	"concord/wire"
)

// servers sends requests to the servers.
type servers interface {
	// Do sends a command, a read or an operator request to the node that answers it. A blocking read blocks inside. The
	// answer is shared and must not be changed.
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// request is a request being answered.
type request struct {
	s        *Server
	w        http.ResponseWriter
	r        *http.Request
	conn     *conn  // nil in tests that have none
	arg      string // what follows the route's path
	params   url.Values
	code     int // of the answer, if it is not 200 nor an error
	origin   wire.Origin
	audience *audience // nil: the request is answered for its own client alone

	relayed string // the secret of a client that asks through another agent; empty: it is this agent's own client
	through string // Caller.Agent
	atNode  string // of the agent that such a client asked

	held     admission.Request // what it is charged
	copies   catalog.Copies    // of what was read; nil: there are none
	applied  uint64            // what was read has all changes up to this index
	age      time.Duration     // of the oldest part of what was read
	next     string            // the key with which the next page of a list begins; empty: there is none
	from     string            // the address of the server that answered; empty: this one
	pinned   bool              // see Call.Pin
	combined bool              // see combine
	newest   uint64            // the highest index of what was combined

	head      bool // the method is HEAD, although handlers see GET
	strict    bool // the response lacks the addedFields
	notUTF8   bool // the JSON of the body has bytes that decoding replaces
	inPages   bool // the answer goes to a client while the rest of it is read
	cacheable bool // the agent may keep the answer for clients that ask with ?cached
	keep      bool // it does so for clients that do not ask, too
	freshness Freshness

	dc       string // the other datacenter that is asked; empty: this one
	level    wire.Consistency
	bound    time.Duration // of the parameter max_stale
	minIndex uint64
	wait     time.Duration
	jitter   time.Duration // the random part of wait
	key      *idempotency  // nil: the client sent no key
	trace    *trace        // nil: nobody wants to know the path of the request
	trail    *trail        // nil: it is no write, or there is no audit log
}

// status is an error with its HTTP status.
type status struct {
	code int
	text string
}

func (e *status) Error() string { return e.text }

func badRequest(format string, args ...any) error {
	return &status{http.StatusBadRequest, fmt.Sprintf(format, args...)}
}

func notFound(format string, args ...any) error {
	return &status{http.StatusNotFound, fmt.Sprintf(format, args...)}
}

// userError is an error of the client that Consul answers with 500. Nothing is wrong with this agent, so its log does
// not have it.
type userError struct{ text string }

func (e *userError) Error() string { return e.text }

// alreadyAnswered is the error of handlers that wrote their answer themselves.
type alreadyAnswered struct{}

// parse reads the parameters of all endpoints, and refuses those that this method does not have.
func (q *request) parse(e *endpoint, m *method) error {
	q.noteKey()
	err := q.checkPlace()
	if err == nil && q.r.Header["Cache-Control"] != nil && m.name == http.MethodGet {
		q.freshness, err = parseFreshness(q.r.Header)
	}
	if err != nil || q.r.URL.RawQuery == "" {
		return err
	}
	if q.params, err = url.ParseQuery(q.r.URL.RawQuery); err != nil {
		return badRequest("Invalid query: %v", err)
	}
	if err := q.checkParams(e.before, m.params); err != nil {
		return err
	}
	if m.name != http.MethodGet {
		if err := q.checkChange(m.params); err != nil {
			return err
		}
	}
	stale, consistent := q.has("stale"), q.has("consistent")
	switch {
	case stale && consistent && !strings.HasPrefix(q.r.URL.Path, "/v1/agent/"): // the agent itself asks no server
		return badRequest("Cannot specify ?stale with ?consistent, conflicting semantics.")
	case consistent && q.has("cached") && !q.s.cfg.DisableCache:
		return badRequest("Cannot specify ?cached with ?consistent, conflicting semantics.")
	case stale:
		q.level = wire.Stale
	case consistent:
		q.level = wire.Consistent
	}
	if err := q.wantsTrace(); err != nil {
		return err
	}
	q.inDatacenter(cmp.Or(q.params.Get("datacenter"), q.params.Get("dc")))
	if err := q.parseMaxStale(); err != nil {
		return err
	}
	return q.parseWait()
}

// inDatacenter sets the datacenter that answers the request; "": the request's own.
func (q *request) inDatacenter(dc string) {
	switch dc {
	case "":
	case q.s.cfg.Datacenter:
		q.dc = ""
	default:
		q.dc = dc
	}
}

// datacenter is the one that answers.
func (q *request) datacenter() string {
	if q.dc == "" {
		return q.s.cfg.Datacenter
	}
	return q.dc
}

// Do sends the request to the servers of its datacenter.
func (q *request) Do(ctx context.Context, req *wire.Request) *wire.Response {
	req.Datacenter, req.Agent = q.dc, q.through
	agent := q.agent()
	if q.s.cfg.Tally != nil && (q.audience != nil || q.cached()) {
		return q.tallied(ctx, agent, req)
	}
	resp, _ := q.send(ctx, agent, req)
	return resp
}

// send asks the servers or the agent's cache, and tells whether that had the answer.
func (q *request) send(ctx context.Context, agent Agent, req *wire.Request) (_ *wire.Response, hit bool) {
	if !q.cached() {
		if q.trace != nil {
			return q.trail.noteResponse(req, q.traced(ctx, agent, req)), false
		}
		return q.trail.noteResponse(req, q.admitted(ctx, agent, req)), false
	}
	var sees string
	var err error
	if _, public := req.Procedure.(*wire.Datacenters); !public {
		sees, err = agent.Sees(ctx)
	}
	if denied := new(catalog.Denied); errors.As(err, &denied) {
		return &wire.Response{Code: wire.Denied, Err: err.Error()}, false
	} else if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}, false
	}
	resp, hit, age := q.s.cache.Read(ctx, detached{agent, q.s}, sees, req, q.wantedFreshness())
	q.age = max(q.age, age)
	h := q.w.Header()
	if h["X-Cache"] = miss; !hit {
		cacheMisses.Add(1)
		delete(h, "Age")
	} else {
		cacheHits.Add(1)
		h["X-Cache"], h["Age"] = hitCache, []string{strconv.Itoa(int(q.age.Seconds()))}
	}
	return resp, hit
}

// cached tells whether the agent's own cache answers.
func (q *request) cached() bool {
	return q.cacheable && (q.keep || q.has("cached")) && !q.s.cfg.DisableCache
}

func (q *request) parseWait() error {
	if v := q.params.Get("index"); v != "" {
		index, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			return badRequest("Invalid index")
		}
		q.minIndex = index
	}
	var wait time.Duration
	if v := q.params.Get("wait"); v != "" {
		var err error
		wait, err = time.ParseDuration(v)
		if seconds, bare := strconv.ParseUint(v, 10, 31); bare == nil {
			wait, err = time.Duration(seconds)*time.Second, nil
		}
		if err != nil {
			return badRequest("Invalid wait time")
		}
	}
	q.waitFor(wait)
	return nil
}

// waitFor sets how long the request waits for a change; 0: the client does not say.
func (q *request) waitFor(wait time.Duration) {
	if wait <= 0 {
		wait = q.s.cfg.DefaultWait
	}
	q.wait = min(wait, q.s.cfg.MaxWait)
	// Many clients may watch the same thing. They must not all come back at once.
	q.jitter = rand.N(q.wait/jitterShare + 1)
	q.wait += q.jitter
}

// jitterShare is the greatest part of its wait that a request waits longer.
const jitterShare = 16

func (q *request) has(name string) bool {
	_, ok := q.params[name]
	return ok
}

// flag tells whether a parameter is given and not "false" or "0".
func (q *request) flag(name string) (bool, error) {
	v, ok := q.params[name]
	if !ok || len(v) == 0 || v[0] == "" {
		return ok, nil
	}
	b, err := strconv.ParseBool(v[0])
	if err != nil {
		return false, badRequest("Invalid value for ?%s", name)
	}
	return b, nil
}

// nodeMeta reads the parameters node-meta=key:value.
func (q *request) nodeMeta() map[string]string {
	pairs := q.params["node-meta"]
	if len(pairs) == 0 {
		return nil
	}
	meta := map[string]string{}
	for _, p := range pairs {
		k, v, _ := strings.Cut(p, ":")
		meta[k] = v
	}
	return meta
}

// read asks the catalog, with the parameters of the request, and sets the headers about the answer.
func (q *request) read(what catalog.Query) (any, error) {
	return q.valueOf(q.query(what))
}

// query is the first half of read, for callers that can do without an answer.
func (q *request) query(what catalog.Query) *wire.Response {
	return q.doWithinMaxStale(&wire.Request{
		Read: &wire.Read{Query: what, Consistency: q.level, MinIndex: q.minIndex, Wait: q.wait, Pinned: q.pinned}})
}

// valueOf is the second half.
func (q *request) valueOf(resp *wire.Response) (any, error) {
	if err := responseError(resp); err != nil {
		q.setEmptyHeaders()
		return nil, err
	}
	if q.applied == 0 || resp.Applied < q.applied { // an answer made of two reads is as old as the older one
		q.applied = resp.Applied
	}
	q.setReadHeaders(resp)
	q.copies, q.next, q.from = resp.Answer.Copies, resp.Answer.Next, resp.From
	return resp.Answer.Value, nil
}

// setEmptyHeaders sets the headers of a list that could not be read.
func (q *request) setEmptyHeaders() {
	h := q.w.Header()
	h["X-Consul-Index"] = one
	h["X-Consul-Knownleader"] = knownLeader[false]
	h["X-Consul-Query-Backend"] = blockingQuery
}

func (q *request) setReadHeaders(resp *wire.Response) {
	h := q.w.Header()
	h["X-Consul-Index"] = []string{strconv.FormatUint(max(1, q.indexOf(resp)), 10)}
	h["X-Consul-Query-Backend"] = blockingQuery
	if resp.Answer.Filtered {
		h["X-Consul-Results-Filtered-By-Acls"] = filtered
	}
	q.setFreshnessHeaders(resp)
}

// setFreshnessHeaders sets the headers about the server and the age of its state.
func (q *request) setFreshnessHeaders(resp *wire.Response) {
	h := q.w.Header()
	h["X-Consul-Knownleader"] = knownLeader[resp.KnownLeader]
	contact := zero
	q.age = max(q.age, resp.LastContact)
	if ms := q.age.Milliseconds(); ms > 0 {
		contact = []string{strconv.FormatInt(ms, 10)}
	}
	h["X-Consul-Lastcontact"] = contact
	h["X-Consul-Effective-Consistency"] = levels[resp.Consistency]
}

var (
	knownLeader = map[bool][]string{true: {"true"}, false: {"false"}}
	levels      = map[wire.Consistency][]string{wire.Default: {"leader"}, wire.Consistent: {"consistent"}, wire.Stale: {"stale"}}
	zero        = []string{"0"}
	one         = []string{"1"}
	miss        = []string{"MISS"}
	hitCache    = []string{"HIT"}

	filtered      = []string{"true"}
	blockingQuery = []string{"blocking-query"}
	streaming     = []string{"streaming"}

	typeJSON = []string{"application/json"}
)

// responseError is the error in a response, nil if it has an answer.
func responseError(resp *wire.Response) error {
	switch resp.Code {
	case wire.OK:
		return nil
	case wire.Refused:
		return badRequest("%s", resp.Err)
	case wire.NoLeader:
		return &status{http.StatusInternalServerError, "No cluster leader"}
	case wire.Denied:
		return &status{http.StatusForbidden, resp.Err}
	case wire.Conflict:
		return &status{http.StatusUnprocessableEntity, resp.Err}
	case wire.Busy:
		return &status{http.StatusTooManyRequests, resp.Err}
	case wire.Overloaded:
		return &status{http.StatusServiceUnavailable, resp.Err}
	}
	return &status{http.StatusInternalServerError, resp.Err}
}

// write makes a command and returns its result.
func (q *request) write(c catalog.Command) (*catalog.Result, error) {
	if t := writeTimer(c); t != nil {
		defer t.Since(telemetry.Now())
	}
	q.trail.noteCommand(c)
	if err := catalog.Prepare(c); err != nil {
		return nil, &userError{err.Error()}
	}
	result, err := resultOf(q.doOnce(&wire.Request{Command: wire.AppendCommand(nil, c), Asked: c}))
	if err == nil && result.Tree != nil {
		q.w.Header().Set("X-Concord-Recorded", strconv.FormatUint(result.Tree.Recorded, 10))
	}
	return result, err
}

// resultOf is the result of a command, or why it has none.
func resultOf(resp *wire.Response) (*catalog.Result, error) {
	if err := responseError(resp); err != nil {
		return nil, err
	}
	if resp.Result.Err != "" {
		return nil, &status{http.StatusInternalServerError, resp.Result.Err}
	}
	return resp.Result, nil
}

// badFilter is what errors about filters begin with.
const badFilter = "Failed to create boolean expression evaluator: "

// filter compiles the parameter filter for elements of a type; nil if there is none.
func (q *request) filter(elements reflect.Type) (*filter.Filter, error) {
	expr := q.params.Get("filter")
	if expr == "" {
		return nil, nil
	}
	f, err := filter.Compile(expr, elements)
	if err != nil {
		return nil, &userError{badFilter + err.Error()}
	}
	return f, nil
}

// filtered applies the parameter filter to a list or map.
func (q *request) filtered(v any) (any, error) {
	f, err := q.filter(reflect.TypeOf(v).Elem())
	if err != nil {
		return nil, err
	}
	return f.Apply(v), nil
}

// statusOf is the status that an error is answered with.
func statusOf(err error) int {
	var s *status
	var invalid *local.InvalidError
	var unknown *local.NotFoundError
	var denied *catalog.Denied
	switch {
	case errors.As(err, &s):
		return s.code
	case errors.As(err, &invalid):
		return http.StatusBadRequest
	case errors.As(err, &unknown):
		return http.StatusNotFound
	case errors.As(err, &denied):
		return http.StatusForbidden
	case errors.Is(err, wire.ErrBusy):
		return http.StatusTooManyRequests
	case errors.Is(err, wire.ErrOverloaded):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

func (q *request) answerError(err error) {
	code := statusOf(err)
	// An ended context does not mean that the client is gone: this server may be closing. Without an answer from here,
	// net/http would send 200. A write that may never have happened would then look done.
	tooMany := code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable
	q.s.logRefusal(q.r, code, err.Error())
	if tooMany {
		q.w.Header().Set("Retry-After", "1")
	}
	if code == http.StatusGone { // browsers would cache it for good, although a history can be turned on
		q.w.Header().Set("Cache-Control", "no-store")
	}
	q.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	q.w.WriteHeader(code)
	io.WriteString(q.w, err.Error())
}
