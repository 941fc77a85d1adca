package sim

import (
	"time"

	"concord/agent/node"
	"concord/agent/wire"
)

// request makes a request as a local caller does. The caller may give up.
func (h *Host) request(req *wire.Request, done func(*wire.Response)) (giveUp func()) {
	return h.askAfter(0, req, done)
}

// askAfter is request for a caller that has used up a part of its timeouts.
func (h *Host) askAfter(waited time.Duration, req *wire.Request, done func(*wire.Response)) (giveUp func()) {
	h.token++
	token, epoch := h.token, h.epoch
	h.waiting[token] = done
	giveUp = func() {
		if _, waits := h.waiting[token]; waits && h.epoch == epoch {
			delete(h.waiting, token)
			h.dropRead(node.Origin{Token: token})
			h.input(func() { h.node.OnCancel(token) })
		}
	}
	if req.Read != nil {
		h.mail.reads++
	}
	h.beginRead(node.Origin{Token: token}, req.Read)
	if req.Read != nil && req.Datacenter == "" && h.server &&
		h.view.Allows(req.Read, h.disk.machine.Index()) && !h.view.MayRelay(req, h.Now()) {
		h.quick(token, req)
		return giveUp
	}
	h.inputOf(node.PriorityOfRequest(req), len(req.Command), func() {
		if _, waits := h.waiting[token]; waits { // else it gave up while this host was paused
			h.node.OnRequestAfter(waited, token, req)
		}
	})
	return giveUp
}

// quick reads without the node's loop, as the callers of a real node do on their own goroutines. Then it checks whether
// that was allowed.
func (h *Host) quick(token uint64, req *wire.Request) {
	h.w.cover("read without the node")
	index := h.disk.machine.Index()
	t := node.ReadTask{Query: req.Read.Query, Client: h.node.Client(req), Time: h.Wall(),
		Response: h.view.Response(req.Read, h.Now())}
	node.ReadFrom(h.disk.machine, &t)
	h.w.checkAge(h, t.Response, h.w.Now())
	h.later(h.rng.Duration(0, ms), "quick", func() {
		h.input(func() {
			if h.view.Allows(req.Read, index) {
				h.answers(index, h.mustHaveReplayed())
				h.answerRead(node.Origin{Token: token}, index)
				h.Reply(token, t.Response)
			} else {
				h.w.cover("read without the node repeated")
				h.node.OnRequest(token, req)
			}
		})
	})
}

// Tell answers the requests that waited for a change.
func (h *Host) Tell(told []node.Told) {
	for _, t := range told {
		h.charge(readCost)
		h.answerRead(t.To, h.w.past.entry(t.Response.Applied))
		h.w.checkAge(h, t.Response, h.w.Now())
		if t.To.Token != 0 {
			h.Reply(t.To.Token, t.Response)
		} else {
			h.Send(node.ResponseEnvelope(t.To, t.Response))
		}
	}
}

// Reply answers a local caller.
func (h *Host) Reply(token uint64, resp *wire.Response) {
	h.dropRead(node.Origin{Token: token})
	done := h.waiting[token]
	delete(h.waiting, token)
	if done == nil {
		return
	}
	epoch := h.epoch
	h.w.After(0, "reply", h.index, func() {
		if h.epoch == epoch {
			done(resp)
		} else {
			done(&wire.Response{Code: wire.Unknown, Err: "the agent crashed"})
		}
	})
}
