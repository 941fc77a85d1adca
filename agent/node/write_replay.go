package node

import (
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
)

// takesRepeated responds to a write that is not new, or may not be. It reports false if the write may begin.
func (s *server) takesRepeated(c *call) bool {
	switch receipt, refusal := s.dedup.lookUp(c); {
	case receipt != nil:
		s.respondFromReceipt(c, receipt)
	case refusal == nil:
		return false
	case refusal.Code == wire.Late:
		s.n.calls.AskForPosition(c)
	default:
		s.n.calls.Respond(c, refusal)
	}
	return true
}

func (s *server) respondFromReceipt(c *call, r *wire.Receipt) {
	n, key, foreign := s.n, c.Write.Key, r.Owner != ownerOf(c)
	switch {
	case (key == nil) != (r.Key == nil) || key == nil && foreign:
		n.calls.Respond(c, otherToken())
	case key != nil && key.Digest != r.Key.Digest:
		n.calls.Respond(c, final(&wire.Response{Code: wire.Conflict,
			Err: "the idempotency key was used for another request: use a new key for each request"}))
	case r.Result == nil:
		n.calls.Respond(c, final(&wire.Response{Code: wire.Unknown,
			Err: "the write was applied, but its result is too large to keep"}))
	case key == nil || c.Req.Procedure != nil: // only this agent knows such an ID, and a login needs no token
		n.calls.Respond(c, firstOutcome(c, r))
	case foreign && c.Req.Command == nil: // the command has to prove the permission
		n.calls.Respond(c, notSeen())
	default:
		s.respondIfPermitted(c, r, foreign)
	}
}

// respondIfPermitted gives a client as much of the first result as it may see now. A recorded request is then worthless
// once its token is revoked. Clients without a token share their keys, so the first request may have had the default
// token of another agent.
func (s *server) respondIfPermitted(c *call, r *wire.Receipt, foreign bool) {
	n := s.n
	q := &catalog.Replay{Client: n.Client(c.Req), Time: n.wallTime(), Result: r.Result}
	if c.Req.Command != nil {
		var err error
		if q.Command, err = wire.DecodeCommand(c.Req.Command); err != nil {
			n.calls.Respond(c, forward.Unknown(err.Error()))
			return
		}
	}
	s.reads.own(nil, q, func(t *ReadTask) {
		if t.Response.Code != wire.OK {
			n.calls.Respond(c, forward.Unknown(t.Response.Err))
			return
		}
		seen := t.Response.Answer.Value.(*catalog.Replayed)
		if foreign && !seen.Permitted {
			n.calls.Respond(c, otherToken())
			return
		}
		if r.Result = seen.Result; !seen.Permitted {
			clear(r.Key.Nonce[:]) // it is the ID of what the write has created, which may be a secret
		}
		n.calls.Respond(c, firstOutcome(c, r))
	})
}

// firstOutcome is the response with the result in a receipt.
func firstOutcome(c *call, r *wire.Receipt) *wire.Response {
	resp := final(outcome(r.Result))
	if c.Req.Procedure != nil {
		resp = loginOutcome(resp)
	}
	if r.Key != nil {
		resp.Nonce = r.Key.Nonce[:]
	}
	return resp
}

func otherToken() *wire.Response {
	return final(forward.Unknown("the write was first sent with a different token"))
}

func notSeen() *wire.Response {
	return &wire.Response{Code: wire.Missing, Err: "this server has not seen the write"}
}
