package endpoint

import (
	"net/http"
	"strings"

	"github.com/google/uuid"

	"concord/agent/api/call"
	"concord/agent/node/login"
	"concord/agent/wire"
	"concord/catalog"
)

// Limits of what strangers send to log in.
const (
	maxProof = 64 << 10
	maxMeta  = 64
)

func listAuthMethods(q *request) (any, error) {
	list, err := q.call.Read(&catalog.AuthMethodsQuery{})
	if err != nil {
		return nil, err
	}
	out := []catalog.AuthMethod{}
	for _, m := range list.([]*catalog.AuthMethod) {
		short := *m
		short.Config = "" // as in Consul
		out = append(out, short)
	}
	return out, nil
}

func readAuthMethod(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing auth method name")
	}
	return lookup[catalog.AuthMethod](q.call.Read, &catalog.AuthMethodsQuery{Name: q.Arg}, "auth method")
}

// recordToChange is the record that the client wants to change, nil if it is not there. Without the permission to
// write, the client learns nothing else, not even what is wrong with its request.
func recordToChange[T any](q *request, query catalog.Query) (*T, error) {
	return recordIn[T](q, "", &wire.Read{Query: query})
}

// writeAuthMethod creates or replaces an auth method, whatever the path.
func writeAuthMethod(q *request) (any, error) {
	var m catalog.AuthMethod
	if err := q.decodeAs("AuthMethod decoding failed", MaxBody, &m); err != nil {
		return nil, err
	}
	if q.Arg != "" && m.Name != "" && m.Name != q.Arg {
		return nil, BadRequest("AuthMethod Name in URL and payload do not match")
	}
	if q.Arg != "" {
		m.Name = q.Arg
	}
	old, err := recordToChange[catalog.AuthMethod](q, &catalog.AuthMethodsQuery{Name: m.Name, Change: true})
	if err != nil {
		return nil, err
	}
	w := &catalog.WriteAuthMethod{Method: m}
	if err := catalog.Prepare(w); err != nil {
		return nil, &userError{err.Error()}
	}
	if err := q.checkLocality(&m); err != nil {
		return nil, err
	}
	if old != nil && m.Type == "" {
		w.Method.Type = old.Type
	}
	if old == nil || old.Type == w.Method.Type { // otherwise the command is refused
		if err := w.Method.KeepPasswords(old); err != nil {
			return nil, &userError{err.Error()}
		}
		if err := q.tryAuthMethod(&w.Method); err != nil {
			return nil, err
		}
	}
	written, err := writeRecord[catalog.AuthMethod](q, w)
	if why := login.CheckAudiences(&w.Method); why != nil && err == nil {
		q.addHeader("X-Concord-Warning", "The auth method may not work: "+why.Error())
		q.api.log.Warn("acl: an auth method may not work", "auth_method", m.Name, "warning", why)
	}
	return written, err
}

// checkLocality refuses a method for global tokens in a secondary datacenter, where each login with it would fail.
func (q *request) checkLocality(m *catalog.AuthMethod) error {
	if !m.Global() {
		return nil
	}
	status, err := q.replication(0)
	if status.Replication != nil {
		return &userError{"Invalid Auth Method: TokenLocality 'global' can only be used in the primary datacenter"}
	}
	return err
}

// tryAuthMethod tells why an auth method cannot work. The servers find out whether they reach those that it names.
func (q *request) tryAuthMethod(m *catalog.AuthMethod) error {
	if err := login.Check(m); err != nil {
		return &userError{err.Error()}
	}
	if !login.Remote(m) {
		return nil
	}
	resp := q.call.Send(&wire.Request{Procedure: &wire.TryAuthMethod{Method: m}})
	if resp.Code == wire.Refused {
		return &userError{"Invalid Auth Method: " + resp.Err}
	}
	return call.ErrorOf(resp)
}

func deleteAuthMethod(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing auth method name")
	}
	return q.removeRecord(&catalog.DeleteAuthMethod{Name: q.Arg}, "auth method")
}

func listBindingRules(q *request) (any, error) {
	return q.call.Read(&catalog.BindingRulesQuery{AuthMethod: q.Params.Get("authmethod")})
}

func readBindingRule(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing binding rule ID")
	}
	if err := checkID("binding rule", q.Arg); err != nil {
		return nil, q.lookupError(err)
	}
	return lookup[catalog.BindingRule](q.call.Read, &catalog.BindingRulesQuery{ID: q.Arg}, "binding rule")
}

func createBindingRule(q *request) (any, error) { return q.writeBindingRule("") }

func updateBindingRule(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing binding rule ID")
	}
	return q.writeBindingRule(q.Arg)
}

