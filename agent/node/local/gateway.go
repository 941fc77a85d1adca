package local

import (
	"cmp"
	"net"
	"reflect"
	"strconv"
	"time"

	"concord/catalog"
)

// dropGatewayCheck removes the check that "connect envoy -gateway api -register" made up to concord.7. Nothing listens at
// its address, so the check would deregister a working gateway. A check that differs from it in any way is the user's own.
func (l *State) dropGatewayCheck(s *service) {
	c := l.check(keyOf("service:" + s.def.ID))
	if s.def.Kind != catalog.KindAPIGateway || c == nil || !c.bundled || c.fromConfig || c.def.ServiceID != s.def.ID ||
		c.def.Name != "api-gateway listening" || c.def.Notes != "" {
		return
	}
	for _, loopback := range []string{"127.0.0.1", "::1"} {
		made := CheckDefinition{ID: c.def.ID, Interval: 10 * time.Second,
			TCP: net.JoinHostPort(cmp.Or(s.def.Address, loopback), strconv.Itoa(s.def.Port))}
		if reflect.DeepEqual(c.def.essence(), made) {
			l.dropCheck(c.key())
			return
		}
	}
}
