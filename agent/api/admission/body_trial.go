package admission

import (
	"io"
	"net"
	"time"

	"concord/agent/budget"
)

// spareShare is the divisor of the memory for bodies that gives the room for trials, and that for the bodies that pass.
const spareShare = 4

// trial reads ahead in a body that has found no memory. Nothing else tells a fast client from a slow crowd with the same
// address and token. One that fails keeps what it has read, so no work is lost.
type trial struct {
	budget.Claim
	source io.Reader
	pieces net.Buffers
	err    error // of the source, which may report it only once
}

// run reads until the client lags or the room is used up. It reports whether the body has ended, or left bytes have come.
func (t *trial) run(l *Limits, left int) bool {
	var pace Pace
	var free []byte
	for left > 0 && t.err == nil {
		if pace.Lag > maxUploadLag {
			return false
		}
		if len(free) == 0 {
			if !l.trials.Try(&t.Claim, LargeBody) {
				return false
			}
			free = make([]byte, min(left, LargeBody))
			t.pieces = append(t.pieces, free[:0])
		}
		begun := time.Now()
		n, err := t.source.Read(free)
		last := &t.pieces[len(t.pieces)-1]
		*last, free, left = (*last)[:len(*last)+n], free[n:], left-n
		t.err, pace = err, pace.Add(time.Since(begun), n)
	}
	return true
}

// Read returns what was read ahead, and then the rest.
func (t *trial) Read(p []byte) (int, error) {
	if n, _ := t.pieces.Read(p); n > 0 {
		return n, nil
	}
	if t.err != nil {
		return 0, t.err
	}
	return t.source.Read(p)
}
