package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestOnlyTheCommandsCheckOfAnAPIGatewayIsRemoved(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit  func(*ServiceDefinition, *CheckDefinition)
		stays bool
	}{
		"the command's":      {func(*ServiceDefinition, *CheckDefinition) {}, false},
		"without an address": {func(s *ServiceDefinition, c *CheckDefinition) { s.Address, c.TCP = "", "127.0.0.1:8443" }, false},
		"another name":       {func(_ *ServiceDefinition, c *CheckDefinition) { c.Name = "listening" }, true},
		"another port":       {func(_ *ServiceDefinition, c *CheckDefinition) { c.TCP = "10.0.0.5:80" }, true},
		"a timeout":          {func(_ *ServiceDefinition, c *CheckDefinition) { c.Timeout = time.Second }, true},
		"another kind":       {func(s *ServiceDefinition, _ *CheckDefinition) { s.Kind = catalog.KindMeshGateway }, true},
	} {
		def := ServiceDefinition{Kind: catalog.KindAPIGateway, ID: "gw", Name: "gw", Address: "10.0.0.5", Port: 8443,
			Checks: []CheckDefinition{{Name: "api-gateway listening", TCP: "10.0.0.5:8443", Interval: 10 * time.Second,
				DeregisterCriticalServiceAfter: 6 * time.Hour}}}
		c.edit(&def, &def.Checks[0])

		x := install(t)
		x.disk[persistKey{PersistService, "gw"}] = PersistOp{Kind: PersistService, ID: "gw", Service: &def}
		x.oracle.checks["service:gw"] = &catalog.HealthCheck{CheckID: "service:gw", ServiceID: "gw"}
		x.restart()
		require.Equal(t, c.stays, len(x.statuses()) == 1, name)
		require.Equal(t, c.stays, len(x.persisted().Services[0].Checks) == 1, name)

		x = install(t)
		x.do(x.local.AddService(x.now, def))
		require.Equal(t, c.stays, len(x.statuses()) == 1, name)
	}
}
