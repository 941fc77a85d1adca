package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/api/admission"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/wire"
)

// Relay carries out requests that other agents took in at their own front doors. They go the way of all others, but
// nothing applies that the configuration says about this agent's own clients.
type Relay struct{ s *Server }

// NewRelay returns the relay of an agent with that configuration.
func NewRelay(cfg Config, backend Backend, log hclog.Logger) *Relay {
	cfg.DisableCache, cfg.DiscoveryMaxStale, cfg.TranslateWAN = true, 0, false
	s := New(cfg, backend, log)
	s.relays = true
	return &Relay{s}
}

// Config is the agent's, with defaults.
func (r *Relay) Config() *Config { return &r.s.cfg }

// Caller is who asks through another agent, and how.
type Caller struct {
	Secret string // of the token; empty: the anonymous one
	// Agent is the node that the other agent's certificate names, as NAME.DATACENTER; empty: none.
	Agent       string
	Address     string // of the other agent, as "host:port"
	Datacenter  string // that answers; empty: this one
	Consistency wire.Consistency
	// MinIndex, if not 0, lets reads wait for a higher index. They wait for Wait at most; 0: for the usual time.
	MinIndex uint64
	Wait     time.Duration
	// MaxStale, if not 0, ends the wait of a stale read that may have missed a change for that long.
	MaxStale time.Duration
}

// Origin describes another agent, which says nothing about its own clients. node and address are as in Caller. Without
// a certificate, its IP address stands for its name.
func (r *Relay) Origin(node, address string) wire.Origin {
	host, _, _ := net.SplitHostPort(address)
	name := strings.TrimSuffix(node, "."+r.s.cfg.Datacenter)
	return wire.Origin{Agent: cmp.Or(name, host), Address: host, UserAgent: "Consul agent", Opaque: true}.Bounded()
}

// Call is a request of another agent. One goroutine uses it, and calls End when it has sent the answer.
type Call struct {
	q        request
	out      collector
	maxStale time.Duration
}

// Begin begins a call, which ends with ctx at the latest. Calls of one name have answers of like sizes.
func (r *Relay) Begin(ctx context.Context, name string, by Caller) *Call {
	c := &Call{out: collector{header: http.Header{}, status: http.StatusOK}, maxStale: by.MaxStale}
	asked := http.Request{Method: http.MethodGet, URL: &url.URL{Path: name}, Body: http.NoBody}
	c.q = request{s: r.s, w: &c.out, r: asked.WithContext(ctx), level: by.Consistency, minIndex: by.MinIndex,
		relayed: cmp.Or(by.Secret, catalog.AnonymousSecret), through: by.Agent, origin: r.Origin(by.Agent, by.Address)}
	c.q.inDatacenter(by.Datacenter)
	c.waitFor(by.Wait)
	return c
}

// minRelayedBound keeps an agent with a tiny bound from polling.
const minRelayedBound = time.Second

func (c *Call) waitFor(wait time.Duration) {
	if c.q.waitFor(wait); c.maxStale > 0 && c.q.level == wire.Stale && c.q.minIndex > 0 {
		c.q.bound = max(c.maxStale, minRelayedBound)
	}
}

// Again forgets what the call has read, and says how the next reads wait.
func (c *Call) Again(level wire.Consistency, minIndex uint64, wait time.Duration) {
	c.End()
	clear(c.out.header)
	q := &c.q
	*q = request{s: q.s, w: q.w, r: q.r, relayed: q.relayed, through: q.through, atNode: q.atNode, dc: q.dc,
		origin: q.origin, pinned: q.pinned, level: level, minIndex: minIndex}
	c.waitFor(wait)
}

// Pin makes this server serve all further stale reads of the call from its own state, however old that is.
func (c *Call) Pin() { c.q.pinned = true }

// End gives back the room that large answers took.
func (c *Call) End() { c.q.release() }

// As lets the call go on with another token.
func (c *Call) As(secret string) { c.q.relayed = cmp.Or(secret, catalog.AnonymousSecret) }

// From tells the node of the agent that the client asked, and the client's address. They stand for _agent and _ip.
func (c *Call) From(node, address string) {
	c.q.atNode, c.q.r.RemoteAddr = node, net.JoinHostPort(address, "0")
}

// agentNode is the node of the agent that the client asked.
func (q *request) agentNode() string {
	if q.relayed != "" {
		return q.atNode
	}
	return q.s.cfg.NodeName
}

// Context ends when the caller does not wait any more.
func (c *Call) Context() context.Context { return c.q.r.Context() }

// Agent is this agent, as far as the caller's token allows.
func (c *Call) Agent() Agent { return c.q.agent() }

// Datacenter is the one that answers.
func (c *Call) Datacenter() string { return c.q.datacenter() }

// Rights are those of the caller in that datacenter.
func (c *Call) Rights() (*catalog.Rights, error) { return c.q.rights() }

// Read asks the catalog, and waits if the caller wants that. The answer is shared and must not be changed.
func (c *Call) Read(what catalog.Query) (any, error) { return c.q.read(what) }