func (q *request) writeBindingRule(id string) (any, error) {
	w := &catalog.WriteBindingRule{Create: id == ""}
	b := &w.Rule
	if err := q.decodeAs("BindingRule decoding failed", MaxBody, b); err != nil {
		return nil, err
	}
	if b.ID != "" && b.ID != id {
		return nil, BadRequest("BindingRule ID in URL and payload do not match")
	}
	if b.ID = id; w.Create {
		b.ID = uuid.NewString()
	}
	old, err := recordToChange[catalog.BindingRule](q, &catalog.BindingRulesQuery{ID: b.ID, Change: true})
	if err != nil {
		return nil, err
	}
	switch {
	case old == nil && !w.Create:
		return nil, &userError{"cannot find binding rule " + id}
	case old != nil && b.AuthMethod == "":
		b.AuthMethod = old.AuthMethod
	}
	if err := q.checkRule(w, old); err != nil {
		return nil, err
	}
	return writeRecord[catalog.BindingRule](q, w)
}

// checkRule tells what is wrong with a rule that could take effect. The servers refuse all others.
func (q *request) checkRule(w *catalog.WriteBindingRule, old *catalog.BindingRule) error {
	b := &w.Rule
	if old != nil && !strings.EqualFold(old.AuthMethod, b.AuthMethod) {
		return nil
	}
	if err := catalog.Prepare(w); err != nil {
		return &userError{err.Error()}
	}
	m, err := recordToChange[catalog.AuthMethod](q, &catalog.AuthMethodsQuery{Name: b.AuthMethod, Change: true})
	if err != nil || m == nil {
		return err
	}
	doubts, err := login.CheckRule(m, b)
	if err != nil {
		return &userError{err.Error()}
	}
	for _, doubt := range doubts {
		q.api.log.Warn("acl: binding rule matches without its claim, or uses an unmapped one",
			"rule", b.ID, "auth_method", m.Name,
			"selector", b.Selector, "doubt", doubt)
	}
	return nil
}

func deleteBindingRule(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing binding rule ID")
	}
	if err := checkID("binding rule", q.Arg); err != nil {
		return nil, err
	}
	return q.removeRecord(&catalog.DeleteBindingRule{ID: q.Arg}, "binding rule")
}

// ACLLoginParams is the body of a login. The type has the name that Consul has in its errors about wrong values.
type ACLLoginParams struct {
	AuthMethod  string
	BearerToken string
	Meta        map[string]string
}

func loginWithProof(q *request) (any, error) {
	var body ACLLoginParams
	if err := q.decodeAs("Failed to decode request body", maxProof, &body); err != nil {
		return nil, err
	}
	return q.prove(&wire.Proof{AuthMethod: body.AuthMethod, Bearer: body.BearerToken, Meta: body.Meta})
}

// prove exchanges a proof for a token.
func (q *request) prove(p *wire.Proof) (any, error) {
	if len(p.Meta) > maxMeta {
		return nil, BadRequest("Meta has more than %d pairs", maxMeta)
	}
	p.AccessorID, p.SecretID = uuid.NewString(), uuid.NewString()
	resp, err := q.callToLogin(&wire.Login{Proof: p})
	if err != nil {
		return nil, err
	}
	return resp.Result.Record.Value.([]*catalog.Token)[0], nil
}

// callToLogin calls a procedure. Consul rejects wrong proofs with 500.
func (q *request) callToLogin(p wire.Procedure) (*wire.Response, error) {
	do, req := q.call.Send, &wire.Request{Procedure: p}
	if req.Logged() {
		do = q.call.SendOnce
	}
	resp := do(req)
	if resp.Code == wire.Refused {
		return nil, &userError{resp.Err}
	}
	return resp, call.ErrorOf(resp)
}

func beginBrowserLogin(q *request) (any, error) {
	var body struct {
		AuthMethod, RedirectURI, ClientNonce string
	}
	if err := q.decodeAs("Failed to decode request body", maxProof, &body); err != nil {
		return nil, err
	}
	resp, err := q.callToLogin(&wire.LoginURL{Proof: &wire.Proof{AuthMethod: body.AuthMethod,
		RedirectURI: body.RedirectURI, Nonce: body.ClientNonce}})
	if err != nil {
		return nil, err
	}
	return struct{ AuthURL string }{resp.Reply.URL}, nil
}

// browserBody is what a browser brings back from the provider.
type browserBody = struct {
	AuthMethod, State, Code, ClientNonce string
	Meta                                 map[string]string
}

func endBrowserLogin(q *request) (any, error) {
	var body browserBody
	if err := q.decodeAs("Failed to decode request body", maxProof, &body); err != nil {
		return nil, err
	}
	if body.State == "" || body.Code == "" {
		return nil, BadRequest("State and Code must be set, to the values that the provider returned to the browser")
	}
	return q.prove(&wire.Proof{AuthMethod: body.AuthMethod, State: body.State, Code: body.Code, Nonce: body.ClientNonce,
		Meta: body.Meta})
}

func logout(q *request) (any, error) {
	if q.call.Caller.Secret == "" {
		return nil, call.NewError(http.StatusUnauthorized, "Supplied token does not exist")
	}
	_, err := q.write(&catalog.Logout{})
	return true, err
}
