package endpoint

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// rights are those of the client.
func (q *request) rights() (*catalog.Rights, error) {
	client := catalog.Client{Token: q.agent().Token(), Datacenter: q.call.Datacenter(),
		Open: q.api.cfg.DefaultPolicy == "allow"}
	resp := q.call.SendRead(&wire.Request{
		Read: &wire.Read{Query: &catalog.RightsQuery{Client: client}, Consistency: q.call.Consistency}})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	if rights := resp.Answer.Value.(*catalog.Rights); rights != nil {
		return rights, nil
	}
	return nil, catalog.ErrNoToken
}

// knownRights are those of the client as this agent knows them, also without its servers. They are for responses that
// need nothing else of the servers.
func (q *request) knownRights() (*catalog.Rights, error) {
	if q.call.RemoteDC != "" {
		return q.rights()
	}
	return q.agent().Rights(q.ctx())
}

// mayReadTemplates tells why the client may not read the built-in templates of policies.
func (q *request) mayReadTemplates() error {
	rights, err := q.knownRights()
	if err != nil {
		return err
	}
	return rights.Need(acl.ACL, acl.Read, "")
}

// needACL tells why the client may not read or write policies and the like.
func (q *request) needACL(access acl.Access) error { return q.need(acl.ACL, access) }

// need tells why the client lacks a permission that is about no name.
func (q *request) need(kind acl.Resource, access acl.Access) error {
	rights, err := q.rights()
	if err != nil {
		return err
	}
	if err := rights.At(time.Now(), kind, access, ""); err != nil {
		return call.NewError(http.StatusForbidden, err.Error())
	}
	return nil
}

// permission is one that a client asks for.
type permission struct {
	Resource string
	Segment  string `json:",omitempty"`
	Access   string
}

// decision tells whether a token has a permission.
type decision struct {
	permission
	Allow bool
}

// maxPermissions is how many a client may ask for at once.
const maxPermissions = 64

// authorizeToken tells which permissions the client has.
func authorizeToken(q *request) (any, error) {
	var asked []permission
	if err := q.decodeAs("Failed to decode request body", MaxBody, &asked); err != nil {
		return nil, err
	}
	if len(asked) > maxPermissions {
		return nil, BadRequest("Refusing to process more than %d authorizations at once", maxPermissions)
	}
	rights, err := q.knownRights()
	if err != nil {
		return nil, err
	}
	out := make([]decision, len(asked))
	for i, p := range asked {
		need, err := p.need()
		if err != nil {
			return nil, err
		}
		out[i] = decision{p, rights.Allows(need.Resource, need.Access, p.Segment)}
		if q.has("read-all") && need.Access == acl.Read {
			out[i].Allow = rights.ReadsAll(need.Resource, p.Segment)
		}
		if q.has("any") {
			out[i].Allow = rights.NeedAny(need.Resource, need.Access) == nil
		}
	}
	return out, nil
}

func (p *permission) need() (n acl.Need, err error) {
	n = acl.Need{Resource: acl.Resource(p.Resource), Access: acl.Access(strings.ToLower(p.Access))}
	switch {
	case p.Resource == "intention":
		n.Resource = acl.Intentions
	case !slices.Contains(slices.Concat(acl.Named, acl.Scalars), n.Resource):
		return n, BadRequest("Invalid ACL resource requested: %q", p.Resource)
	}
	if n.Access == acl.Read || n.Access == acl.Write || n.Access == acl.List && n.Resource == acl.Key {
		return n, nil
	}
	return n, BadRequest("Invalid access level for %s resource: %s", p.Resource, p.Access)
}
