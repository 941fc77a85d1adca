//go:build system

package agenttest

import "testing"

// TestCostsAreBounded makes every request and applies every kind of command in a large state. Then it makes each part
// of the requests as long as it may be. It does not run in parallel, because it weighs the heap of the whole process.
func TestCostsAreBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("fills a large state")
	}
	for _, c := range callers {
		t.Run(c.name, func(t *testing.T) {
			Run(t, func(w *World) {
				s := newLargeState(w)
				_, _, secret := s.parts("  " + c.secret)
				s.applyCommands(&c, secret)
				s.callRoutes(&c, secret)
			})
		})
	}
	t.Run("long requests", func(t *testing.T) { Run(t, func(w *World) { newLargeState(w).callWithLongParts() }) })
}
