package endpoint

import (
	"cmp"
	"net/http"
	"time"

	"github.com/google/uuid"

	"concord/agent/api/call"
	"concord/catalog"
	"concord/catalog/acl"
)

func listTokens(q *request) (any, error) {
	list := &catalog.TokensQuery{Policy: q.Params.Get("policy"), Role: q.Params.Get("role"),
		ServiceName: q.Params.Get("servicename"), AuthMethod: q.Params.Get("authmethod"), Used: true}
	given := 0
	for _, by := range []string{list.Policy, list.Role, list.ServiceName, list.AuthMethod} {
		if by != "" {
			given++
		}
	}
	if given > 1 {
		return nil, q.lookupError(&userError{"can only filter by one of policy, role, serviceName, or methodName at a time"})
	}
	if id := list.Policy + list.Role; id != "" {
		if err := checkID("token", id); err != nil {
			return nil, q.lookupError(err)
		}
	}
	return q.readTokens(list)
}

// errNoSuchToken looks like a missing permission, as Consul's response does.
var errNoSuchToken = call.NewError(http.StatusForbidden, "token does not exist: ACL not found")

// oneToken takes the result of a query for one token.
func (q *request) oneToken(found []*catalog.Token, err error) (*catalog.Token, error) {
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, q.lookupError(errNoSuchToken)
	}
	return found[0], nil
}

// expandedToken is a token with all that it grants.
type expandedToken struct {
	ExpandedPolicies                                   []*catalog.Policy
	ExpandedRoles                                      []*catalog.Role
	NamespaceDefaultPolicyIDs, NamespaceDefaultRoleIDs []string // of Consul Enterprise
	AgentACLDefaultPolicy                              string
	AgentACLDownPolicy                                 string
	ResolvedByAgent                                    string
	*catalog.Token
}

func readToken(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing token AccessorID")
	}
	if err := checkID("token", q.Arg); err != nil {
		return nil, q.lookupError(err)
	}
	t, err := q.oneToken(q.readTokens(&catalog.TokensQuery{Accessor: q.Arg, Expanded: q.has("expanded"), Used: true}))
	if err != nil || t.Expansion == nil {
		return t, err
	}
	return &expandedToken{ExpandedPolicies: t.Expansion.Policies, ExpandedRoles: t.Expansion.Roles,
		AgentACLDefaultPolicy: q.api.cfg.DefaultPolicy, AgentACLDownPolicy: q.api.cfg.DownPolicy,
		ResolvedByAgent: q.api.cfg.NodeName, Token: t}, nil
}

// readOwnToken needs no permission but the token's own secret.
func readOwnToken(q *request) (any, error) {
	token := q.agent().Token()
	if q.call.Caller.Secret == "" && token == catalog.Fingerprint("") {
		return nil, q.lookupError(errNoSuchToken)
	}
	v, err := q.call.Read(&catalog.TokensQuery{Secret: token, Used: true})
	if err != nil && err.Error() == catalog.ErrNoToken.Error() {
		return nil, errNoSuchToken
	}
	found, _ := v.([]*catalog.Token)
	return q.oneToken(found, err)
}

// tokenBody is a token as clients write it.
type tokenBody struct {
	catalog.Token
	Hash          readOnly
	ExpirationTTL any // how long the token is valid, in words or in nanoseconds
}

func (q *request) decodeToken() (t catalog.Token, err error) {
	var body tokenBody
	if err := q.decodeAs("Token decoding failed", MaxBody, &body); err != nil {
		return t, err
	}
	t = body.Token
	t.CreateTime = time.Now().UTC()
	var ttl time.Duration
	switch v := body.ExpirationTTL.(type) {
	case string:
		if ttl, err = time.ParseDuration(v); err != nil {
			return t, BadRequest("Token decoding failed: %v", err)
		}
	case float64:
		ttl = time.Duration(v)
	case nil:
	default: // the token would never end
		return t, BadRequest("Token decoding failed: ExpirationTTL must be a string such as \"1h\"")
	}
	switch {
	case ttl < 0:
		return t, &userError{"Token Expiration TTL '" + ttl.String() + "' should be > 0"}
	case ttl > 0 && !t.ExpirationTime.IsZero():
		return t, &userError{"Token Expiration TTL and Expiration Time cannot both be set"}
	case ttl > 0:
		t.ExpirationTime = t.CreateTime.Add(ttl)
	}
	return t, nil
}

func writeToken(q *request) (any, error) {
	t, err := q.decodeToken()
	if err != nil {
		return nil, err
	}
	return q.createToken(t)
}

func updateToken(q *request) (any, error) {
	t, err := q.decodeToken()
	switch {
	case err != nil:
		return nil, err
	case t.AccessorID != "" && t.AccessorID != q.Arg:
		return nil, BadRequest("Token Accessor ID in URL and payload do not match")
	case q.Arg == "":
		return q.createToken(t)
	}
	if t.AccessorID = q.Arg; !t.Local {
		if err := refuseOldCopy[catalog.Token](q, t.RaftIndex, &catalog.TokensQuery{Accessor: q.Arg}); err != nil {
			return nil, err
		}
	}
	if q.Strict && t.Name == "" && checkID("token", q.Arg) == nil {
		if err := q.keepName(&t); err != nil {
			return nil, err
		}
	}
	return writeRecord[catalog.Token](q, &catalog.WriteToken{Token: t})
}

// keepName gives a token its stored name, which a strict client has not seen, and so cannot write back.
func (q *request) keepName(t *catalog.Token) error {
	old, err := q.tokenToChange(t.AccessorID)
	if isDenial(err) { // the write is denied too, and names the permission that it lacks
		return nil
	}
	if old == nil {
		return err
	}
	t.Name, t.AuthMethod = old.Name, cmp.Or(t.AuthMethod, old.AuthMethod) // a name that the method implies is not stored
	return nil
}

// createToken makes a token, with identifiers if it has none.
func (q *request) createToken(t catalog.Token) (any, error) {
	for _, id := range []*string{&t.AccessorID, &t.SecretID} {
		if *id == "" {
			*id = uuid.NewString()
		}
	}
	return writeRecord[catalog.Token](q, &catalog.WriteToken{Token: t, Create: true})
}

// cloneToken makes a token with the permissions of another one.
func cloneToken(q *request) (any, error) {
	body, err := q.decodeToken()
	if err != nil {
		return nil, err
	}
	if err := checkID("token", q.Arg); err != nil {
		return nil, err
	}
	if err := q.needACL(acl.Write); err != nil {
		return nil, err
	}
	old, err := q.tokenToChange(q.Arg)
	if old == nil {
		if first := q.firstResult(); first != nil && first.Record != nil { // the original was deleted since
			return first.Record.Value.([]*catalog.Token)[0], nil
		}
		return nil, q.lookupError(cmp.Or[error](err, errNoSuchToken))
	}
	if old.AuthMethod != "" {
		return nil, &userError{"Cannot clone a token created from an auth method"}
	}
	t := *old
	t.AccessorID, t.SecretID, t.CreateTime = "", "", body.CreateTime
	t.Name, t.Description = cmp.Or(body.Name, t.Name), cmp.Or(body.Description, t.Description)
	return q.createToken(t)
}

func deleteToken(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing token AccessorID")
	}
	if _, err := uuid.Parse(q.Arg); err != nil {
		return nil, &userError{"Accessor ID is missing or an invalid UUID"}
	}
	return q.removeRecord(&catalog.DeleteToken{AccessorID: q.Arg}, "token")
}
