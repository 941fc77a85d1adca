//go:build system && linux

package e2e

import (
	"flag"
	"regexp"
	"testing"

	"concord/internal/need"
)

var onlyEvents = flag.String("events", "", "a pattern for the names of the series of events that TestSteadyTraffic applies")

// TestSteadyTraffic calls over all paths of the mesh at once, and applies one event after the other. No call may fail,
// and no long connection may be cut, unless the event says why. No forbidden call may ever pass.
func TestSteadyTraffic(t *testing.T) {
	withEachProxy(t, func(t *testing.T, envoy string) {
		w, wanted := startMeshWorld(t, envoy, programOf(t, today)), regexp.MustCompile(*onlyEvents)
		var events []meshEvent
		for _, s := range w.allSeries() {
			if wanted.MatchString(s.name) {
				events = append(events, s.events...)
			}
		}
		w.undergo(events)
		if *onlyEvents == "" {
			w.checkKinds()
		}
	})
}

// withEachProxy runs a test with Envoys, and with built-in proxies. Without an Envoy it skips both, which keeps these
// long tests out of the gate.
func withEachProxy(t *testing.T, test func(t *testing.T, envoy string)) {
	envoy := need.Program(t, "envoy")
	t.Parallel()
	for name, program := range map[string]string{"envoy": envoy, "built-in": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, program)
		})
	}
}
