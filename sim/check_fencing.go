package sim

import (
	"errors"

	"concord/agent/node/identity"
)

// staleServer has the data of a cluster that was recovered without it.
type staleServer struct {
	term, last uint64
	fenced     bool
}

func isFencing(err error) bool { return errors.As(err, new(*identity.ReplacedError)) }

// checkFenced sees why a node stops. Only a replaced server without a leader may be fenced, and only once.
func (h *Host) checkFenced(why error) (fenced bool) {
	switch {
	case !isFencing(why):
		return false
	case h.stale == nil:
		h.w.fail("fencing", "%s stops, though it was not replaced", h.name)
	case h.node.LeaderAddr() != "":
		h.w.fail("fencing", "%s stops, though it has a leader", h.name)
	case h.stale.fenced:
		h.w.fail("fencing", "%s was fenced, and has started again", h.name)
	default:
		h.later(2*h.w.faults.FsyncTime, "fenced", func() { h.stale.fenced = true }) // unless the power fails
		h.w.cover("a replaced server stops")
	}
	return true
}

// staysFenced tells whether a server did not start because it was fenced. It must still have its log.
func (h *Host) staysFenced(err error) bool {
	switch {
	case !isFencing(err):
		return false
	case h.stale == nil:
		h.w.fail("fencing", "%s does not start, though it was not replaced", h.name)
	case h.disk.synced.last() < h.stale.last:
		h.w.fail("fencing", "%s has lost data", h.name)
	}
	h.crash("stays stopped")
	return true
}