// Derived reads, and returns what derive makes of the answer. Callers with the same answer share that, by its name.
func (c *Call) Derived(what catalog.Query, name string, derive func(any) []byte) (p []byte, _ error) {
	v, err := c.q.read(what)
	if err != nil {
		return nil, err
	}
	if p = c.Shared(v, name, func() []byte { return derive(v) }); p == nil {
		p = derive(v)
	}
	return p, nil
}

// Shared is a form of what the call has read last, which is made once for all callers with that answer. Nil: nobody
// else has it, or it is too large.
func (c *Call) Shared(answer any, form string, make func() []byte) []byte {
	if c.q.copies == nil || admission.Footprint(answer) > largestCopy*admission.EntrySize {
		return nil
	}
	return c.q.copies.Of(answer, form, make)
}

// Intentions is Read for a list of intentions in the form of the API.
func (c *Call) Intentions(what *catalog.IntentionsQuery) (any, error) { return c.q.intentions(what) }

// Combine begins an answer that is made of several reads. It waits, if the caller wants that, until one of them has
// changed. Reads after it do not wait, and Meta is about all of them.
func (c *Call) Combine(all ...catalog.Query) error { return c.q.combine(all...) }

// Write makes a command and returns its result.
func (c *Call) Write(cmd catalog.Command) (*catalog.Result, error) { return c.q.write(cmd) }

// Txn carries out a transaction, and returns what PUT /v1/txn would.
func (c *Call) Txn(ops []catalog.TxnOp) (any, error) { return c.q.txn(ops) }

// Fire fires a user event.
func (c *Call) Fire(e userevent.Event) error { return c.q.fire(e) }

// Instances reads all instances of all services with their checks, of a peer or of this cluster.
func (c *Call) Instances(peer string) ([]*catalog.CheckServiceNode, error) {
	c.q.params = url.Values{"peer": {peer}}
	v, err := c.q.read(c.q.ofPeer(&catalog.OverviewQuery{}))
	if err != nil {
		return nil, err
	}
	return instances(v.([]*catalog.NodeOverview)), nil
}

// Peers are the names of the clusters that show services here; none, if the caller may not know them.
func (c *Call) Peers() ([]string, error) { return c.q.peers() }

// Do sends any request to the servers. The error is that of the response's code.
func (c *Call) Do(req *wire.Request) (*wire.Response, error) {
	resp := c.q.do(req)
	return resp, responseError(resp)
}

// routesByName are the routes by method and path.
var routesByName = sync.OnceValue(func() map[string]handler {
	all := map[string]handler{}
	for _, r := range routes {
		method, path, _ := r.parts()
		all[method+" "+path] = r.handle
	}
	return all
})

// Endpoint returns what an endpoint would send as JSON; nil if it sends something else. The route is as in the
// reference, such as "GET /v1/health/service/{service}", and arg stands for the part in braces. The body becomes JSON,
// unless it is nil or bytes. Parameters that Caller has fields for do not count.
func (c *Call) Endpoint(route, arg string, params url.Values, body any) (any, error) {
	handle := routesByName()[route]
	if handle == nil {
		return nil, fmt.Errorf("there is no endpoint %s", route)
	}
	p, raw := body.([]byte)
	if !raw && body != nil {
		var err error
		if p, err = json.Marshal(body); err != nil {
			return nil, badRequest("Request decode failed: %v", err)
		}
	}
	q := &c.q
	q.arg, q.params, q.r.Body, q.r.ContentLength = arg, params, io.NopCloser(bytes.NewReader(p)), int64(len(p))
	answer, err := handle(q)
	if _, written := answer.(alreadyAnswered); written || err != nil {
		return nil, err
	}
	return answer, nil
}

// Transfer is Endpoint for bodies and answers of any length. What the endpoint sends, it writes.
func (c *Call) Transfer(route string, body io.Reader, answer io.Writer) error {
	c.q.w, c.q.r.Body = piped{&c.out, answer}, io.NopCloser(body)
	_, err := routesByName()[route](&c.q)
	return err
}

// piped keeps the headers of an answer, and passes its body on.
type piped struct {
	*collector
	to io.Writer
}

func (p piped) Write(b []byte) (int, error) { return p.to.Write(b) }

// Meta is what the headers of an answer would say.
type Meta struct {
	Index                 uint64 // at least 1
	LastContact           time.Duration
	KnownLeader           bool
	ResultsFilteredByACLs bool
}

// Meta is about what the call has read.
func (c *Call) Meta() Meta { return metaIn(c.out.header) }

func metaIn(h http.Header) Meta {
	index, _ := strconv.ParseUint(h.Get("X-Consul-Index"), 10, 64) // 0 if there is none
	ms, _ := strconv.ParseInt(h.Get("X-Consul-Lastcontact"), 10, 64)
	return Meta{max(index, 1), time.Duration(ms) * time.Millisecond, h.Get("X-Consul-Knownleader") == "true",
		h["X-Consul-Results-Filtered-By-Acls"] != nil}
}

// StatusOf is the status that the API answers an error of a Call with.
func StatusOf(err error) int { return statusOf(err) }
