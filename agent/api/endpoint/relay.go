package endpoint

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
)

// Relay serves the requests that Consul's agents forward for their clients. They use the same handlers and limits as
// all others, but not the settings for this agent's own clients, such as its cache and its blocked endpoints.
type Relay struct{ api *API }

// Relay returns the entry for other agents.
func (a *API) Relay() *Relay { return &Relay{a} }

// Config is the agent's, with defaults.
func (r *Relay) Config() *Config { return &r.api.cfg }

// RemoteAgent is who asks through another agent, and how.
type RemoteAgent struct {
	Secret string // of the token; empty: the anonymous one
	// Agent is the node that the other agent's certificate names, as NAME.DATACENTER; empty: none.
	Agent       string
	Address     string // of the other agent, as "host:port"
	Datacenter  string // that responds; empty: this one
	Consistency wire.Consistency
	// MinIndex, if not 0, lets reads wait for a higher index. They wait for Wait at most; 0: for the usual time.
	MinIndex uint64
	Wait     time.Duration
	// MaxStale, if not 0, ends the wait of a stale read that may have missed a change for that long.
	MaxStale time.Duration
}

// Origin describes another agent, which says nothing about its own clients. node and address are as in RemoteAgent.
// Without a certificate, its IP address stands for its name.
func (r *Relay) Origin(node, address string) wire.Origin {
	host, _, _ := net.SplitHostPort(address)
	name := strings.TrimSuffix(node, "."+r.api.cfg.Datacenter)
	return wire.Origin{Agent: cmp.Or(name, host), Address: host, UserAgent: "Consul agent", Opaque: true}.Bounded()
}

// Relayed is a request of another agent. One goroutine uses it, and calls End when it has sent the response.
type Relayed struct {
	api          *API
	call         call.Call
	maxStale     time.Duration
	node, source string // see From
}

// Begin begins a call, which ends with ctx at the latest. Calls of one name have responses of similar sizes.
func (r *Relay) Begin(ctx context.Context, name string, by RemoteAgent) *Relayed {
	c := &Relayed{api: r.api, maxStale: by.MaxStale}
	r.api.pipeline.Begin(ctx, &c.call, name, call.Caller{Secret: cmp.Or(by.Secret, catalog.AnonymousSecret),
		Origin: r.Origin(by.Agent, by.Address), Relayed: true, CertifiedNode: by.Agent})
	c.call.InDatacenter(by.Datacenter)
	c.waitFor(by.Consistency, by.MinIndex, by.Wait)
	return c
}

// request lets the call use a part of a handler.
func (c *Relayed) request(params url.Values) *request {
	return &request{Input: &Input{Params: params}, api: c.api, call: &c.call}
}

// minRelayedBound keeps an agent with a tiny bound from polling.
const minRelayedBound = time.Second

func (c *Relayed) waitFor(level wire.Consistency, minIndex uint64, wait time.Duration) {
	c.call.Consistency, c.call.MinIndex = level, minIndex
	if c.call.WaitFor(wait); c.maxStale > 0 && level == wire.Stale && minIndex > 0 {
		c.call.MaxStale = max(c.maxStale, minRelayedBound)
	}
}

// Again forgets what the call has read, and says how the next reads wait.
func (c *Relayed) Again(level wire.Consistency, minIndex uint64, wait time.Duration) {
	c.call.Reset(call.Options{RemoteDC: c.call.RemoteDC, Pinned: c.call.Pinned})
	c.waitFor(level, minIndex, wait)
}

// Pin makes this server serve all further stale reads of the call from its own state, however old that is.
func (c *Relayed) Pin() { c.call.Pinned = true }

// End frees what the call holds.
func (c *Relayed) End() { c.call.End() }

// As lets the call go on with another token.
func (c *Relayed) As(secret string) { c.call.Caller.Secret = cmp.Or(secret, catalog.AnonymousSecret) }

// From tells the node of the agent that the client asked, and the client's address. They stand for _agent and _ip.
func (c *Relayed) From(node, address string) { c.node, c.source = node, address }

// Context ends when the caller does not wait any more.
func (c *Relayed) Context() context.Context { return c.call.Context() }

// Agent is this agent, as far as the caller's token allows.
func (c *Relayed) Agent() Agent { return c.api.Agent(&c.call.Caller) }

// Datacenter is the one that responds.
func (c *Relayed) Datacenter() string { return c.call.Datacenter() }

// Rights are those of the caller in that datacenter.
func (c *Relayed) Rights() (*catalog.Rights, error) { return c.request(nil).rights() }

// Read asks the catalog, and waits if the caller wants that. The response is shared and must not be changed.
func (c *Relayed) Read(what catalog.Query) (any, error) { return c.call.Read(what) }

// Derived reads, and returns what derive makes of the response. Callers with the same response share that, by its name.
func (c *Relayed) Derived(what catalog.Query, name string, derive func(any) []byte) (p []byte, _ error) {
	v, err := c.call.Read(what)
	if err != nil {
		return nil, err
	}
	if p = c.Shared(v, name, func() []byte { return derive(v) }); p == nil {
		p = derive(v)
	}
	return p, nil
}

// Shared is a form of what the call has read last, which is made once for all callers with that result. Nil: nobody
// else has it, or it is too large.
func (c *Relayed) Shared(result any, form string, make func() []byte) []byte {
	return c.call.Shared(result, form, make)
}

