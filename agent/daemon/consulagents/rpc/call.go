package rpc

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/redirect"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/agent/wire"
	"concord/internal/msgpack"
)

// options are the arguments that all methods may have.
type options struct {
	Datacenter, Token              string
	MinQueryIndex                  uint64
	MaxQueryTime, MaxStaleDuration time.Duration
	AllowStale, RequireConsistent  bool
	Filter                         string
}

func (o *options) consistency() wire.Consistency {
	switch {
	case o.RequireConsistent:
		return wire.Consistent
	case o.AllowStale:
		return wire.Stale
	}
	return wire.Default
}

// failedIndex is what agents remember of a failed read. They pass an answer on only if it has a higher index.
const failedIndex = 1

func (o *options) minIndex() uint64 {
	if o.MinQueryIndex == failedIndex {
		return 0
	}
	return o.MinQueryIndex
}

// call is a call under way.
type call struct {
	*endpoint.Relayed
	options options
	server  *Server
	peer    *peer
	request *request // until the arguments are read
	args    []byte
	unwatch func() // set if a redirection interrupts the call
}

// answer carries out a call, and sends the answer.
func (st *stream) answer(r *request) {
	c := &call{server: st.s, peer: st.peer, request: r}
	defer c.end()
	var h header
	var reply any
	err := c.begin(st, &h)
	if err == nil {
		reply, err = c.admitAndRun(h.ServiceMethod)
	}
	if c.unwatch != nil && redirect.Interrupted(c.Context()) {
		reply, err = nil, redirect.Err
	}
	h.Error = ""
	st.send(h, reply, err)
}

func (c *call) begin(st *stream, h *header) error {
	rest := msgpack.Reader{P: c.request.p}
	rest.Skip(1)
	c.args = rest.P
	err := codec.Decode(c.request.p, h)
	var packed []byte // the kind of a configuration entry, and then the usual map
	switch {
	case err != nil, h.ServiceMethod == autoConfig: // that has protocol buffers, and no options
	case codec.Decode(c.args, &packed) == nil && packed != nil:
		err = codec.Decode(packed, new(string), &c.options)
	default:
		err = codec.Decode(c.args, &c.options)
	}
	if err != nil {
		return badArguments(err)
	}
	o, ctx, from := &c.options, st.ctx, st.peer.conn.RemoteAddr()
	if st.s.cfg.Redirects.Has(from) {
		return redirect.Err
	}
	if o.MinQueryIndex > 0 {
		ctx, c.unwatch = st.s.cfg.Redirects.Watch(ctx, from)
	}
	c.Relayed = st.s.cfg.Relay.Begin(ctx, known(h.ServiceMethod), endpoint.RemoteAgent{Secret: o.Token, Agent: st.peer.node,
		Address: from.String(), Datacenter: o.Datacenter, Consistency: o.consistency(),
		MinIndex: o.minIndex(), Wait: o.MaxQueryTime, MaxStale: o.MaxStaleDuration})
	return nil
}

func badArguments(err error) error { return fmt.Errorf("rpc: cannot read the arguments: %w", err) }

const panicked = "agent: panic in an RPC handler for Consul agents: please report this bug"

func (c *call) run(name string) (reply any, err error) {
	defer func() { // as net/http does for the same handlers
		if why := recover(); why != nil {
			c.server.log.Panicked(panicked, why, "method", known(name))
			reply, err = nil, errors.New("rpc: internal server error: see the server's log")
		}
	}()
	r, err := find(name, c.peer.guest)
	if err != nil {
		return nil, err
	}
	r.calls().Add(1)
	if reply, err = r.do(c); err == nil && slices.Contains(provingWrites, name) {
		c.peer.memory.MoveTo(c.server.cfg.Budgets.WriterMemory)
	}
	return reply, err
}

// provingWrites succeed only with a permission to write. Whoever has that can fill the memory anyway.
var provingWrites = []string{"KVS.Apply", "Catalog.Register", "Coordinate.Update"}

// decode reads the arguments. A call that waits then keeps no buffer, but a large one is still charged.
func (c *call) decode(to any) error {
	if err := codec.Decode(c.args, to); err != nil {
		return badArguments(err)
	}
	if len(c.request.p) <= smallRequest {
		c.peer.free(c.request)
		c.request, c.args = nil, nil
	}
	return nil
}

func (c *call) end() {
	if c.Relayed != nil {
		c.End()
	}
	if c.unwatch != nil {
		c.unwatch()
	}
	if c.request != nil {
		c.peer.free(c.request)
	}
}

// config is that of this server's HTTP API.
func (c *call) config() *endpoint.Config { return c.server.cfg.Relay.Config() }

// params are those of a request to an endpoint: the call's filter, and pairs of names and values. Empty values are left
// out.
func (c *call) params(pairs ...string) url.Values {
	all := url.Values{}
	if c.options.Filter != "" {
		all.Set("filter", c.options.Filter)
	}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			all.Add(pairs[i], pairs[i+1])
		}
	}
	return all
}

// Meta is about what the call has read.
func (c *call) Meta() endpoint.QueryMeta {
	m := c.Relayed.Meta()
	m.Index = max(m.Index, failedIndex+1)
	return m
}

// reshape copies the fields of an endpoint's answer into those of the same names.
func reshape(from, to any) error {
	p, err := codec.Marshal(from)
	if err != nil {
		return err
	}
	return codec.Decode(p, to)
}

// indexed is the reply of a read: a value in a field, beside the index and its kin.
func (c *call) indexed(field string, value any, err error) (any, error) {
	return codec.Record{codec.Field{Name: field, Value: value}, c.Meta()}, err
}

// found is indexed for an endpoint that may find nothing.
func (c *call) found(field string, value any, err error) (any, error) {
	if missing(err) {
		return c.indexed(field, nil, nil)
	}
	return c.indexed(field, value, err)
}

// done is the reply of methods that have nothing to say.
var done = struct{}{}

// missing tells that an endpoint has found nothing. For Consul's agents that is an empty answer, and no error.
func missing(err error) bool { return err != nil && endpoint.StatusOf(err) == http.StatusNotFound }

// tryAgain lets an agent repeat a call at another server, even a write.
const tryAgain = "rate limit exceeded, try again later or against a different server"

// errorText is an error in the words that agents look for.
func errorText(err error) string {
	text := err.Error()
	switch {
	case endpoint.StatusOf(err) == http.StatusTooManyRequests && !strings.Contains(text, tryAgain):
		return text + ": " + tryAgain
	case text == "": // that would look like success
		return http.StatusText(endpoint.StatusOf(err))
	}
	return text
}
