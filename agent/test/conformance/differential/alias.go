package differential

import (
	"regexp"
	"time"
)

// aliasedNode is the target of the drawn alias checks.
const aliasedNode = "aliased"

// removesAlias matches the paths that deregister a service with such a check.
var removesAlias = regexp.MustCompile(`^/v1/agent/service/deregister/(pay|checkout)$`)

// wakeAliases adds and removes a check of the aliased node until stop is called, and at least once on each side.
// Consul removes an alias check only when its blocking query returns, which would otherwise take a minute.
func (s *side) wakeAliases(agent string) (stop func()) {
	wake := func() {
		// After a failure here, the sides differ in their checks, or the deregistration gets no response.
		_, _, _, _ = s.send("PUT", agent, "/v1/catalog/register", "management",
			[]byte(encode(object{"Node": aliasedNode, "Address": "192.0.2.7", "Check": object{"Name": "wake"}})))
		_, _, _, _ = s.send("PUT", agent, "/v1/catalog/deregister", "management",
			[]byte(encode(object{"Node": aliasedNode, "CheckID": "wake"})))
	}
	stopped := make(chan struct{})
	go func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(20 * time.Millisecond):
				wake()
			}
		}
	}()
	return func() {
		stopped <- struct{}{}
		wake()
	}
}
