package node

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// credential is the fingerprint of a token, and this datacenter's record of that token, or nil.
type credential struct {
	token  string
	record *catalog.Token
}

// tokenAbroad decides which token a request takes to another datacenter, whichever API it came from. own is the
// client's, and stored that of a prepared query that fails over, if there is one. A local token never leaves its
// datacenter. All others do, even unknown and expired ones: the target accepts or rejects them. The table is in
// docs/guides/cluster.md.
func tokenAbroad(now time.Time, own, stored credential) string {
	local := func(t *catalog.Token) bool {
		return t != nil && t.Local && (t.ExpirationTime.IsZero() || now.Before(t.ExpirationTime))
	}
	switch {
	case stored.token != "" && !local(stored.record):
		return stored.token
	case !local(own.record):
		return own.token
	}
	return catalog.Fingerprint("") // as in Consul, so a sidecar with the token of a login finds its upstreams there
}

// routeAbroad routes a client's call to another datacenter, with the token that tokenAbroad chooses.
func (s *server) routeAbroad(c *call) {
	if c.Done != nil {
		s.n.calls.Route(c)
		return
	}
	s.storedToken(c, func(token string) {
		s.credential(token, func(stored credential) {
			s.credential(c.Req.Token, func(own credential) {
				if token := tokenAbroad(s.n.wallTime(), own, stored); token != own.token {
					c.Req = withToken(c.Req, token)
				}
				if name := queryOf(c.Req); name != c.Req.Prepared { // a query that lends no token is not named abroad
					req := *c.Req
					req.Prepared, c.Req = name, &req
				}
				s.n.calls.Route(c)
			})
		})
	})
}

func (s *server) credential(token string, then func(credential)) {
	if !s.n.cfg.ACL.Enabled || token == catalog.Fingerprint("") {
		then(credential{token: token})
		return
	}
	s.findToken(token, &catalog.TokensQuery{Secret: token}, func(t *catalog.Token) { then(credential{token, t}) })
}

// storedToken finds the token that a prepared query of this datacenter lends to a call; empty: none does.
func (s *server) storedToken(c *call, then func(token string)) {
	var client catalog.Client
	from, failover := "", ""
	if s.n.forOtherDatacenter(c.Req) {
		from, failover = s.n.cfg.Datacenter, c.Req.Datacenter
	}
	if r := c.Req.Read; r != nil && r.FailoverFrom == from {
		client = catalog.Client{Prepared: c.Req.Prepared}.ForQuery(r.Query)
	}
	if client.Prepared == "" {
		then("")
		return
	}
	s.reads.own(nil, &catalog.FindQuery{Name: client.Prepared}, func(task *ReadTask) {
		then(firstIn[catalog.PreparedQuery](task.Response).TokenFor(client, failover))
	})
}

// withToken returns the request as another token's client would make it.
func withToken(req *wire.Request, token string) *wire.Request {
	out := *req
	out.Token = token
	if req.Read == nil {
		return &out
	}
	if q, ok := req.Read.Query.(*catalog.RightsQuery); ok && q.Client.Token == req.Token {
		read, own := *req.Read, *q
		own.Client.Token, read.Query, out.Read = token, &own, &read
	}
	return &out
}

// leaderLookup is how long a follower waits for the leader to look up a token.
const leaderLookup = time.Second

// findToken looks up one token for a client; then gets nil if this datacenter has none. A follower may lack a token
// that was just created, so it asks the leader, with the client's permissions.
func (s *server) findToken(client string, q *catalog.TokensQuery, then func(*catalog.Token)) {
	if q.Accessor+q.Secret == "" { // the query would list all
		then(nil)
		return
	}
	s.reads.own(nil, q, func(task *ReadTask) {
		if t := tokenIn(task.Response); t != nil || s.leads() || s.leaderAddr() == "" {
			then(t)
			return
		}
		s.n.calls.Ask(s.leaderAddr(), &wire.Request{Token: client, Read: &wire.Read{Query: q}}, leaderLookup,
			func(resp *wire.Response) { then(tokenIn(resp)) })
	})
}

// tokenIn returns the token that a TokensQuery found, or nil.
func tokenIn(resp *wire.Response) *catalog.Token { return firstIn[catalog.Token](resp) }

// firstIn returns the first record of a list, or nil.
func firstIn[T any](resp *wire.Response) *T {
	if resp.Code != wire.OK {
		return nil
	}
	if list := resp.Answer.Value.([]*T); len(list) > 0 {
		return list[0]
	}
	return nil
}
