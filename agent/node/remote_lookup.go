package node

import (
	"cmp"
	"time"

	"concord/agent/node/duty"
	"concord/agent/wire"
	"concord/catalog"
)

// tokenLookups holds the calls whose token a secondary datacenter lacks, until its leader has looked that token up in
// the primary datacenter, and has cached it (duty.TokenCache).
type tokenLookups struct {
	s        *server
	waiting  map[string][]*call // by token
	refusals map[string]refusal // the tokens whose lookup has just failed
}

// refusal is the response that the clients of a token get for a while.
type refusal struct {
	until time.Duration
	resp  *wire.Response
}

// maxLookups bounds the tokens that a server looks up at once, and maxRefusals those that it remembers as unknown. An
// unauthenticated client can send any token.
const maxLookups, maxRefusals = 64, 4096

// MinGuestTTL is the shortest ACLConfig.GuestTTL.
const MinGuestTTL = duty.MinTokenTTL

func newTokenLookups(s *server) *tokenLookups {
	return &tokenLookups{s: s, waiting: map[string][]*call{}, refusals: map[string]refusal{}}
}

// awaitToken resolves the token of a call before the call proceeds. It reports whether it took the call.
func (k *tokenLookups) awaitToken(c *call) bool {
	if c.Req.Trusted || !k.s.led.TokenCache.InUse() {
		return false
	}
	n, token := k.s.n, c.Req.Token
	anonymous := (token == "" || token == catalog.Fingerprint("")) && c.Req.Prepared == ""
	if anonymous || n.forOtherDatacenter(c.Req) || !k.s.serves(c.Req) || n.calls.GoesToStandIn(c) {
		return false
	}
	k.s.storedToken(c, func(stored string) {
		client := n.Client(&wire.Request{Token: cmp.Or(stored, token)})
		k.s.reads.own(nil, &catalog.RightsQuery{Client: *client}, func(t *ReadTask) {
			if t.Response.Code == wire.OK && t.Response.Answer.Value.(*catalog.Rights).Valid(n.wallTime()) != nil {
				k.find(c, client)
				return
			}
			k.s.proceed(c)
		})
	})
	return true
}

// find looks up a token that this server lacks. A leader asks the primary datacenter, and a follower the leader.
func (k *tokenLookups) find(c *call, client *catalog.Client) {
	n, token := k.s.n, client.Token
	if before, known := k.refusals[token]; known && n.now < before.until {
		k.resume(c, before.resp)
		return
	}
	others, asked := k.waiting[token]
	if !asked && len(k.waiting) >= maxLookups || len(others) >= n.cfg.MaxRequests {
		n.calls.Respond(c, busy())
		return
	}
	if k.waiting[token] = append(others, c); asked {
		return
	}
	if l, leads := k.s.leadership(); leads {
		l.led.TokenCache.Fetch(l.forDuty(), token, func(resp *wire.Response) { k.release(token, resp) })
		return
	}
	// Only the leader serves blocking reads. This one does not block, because there is always a later index than 1.
	read := &wire.Read{Query: &catalog.RightsQuery{Client: *client}, MinIndex: 1, Wait: time.Second}
	n.ask(&wire.Request{Token: token, Read: read, Timeout: duty.LookupTimeout}, func(resp *wire.Response) {
		if resp.Code != wire.OK {
			if resp.Code != wire.Failed { // the leader has not said why
				resp = duty.Unresolved(resp)
			}
			k.release(token, resp)
			return
		}
		known := &call{Req: &wire.Request{Trusted: true, Read: read}, Deadline: n.now + duty.LookupTimeout,
			Done: func(resp *wire.Response) { k.release(token, resp) }}
		k.s.reads.from(known, k.s.raftIndex(resp.Applied), known.Deadline, k.s.reads.run)
	})
}

// release resumes the calls that wait for a token. Without a response, the state has the token now.
func (k *tokenLookups) release(token string, resp *wire.Response) {
	calls := k.waiting[token]
	delete(k.waiting, token)
	if resp != nil && resp.Code == wire.OK {
		resp = nil
	}
	if resp != nil {
		if len(k.refusals) >= maxRefusals {
			clear(k.refusals)
		}
		k.refusals[token] = refusal{k.s.n.now + duty.RefusalTTL, resp}
	}
	for _, c := range calls {
		k.resume(c, resp)
	}
}

// resume serves a call after all, or fails it because its token could not be resolved.
func (k *tokenLookups) resume(c *call, resp *wire.Response) {
	if resp == nil || resp.Code == wire.Denied {
		k.s.proceed(c)
		return
	}
	// Agents that ask what a token allows have an acl.down_policy of their own.
	agent := false
	if c.Req.Read != nil {
		_, agent = c.Req.Read.Query.(*catalog.RightsQuery)
	}
	if k.s.n.cfg.ACL.EndGuests && resp.Code == wire.Failed && !agent {
		resp = &wire.Response{Code: wire.Denied, Err: "Permission denied: " + resp.Err}
	}
	k.s.n.calls.Respond(c, resp)
}