// Intentions is Read for a list of intentions in the form of the API.
func (c *Relayed) Intentions(what *catalog.IntentionsQuery) (any, error) {
	return c.request(nil).intentions(what)
}

// Combine begins a response that is made of several reads. It waits, if the caller wants that, until one of them has
// changed. Reads after it do not wait, and Meta is about all of them.
func (c *Relayed) Combine(all ...catalog.Query) error { return c.call.Combine(all...) }

// Write applies a command and returns its result.
func (c *Relayed) Write(cmd catalog.Command) (*catalog.Result, error) { return c.call.Write(cmd) }

// Txn runs a transaction, and returns what PUT /v1/txn would.
func (c *Relayed) Txn(ops []catalog.TxnOp) (any, error) { return c.request(nil).txn(ops) }

// Fire fires a user event.
func (c *Relayed) Fire(e userevent.Event) error { return c.request(nil).fire(e) }

// Instances reads all instances of all services with their checks, of a peer or of this cluster.
func (c *Relayed) Instances(peer string) ([]*catalog.CheckServiceNode, error) {
	v, err := c.call.Read(c.request(url.Values{"peer": {peer}}).ofPeer(&catalog.OverviewQuery{}))
	if err != nil {
		return nil, err
	}
	return instances(v.([]*catalog.NodeOverview)), nil
}

// InstancesOf reads at least the instances of some services and their proxies, with their checks.
func (c *Relayed) InstancesOf(services []string) ([]*catalog.CheckServiceNode, error) {
	q := c.request(nil)
	nodes, err := q.readServices(services)
	if err == nil {
		err = q.noteHidden()
	}
	return instances(nodes), err
}

// CombineGateway is Combine for a response about a gateway and the instances that it leads to.
func (c *Relayed) CombineGateway(name string) error { return c.request(nil).combineGateway(name) }

// Peers are the names of the clusters that show services here; none, if the caller may not know them.
func (c *Relayed) Peers() ([]string, error) { return c.call.Peers() }

// Do sends any request to the servers. The error is that of the response's code.
func (c *Relayed) Do(req *wire.Request) (*wire.Response, error) {
	resp := c.call.Send(req)
	return resp, call.ErrorOf(resp)
}

// routesByName are the routes by method and path.
var routesByName = sync.OnceValue(func() map[string]*Route {
	all := map[string]*Route{}
	for _, r := range routes {
		all[r.Method+" "+r.Pattern] = r
	}
	return all
})

// Endpoint returns what an endpoint would send as JSON; nil if it sends something else. The route is as in the
// reference, such as "GET /v1/health/service/{service}", and arg stands for the part in braces. The body becomes JSON,
// unless it is nil or bytes. Parameters that RemoteAgent has fields for do not count.
func (c *Relayed) Endpoint(route, arg string, params url.Values, body any) (any, error) {
	p, raw := body.([]byte)
	if !raw && body != nil {
		var err error
		if p, err = json.Marshal(body); err != nil {
			return nil, BadRequest("Request decode failed: %v", err)
		}
	}
	v, err := c.invoke(route, arg, params, relayedBody{bytes: p})
	if _, raw := v.(Raw); raw {
		return nil, err
	}
	return v, err
}

func (c *Relayed) invoke(route, arg string, params url.Values, body Body) (any, error) {
	in := &Input{Route: routesByName()[route], Arg: arg, Params: params, Body: body, Node: c.node, Source: c.source}
	if in.Route == nil {
		return nil, fmt.Errorf("there is no endpoint %s", route)
	}
	result, err := c.api.Invoke(&c.call, in)
	return result.Body, err
}

// Transfer is Endpoint for a body of any size. If the response is a Download, it goes to w.
func (c *Relayed) Transfer(route string, body io.Reader, w io.Writer) error {
	v, err := c.invoke(route, "", nil, relayedBody{stream: body})
	if d, ok := v.(Download); ok {
		return d.Write(w)
	}
	return err
}

// relayedBody is the Body of Endpoint, which is in memory already, or that of Transfer.
type relayedBody struct {
	bytes  []byte
	stream io.Reader
}

func (b relayedBody) Empty() bool { return len(b.bytes) == 0 && b.stream == nil }

func (b relayedBody) ReadAll(limit int64, setting string) ([]byte, error) {
	if int64(len(b.bytes)) > limit {
		return nil, TooLarge(fmt.Sprintf("(%d bytes)", len(b.bytes)), limit, setting)
	}
	return b.bytes, nil
}

func (b relayedBody) Open(authorize func() error) (io.Reader, error) { return b.stream, authorize() }

// QueryMeta is the part of call.Meta that Consul's agents get.
type QueryMeta struct {
	Index                 uint64 // at least 1
	LastContact           time.Duration
	KnownLeader           bool
	ResultsFilteredByACLs bool
}

// QueryMeta is about what the call has read.
func (c *Relayed) Meta() QueryMeta { return queryMetaOf(&c.call.Meta) }

func queryMetaOf(m *call.Meta) QueryMeta {
	return QueryMeta{max(m.Index, 1), m.LastContact.Truncate(time.Millisecond), m.Leader == call.KnownLeader,
		m.Filtered}
}
