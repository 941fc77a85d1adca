package sim

import (
	"errors"
	"fmt"

	"concord/internal/prng"
)

// refusalFaultKinds make work fail while its server keeps running and leading, so that only a retry completes it.
var refusalFaultKinds = []faultKind{
	{"refuse-writes", 10 * second, 30 * second, refusing(refusedWrite)},
	{"fail-reads", 10 * second, 30 * second, refusing(failedRead)},
	{"fail-catch-up", 10 * second, 30 * second, refusing(failedCatchUp)},
}

// refusal is a kind of work that a fault can make fail.
type refusal string

const (
	refusedWrite  refusal = "a batch of proposals"
	failedRead    refusal = "a read of the state"
	failedCatchUp refusal = "a follower's entries or chunk"
)

var errRefused = errors.New("too many open files")

// refusing makes a share of some work fail for a while, at all servers of all datacenters.
func refusing(what refusal) func(*nemesis, *prng.Rand) string {
	return func(n *nemesis, r *prng.Rand) string {
		if n.w.refusals[what] != nil {
			return ""
		}
		percent := pick[uint64](r, 40, 70, 100)
		n.w.refusals[what] = func() bool { return r.Chance(percent, 100) }
		n.lasts(r, 4*second, 8*second, func() { delete(n.w.refusals, what) })
		return fmt.Sprintf("%d%% fail", percent)
	}
}

// refuses tells whether some work fails now.
func (w *simulation) refuses(what refusal) bool {
	if fails := w.refusals[what]; fails == nil || !fails() {
		return false
	}
	w.cover("refused: " + string(what))
	return true
}
