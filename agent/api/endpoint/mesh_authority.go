package endpoint

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"time"

	"concord/agent/api/call"
	"concord/agent/internal/expiry"
	"concord/agent/mesh/authority"
	"concord/agent/mesh/follow"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/text/decode"
)

// certificates has those of the services at this agent.
type certificates interface {
	// Roots are the certificates that services trust, once their index is greater than after, or after a time.
	Roots(ctx context.Context, after uint64, wait time.Duration) (authority.RootList, error)
	// Leaf is the certificate of a service with its key, in the same way. known tells that the agent had it already.
	Leaf(ctx context.Context, service string, after uint64, wait time.Duration) (leaf *authority.Leaf, known bool,
		err error)
	// Certificates tells when those end that the agent depends on.
	Certificates(ctx context.Context) (expiry.Report, error)
	// Proxy is what a proxy or gateway that is registered with this agent has to know, in the same way. The key needs no
	// token.
	Proxy(ctx context.Context, k follow.Key, after uint64, wait time.Duration) (*follow.State, error)
}

// withConnect makes an endpoint respond only if the configuration has the service mesh.
func withConnect(h handler) handler {
	return func(q *request) (any, error) {
		if !q.api.cfg.Connect {
			return nil, &userError{"Connect must be enabled in order to use this endpoint"}
		}
		return h(q)
	}
}

// listWithConnect does the same for a list that clients can wait for.
func listWithConnect(h handler) handler {
	return func(q *request) (any, error) {
		if !q.api.cfg.Connect {
			q.call.Meta.NoteFailedRead()
		}
		return withConnect(h)(q)
	}
}

// rootBody is a root without what only servers use.
type rootBody struct {
	*catalog.Root
	RotatedOutAt, LeafCertTTL *struct{} `json:",omitempty"`
	DaysRemaining             *int      `json:",omitempty"`
}

// rootsAnswer are the roots that proxies trust.
type rootsAnswer struct {
	ActiveRootID, TrustDomain string
	Roots                     []rootBody
}

func rootsBody(list []*catalog.Root) any {
	out := rootsAnswer{Roots: []rootBody{}}
	for _, r := range authority.Reported(list) {
		days := expiry.Days(r.NotAfter, time.Now())
		out.Roots = append(out.Roots, rootBody{Root: r, DaysRemaining: &days})
		if r.Active {
			out.ActiveRootID, out.TrustDomain = r.ID, authority.TrustDomain(r.ExternalTrustDomain)
		}
	}
	return out
}

func listRoots(q *request) (any, error) {
	pem, err := q.flag("pem")
	if err != nil {
		return nil, err
	}
	v, err := q.call.Read(&catalog.RootsQuery{})
	if err != nil || !pem {
		return rootsBody(listOfRoots(v)), err
	}
	var chain []byte
	for _, r := range authority.Reported(listOfRoots(v)) {
		chain = append(chain, r.RootCert...)
	}
	return Raw{Type: "application/pem-certificate-chain", Bytes: chain}, nil
}

func listOfRoots(v any) []*catalog.Root {
	list, _ := v.([]*catalog.Root)
	return list
}

// listAgentRoots responds from what the agent knows, so it also works while all servers are away. Without
// http_config.use_cache it asks them.
func listAgentRoots(q *request) (any, error) {
	if q.api.cfg.DisableCache || q.call.Caller.Relayed {
		v, err := q.call.Read(&catalog.RootsQuery{})
		return rootsBody(listOfRoots(v)), err
	}
	roots, err := q.agent().Roots(q.ctx(), q.call.MinIndex, q.call.Wait)
	if err != nil {
		return nil, uncertified(err)
	}
	meta := &q.call.Meta
	meta.SetIndex(max(1, roots.Index))
	meta.Leader, meta.Backend = call.KnownLeader, call.BlockingQuery
	meta.NoteCache(q.call.MinIndex == 0 || q.call.MinIndex < roots.Index, time.Since(roots.At))
	return rootsBody(roots.List), nil
}

func issueLeaf(q *request) (any, error) {
	leaf, known, err := q.agent().Leaf(q.ctx(), q.Arg, q.call.MinIndex, q.call.Wait)
	if err != nil {
		return nil, uncertified(err)
	}
	q.call.Meta.SetIndex(leaf.ModifyIndex)
	q.call.Meta.NoteCache(known, time.Since(leaf.ValidAfter))
	return leaf, nil
}

// maxProxyText bounds the configuration of a proxy that is not registered.
const maxProxyText = 16 << 10

