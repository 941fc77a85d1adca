package node

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// startPoint is when a server started, and the catalog's index of the last entry that it had then.
type startPoint struct {
	at     time.Duration
	former time.Duration // the start before
	index  uint64
}

// copyTransit allows for the time on the network, which the age of a copy lacks. The server's downtime adds to it.
const copyTransit = 25 * time.Millisecond

// checkCopy makes a read of another agent ask for the whole list, unless this server can vouch for its copy. An operator
// may have put back an older data directory. The indexes after its end then stand for other changes than they did
// before, although the epoch is the same. A server knows that end only for its last start.
func (p startPoint) checkCopy(now time.Duration, r *wire.Read) {
	received := now - r.CopyAge - copyTransit
	if r.Copy != nil && received < p.at && (r.Copy.Index > p.index || received < p.former) {
		r.Copy, r.CopyAge = &catalog.ListVersion{}, 0
	}
}
