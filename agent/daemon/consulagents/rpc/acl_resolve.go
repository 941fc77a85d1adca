package rpc

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/agent/wire"
	"concord/catalog"
)

// An agent decides by itself about its own endpoints. For that it reads the token of each client, and then the roles
// and policies that the token names. The secret is enough to read those, and no others.
func init() {
	serves(map[string]method{
		"ACL.TokenRead":     withACLs(with(readToken)),
		"ACL.PolicyResolve": withACLs(with(resolvePolicies)),
		"ACL.RoleResolve":   withACLs(with(resolveRoles)),
	})
}

var (
	errNoACLs = errors.New("ACL support disabled")
	// errNotGranted lets an agent read the token again. An empty answer would mean that the record is gone, and the agent
	// would remember that for all tokens.
	errNotGranted = errors.New("Permission denied: the token has no such policy or role")
)

func withACLs(do method) method {
	return func(c *call) (any, error) {
		if !c.config().ACLs {
			return nil, errNoACLs
		}
		return do(c)
	}
}

// ownToken reads the token that has a secret.
func (c *call) ownToken(secret string, expanded bool) (*catalog.Token, error) {
	c.As(secret)
	v, err := c.Read(&catalog.TokensQuery{Secret: catalog.Fingerprint(secret), Expanded: expanded})
	if err != nil && endpoint.StatusOf(err) != http.StatusForbidden {
		return nil, err
	}
	if found, _ := v.([]*catalog.Token); len(found) > 0 {
		return found[0], nil
	}
	return nil, errNoToken
}

var errNoToken = errors.New("token does not exist: ACL not found")

// confirmed asks the leader before it tells that a token or one of its grants is missing. This server may lack what was
// just made, and agents remember the refusal for a while.
func confirmed[T any](c *call, read func() (T, error)) (T, error) {
	v, err := read()
	if c.options.consistency() != wire.Stale || !errors.Is(err, errNoToken) && !errors.Is(err, errNotGranted) {
		return v, err
	}
	if !c.knowsLeader() {
		return v, err
	}
	c.Again(wire.Default, 0, 0)
	return read()
}

func (c *call) knowsLeader() bool {
	leader, err := c.Endpoint("GET /v1/status/leader", "", nil, nil)
	return err == nil && leader != ""
}

type tokenArgs struct {
	TokenID, TokenIDType string
	Expanded             *bool // agents before 1.12 do not send it
}

func readToken(c *call, a *tokenArgs) (any, error) {
	if a.TokenIDType == "accessor" {
		return readOthersToken(c, a)
	}
	if a.TokenID == "" { // an agent that means the anonymous token names it
		return nil, errNoToken
	}
	// Agents make the rules of identities and templates by themselves, but old ones do not know all of them.
	spelledOut := a.Expanded == nil && c.options.AllowStale
	t, err := confirmed(c, func() (*catalog.Token, error) { return c.ownToken(a.TokenID, spelledOut) })
	if err != nil {
		return nil, err
	}
	if spelledOut {
		t = withSyntheticPolicies(t, c.Datacenter())
	}
	return codec.Record{codec.Field{Name: "Token", Value: t},
		codec.Field{Name: "SourceDatacenter", Value: c.Datacenter()}, c.Meta()}, nil
}

func readOthersToken(c *call, a *tokenArgs) (any, error) {
	params := c.params()
	if a.Expanded != nil && *a.Expanded {
		params.Set("expanded", "")
	}
	v, err := c.Endpoint("GET /v1/acl/token/{accessor}", a.TokenID, params, nil)
	if err != nil {
		return nil, err
	}
	reply := codec.Record{codec.Field{Name: "Token", Value: v},
		codec.Field{Name: "SourceDatacenter", Value: c.Datacenter()}, c.Meta()}
	if params.Has("expanded") {
		reply = append(reply, v) // policies and roles stand beside the token
	}
	return reply, nil
}

// synthetic tells whether a policy stands for an identity or a template.
func synthetic(p *catalog.Policy) bool { return p.CreateIndex == 0 }

// withSyntheticPolicies links a token to the policies that its identities and templates stand for in a datacenter.
func withSyntheticPolicies(t *catalog.Token, datacenter string) *catalog.Token {
	linked := *t
	linked.Policies = slices.Clone(t.Policies)
	for _, p := range grantsOf(t).Policies {
		if synthetic(p) && (len(p.Datacenters) == 0 || slices.Contains(p.Datacenters, datacenter)) {
			linked.Policies = append(linked.Policies, catalog.Link{ID: p.ID, Name: "synthetic-policy"})
		}
	}
	return &linked
}

func grantsOf(t *catalog.Token) *catalog.Expansion { return cmp.Or(t.Expansion, &catalog.Expansion{}) }

// granted picks records by their IDs from those that the caller's token has.
func granted[T any](c *call, ids []string, all func(*catalog.Expansion) []*T, idOf func(*T) string) ([]*T, error) {
	return confirmed(c, func() ([]*T, error) {
		t, err := c.ownToken(c.options.Token, true)
		if err != nil {
			return nil, err
		}
		byID := map[string]*T{}
		for _, record := range all(grantsOf(t)) {
			byID[strings.ToLower(idOf(record))] = record
		}
		var picked []*T
		for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
			record := byID[id]
			if record == nil {
				return nil, errNotGranted
			}
			picked = append(picked, record)
		}
		return picked, nil
	})
}

func resolvePolicies(c *call, a *struct{ PolicyIDs []string }) (any, error) {
	list, err := granted(c, a.PolicyIDs, func(e *catalog.Expansion) []*catalog.Policy { return e.Policies },
		func(p *catalog.Policy) string { return p.ID })
	for i, p := range list {
		if synthetic(p) { // tokens with other datacenters share its ID, and only those that it counts for name it
			anywhere := *p
			anywhere.Datacenters, list[i] = nil, &anywhere
		}
	}
	return c.indexed("Policies", list, err)
}

func resolveRoles(c *call, a *struct{ RoleIDs []string }) (any, error) {
	list, err := granted(c, a.RoleIDs, func(e *catalog.Expansion) []*catalog.Role { return e.Roles },
		func(r *catalog.Role) string { return r.ID })
	return c.indexed("Roles", list, err)
}