// readProxyState responds with all that a proxy has to know. Consul has no such endpoint: its agents tell only Envoys.
func readProxyState(q *request) (any, error) {
	var unregistered catalog.Proxy
	if text := q.Params.Get("proxy"); text != "" {
		if len(text) > maxProxyText {
			return nil, BadRequest("the configuration of the proxy has more than %d bytes: register the proxy",
				maxProxyText)
		}
		_, err := decode.CheckJSON([]byte(text))
		if err == nil {
			err = json.Unmarshal([]byte(text), &unregistered)
		}
		if err != nil {
			return nil, BadRequest("the parameter proxy must be the configuration of a proxy: %v", err)
		}
		if unregistered.Config().DestinationServiceName == "" {
			return nil, BadRequest("the parameter proxy must have a DestinationServiceName")
		}
	}
	bare, err := q.flag("registration")
	if err != nil {
		return nil, err
	}
	k := follow.Key{ID: q.Arg, Proxy: unregistered, Bare: bare}
	s, err := q.agent().Proxy(q.ctx(), k, q.call.MinIndex, q.call.Wait)
	switch {
	case errors.Is(err, follow.ErrUnknown):
		return nil, notFound("%v", err)
	case err != nil:
		return nil, uncertified(err)
	}
	q.call.Meta.SetIndex(s.Index)
	return s.Proxy, nil
}

// uncertified is the error of a client that gets no certificate.
func uncertified(err error) error {
	var refusal *authority.Refusal
	switch {
	case !errors.As(err, &refusal):
		return err
	case refusal.Response.Code == wire.Refused:
		return &userError{err.Error()}
	}
	return call.ErrorOf(refusal.Response)
}

// caConfiguration is the JSON form of the configuration of the certificate authority.
type caConfiguration struct {
	Provider                 string
	Config                   map[string]any
	State                    map[string]string
	ForceWithoutCrossSigning bool
	catalog.RaftIndex
}

// caConfig is the present configuration; nil: there is none yet.
func (q *request) caConfig() (*catalog.AuthorityConfig, error) {
	resp := q.call.SendRead(&wire.Request{
		Read: &wire.Read{Query: &catalog.AuthorityConfigQuery{}, Consistency: q.call.Consistency}})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	return resp.Answer.Value.(*catalog.AuthorityConfig), nil
}

func readCAConfiguration(q *request) (any, error) {
	c, err := q.caConfig()
	if err != nil {
		return nil, err
	}
	if c == nil {
		return nil, &userError{"the mesh CA is not initialized yet: try again in a moment"}
	}
	out := caConfiguration{Provider: c.Provider, ForceWithoutCrossSigning: c.ForceWithoutCrossSigning,
		RaftIndex: c.RaftIndex}
	if c.Config != "" {
		if err := json.Unmarshal([]byte(c.Config), &out.Config); err != nil {
			return nil, err
		}
	}
	out.State, err = stateOf(c)
	return out, err
}

// stateOf is what the provider remembers. As in Consul, the built-in one only gives back a setting, by which the tests
// of clients try whether they can read it.
func stateOf(c *catalog.AuthorityConfig) (state map[string]string, err error) {
	if c.State != "" {
		err = json.Unmarshal([]byte(c.State), &state)
		return state, err
	}
	var settings struct {
		State map[string]string `json:"test_state"`
	}
	if json.Unmarshal([]byte(c.Config), &settings) != nil { // another provider may mean something else by the name
		return nil, nil
	}
	return settings.State, nil
}

func writeCAConfiguration(q *request) (any, error) {
	var body struct {
		caConfiguration
		Force bool `json:"force_without_cross_signing"` // Consul takes this spelling, too
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	body.ForceWithoutCrossSigning = body.ForceWithoutCrossSigning || body.Force
	if len(body.State) > 0 {
		c, err := q.caConfig()
		if err != nil {
			return nil, err
		}
		if state, err := stateOf(cmp.Or(c, &catalog.AuthorityConfig{})); err != nil || !maps.Equal(state, body.State) {
			return nil, BadRequest("Provider State is read-only. It must be omitted or identical to the current value")
		}
	}
	next := &catalog.AuthorityConfig{Provider: body.Provider, ForceWithoutCrossSigning: body.ForceWithoutCrossSigning}
	if body.Config != nil {
		text, err := json.Marshal(body.Config)
		if err != nil {
			return nil, err
		}
		next.Config = catalog.Settings(text)
	}
	_, err := q.procedure(&wire.ConfigureAuthority{Config: next})
	return nil, err
}
