package endpoint

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
)

// Parse sets the options of a call from the parameters that all routes have, and refuses those that the route cannot
// ignore. It removes the flags of a write that are false. Transports that have URLs call it once, before Invoke.
func (a *API) Parse(c *call.Call, in *Input) error {
	q := request{Input: in, api: a, call: c}
	if in.Route.Is(discovery) && !q.has("leader") {
		c.DefaultMaxStale = a.cfg.DiscoveryMaxStale
	}
	if len(in.Params) == 0 {
		return nil
	}
	if err := q.checkParams(); err != nil {
		return err
	}
	if in.Route.Method != http.MethodGet {
		if err := q.checkWriteParams(in.Route.Params); err != nil {
			return err
		}
	}
	if err := q.parseConsistency(); err != nil {
		return err
	}
	if err := q.parseTrace(); err != nil {
		return err
	}
	c.InDatacenter(cmp.Or(in.Params.Get("datacenter"), in.Params.Get("dc")))
	if err := q.parseMaxStale(); err != nil {
		return err
	}
	c.Cached, c.Hash = q.has("cached"), in.Params.Get("hash")
	return q.parseWait()
}

func (q *request) parseConsistency() error {
	switch stale, consistent := q.has("stale"), q.has("consistent"); {
	case stale && consistent && !q.Route.Is(ofAgent):
		return BadRequest("Cannot specify ?stale with ?consistent, conflicting semantics.")
	case consistent && q.has("cached") && !q.api.cfg.DisableCache:
		return BadRequest("Cannot specify ?cached with ?consistent, conflicting semantics.")
	case stale:
		q.call.Consistency = wire.Stale
	case consistent:
		q.call.Consistency = wire.Consistent
	}
	return nil
}

// tracers say who may know the path of requests.
type tracers interface {
	// MayTrace returns an error if the client may not know the path of its requests through the cluster.
	MayTrace(ctx context.Context) error
}

// parseTrace begins the trace that the parameter asks for.
func (q *request) parseTrace() error {
	wanted, err := q.flag("trace")
	if err != nil || !wanted {
		return err
	}
	if err := q.agent().MayTrace(q.ctx()); err != nil {
		return err
	}
	q.call.StartTrace().Requested = true
	return nil
}

// parseMaxStale reads how old the state may be that a read shows.
func (q *request) parseMaxStale() error {
	name := "max-stale"
	if q.Params.Get("max_stale") != "" && !q.Route.Is(ofAgent) {
		name = "max_stale"
	} else if !q.has(name) {
		return nil
	}
	text := q.Params.Get(name)
	bound, err := time.ParseDuration(text)
	if name == "max_stale" {
		bound = max(bound, 0) // Consul takes a negative one for none
	}
	switch {
	case err != nil || bound < 0:
		if q.Route.Method != http.MethodGet {
			return nil // most have nothing to read
		}
		return BadRequest("Invalid %s value %q: a duration like 10s is expected", name, text)
	case bound > 0 && q.call.Consistency == wire.Consistent:
		return BadRequest("Cannot specify ?%s with ?consistent, conflicting semantics.", name)
	}
	q.call.MaxStale = bound
	return nil
}

func (q *request) parseWait() error {
	if v := q.Params.Get("index"); v != "" {
		index, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			return BadRequest("Invalid index")
		}
		q.call.MinIndex = index
	}
	var wait time.Duration
	if v := q.Params.Get("wait"); v != "" {
		var err error
		wait, err = time.ParseDuration(v)
		if seconds, bare := strconv.ParseUint(v, 10, 31); bare == nil {
			wait, err = time.Duration(seconds)*time.Second, nil
		}
		if err != nil {
			return BadRequest("Invalid wait time")
		}
	}
	q.call.WaitFor(wait)
	return nil
}
