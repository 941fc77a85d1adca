package sim

import (
	"concord/internal/prng"
	"concord/transport"
)

// oldResponses restarts a host, and gives it the responses of its former life while its first requests wait. It must
// take none of them for its own. An ordinary crash seldom shows that, because few responses are under way, and those are
// seldom to the first requests of a life.
var oldResponses = faultKind{"old-responses", second, 2 * second, (*nemesis).restartIntoResponses}

// maxEchoed is how many responses of a life are kept, and how many requests of the next life they follow.
const maxEchoed = 8

// echo has the first responses that a host has got.
type echo struct {
	life     int
	kept     []transport.Envelope // in that life
	former   []transport.Envelope // in the life that the fault has ended
	requests int                  // how many more they follow
}

func (n *nemesis) restartIntoResponses(r *prng.Rand) string {
	h := n.any(r)
	if h.state != hostUp || h.echo.life != h.epoch || len(h.echo.kept) == 0 {
		return ""
	}
	h.echo.former, h.echo.requests = h.echo.kept, maxEchoed
	n.heal = append(n.heal, func() { h.echo.requests = 0 })
	return n.crashFor(r, h, 50*ms, 300*ms)
}

// keepResponse sees each message that reaches the host.
func (h *Host) keepResponse(e *transport.Envelope) {
	if h.echo.life != h.epoch {
		h.echo.life, h.echo.kept = h.epoch, nil
	}
	if len(h.echo.kept) < maxEchoed && isRPC(e, answerMark) {
		h.echo.kept = append(h.echo.kept, *e)
	}
}

// echoResponses sees each message that leaves the host.
func (h *Host) echoResponses(e *transport.Envelope) {
	if h.echo.requests == 0 || !isRPC(e, requestMark) {
		return
	}
	h.echo.requests--
	for _, old := range h.echo.former {
		if old.From == e.To {
			h.later(0, "echo", func() {
				h.w.cover("a response of a former life")
				h.receive(old)
			})
		}
	}
}
