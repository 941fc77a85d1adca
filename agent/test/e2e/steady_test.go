//go:build system && linux

package e2e

import (
	"flag"
	"regexp"
	"testing"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

var onlyEvents = flag.String("events", "", "a pattern for the names of the series of events that TestSteadyTraffic applies")

// TestSteadyTraffic builds two datacenters and two peers, once with Envoys and once with built-in proxies. It calls
// over all paths of the mesh at once (steady_world_test.go): between sidecars, through each kind of gateway, and to
// another datacenter and a peer in each gateway mode. Each path has new calls, one long connection, and calls that an
// intention or ext-authz forbids. Meanwhile the test applies one event after the other (steady_events_test.go): config
// entries of each kind (steady_entries_test.go), proxies that die or are drained, restarts, reconnections, restores and
// new roots.
//
//   - No forbidden call may pass, and each caller must have made a call during each event.
//   - No call may fail and no long connection may be cut, unless the event says why, and how many. A cut that an event
//     announces must happen.
//   - No Envoy may reject a resource, or wait in vain for a resource.
//
// A relay delays what proxies send to their agent by 250 ms, so that calls meet the states between two updates. With -v
// the test prints the counts, and -events=restore selects series of events by a pattern. The test has no transparent
// proxies, no cluster that starts empty, and no death of an ingress or API gateway.
func TestSteadyTraffic(t *testing.T) {
	withEachProxy(t, func(t *testing.T, envoy string) {
		w, wanted := startMeshWorld(t, envoy, testcluster.Program(t)), regexp.MustCompile(*onlyEvents)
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
