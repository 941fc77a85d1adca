package duty

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// History records each election in the history, and expires its old records (catalog/DESIGN.md). It proposes nothing
// while the history is off.
type History struct {
	base
	on      bool // as of the applied state
	elected Term // the last term whose election needs no record any more
}

// The leader checks for old records sixteen times in MaxAge, within these bounds.
const minHistoryCheck, maxHistoryCheck = time.Second, time.Minute

// OnApplied follows the state. caughtUp means that this server leads, and has applied the entries of earlier terms.
func (h *History) OnApplied(on, caughtUp bool) {
	was := h.on
	if h.on = on; !on || !caughtUp {
		return
	}
	switch l, _ := h.s.Leadership(); {
	case !was: // the election is older than the history
		h.elected, h.at = l.Term, l.Now()
	case h.elected != l.Term:
		h.elected = l.Term
		h.tend(l, &catalog.TendHistory{Elected: true})
	}
}

func (h *History) Tick(l Leadership) {
	if h.at = never; !h.on {
		return
	}
	l.Read(&catalog.HistoryStatusQuery{}, func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			h.by(l.Now() + minHistoryCheck)
			return
		}
		status := resp.Answer.Value.(*catalog.HistoryStatus)
		h.by(l.Now() + min(max(time.Duration(status.MaxAge)/16, minHistoryCheck), maxHistoryCheck))
		if status.Overdue(l.Wall()) {
			h.tend(l, &catalog.TendHistory{})
		}
	})
}

func (h *History) tend(l Leadership, cmd *catalog.TendHistory) {
	h.by(l.Now() + minHistoryCheck)
	l.Propose(cmd, ignore)
}
