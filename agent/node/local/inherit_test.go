package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestOnlyARegistrationRestartsThePeriodOfDeregistration(t *testing.T) {
	t.Parallel()
	for _, check := range []CheckDefinition{{TCP: "x:1", Interval: time.Second}, {TTL: time.Second}, {AliasService: "none"}} {
		check.ID, check.Name, check.ServiceID, check.DeregisterCriticalServiceAfter = "c", "c", "web", 10*time.Minute
		for name, c := range map[string]struct {
			event    func(*installation)
			restarts bool
		}{
			"the service and the check": {func(x *installation) { x.do(x.local.AddService(x.now, webService(check))) }, true},
			"only the service":          {func(x *installation) { x.do(x.local.AddService(x.now, webService())) }, true},
			"only the check":            {func(x *installation) { x.do(x.local.AddCheck(x.now, check)) }, true},
			"a reload":                  {(*installation).reload, false},
			"anti-entropy":              {(*installation).fullSync, false},
		} {
			x := install(t, webService(check))
			if check.runs() {
				x.do(x.local.UpdateCheck(0, "c", catalog.HealthCritical, ""))
			}
			x.advance(9 * time.Minute)
			c.event(x)
			x.advance(10 * time.Minute)
			require.Equal(t, c.restarts, x.local.hasService("web"), "%s, %s", name, check.Kind())
			x.advance(time.Minute)
			require.Empty(t, x.local.Services(), "%s, %s", name, check.Kind())
		}
	}
}

func TestUnchangedCheckKeepsItsStatusAndCounters(t *testing.T) {
	t.Parallel()
	check := CheckDefinition{ID: "c", ServiceID: "web", TCP: "x:1", Interval: time.Second, FailuresBeforeCritical: 4}
	for name, c := range map[string]struct {
		event func(*installation)
		left  int // failures until it is critical
	}{
		"a reload":       {func(*installation) {}, 3},
		"a registration": {func(x *installation) { x.do(x.local.AddService(0, webService(check))) }, 3},
		"a move":         {func(x *installation) { x.services[0].Checks, x.checks = nil, []CheckDefinition{check} }, 3},
		"a new service":  {func(x *installation) { x.services[0].ID = "web2" }, 3},
		"a new target":   {func(x *installation) { x.services[0].Checks[0].TCP = "x:2" }, 1},
	} {
		x := install(t, webService(check))
		x.do(x.local.UpdateCheck(0, "c", catalog.HealthPassing, "ok"))
		x.do(x.local.UpdateCheck(0, "c", catalog.HealthCritical, ""))
		c.event(x)
		x.reload()
		x.requireInSync()
		for range c.left {
			require.Equal(t, "passing: ok", x.status("c"), name)
			x.do(x.local.UpdateCheck(0, "c", catalog.HealthCritical, ""))
		}
		require.Equal(t, "critical: ", x.status("c"), name)
	}
}

func TestMovedCheckKeepsTheDeadlineOfItsFirstResult(t *testing.T) {
	t.Parallel()
	x := install(t, webService(CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Hour, Status: catalog.HealthWarning}))
	x.services[0].ID = "web2"
	x.reload()
	x.advance(firstResultWait)
	require.Contains(t, x.status("c"), "critical: The check has had no result")
}

func TestRestartBeforeTheFirstHeartbeatIsNoFailure(t *testing.T) {
	t.Parallel()
	for _, status := range []string{catalog.HealthPassing, catalog.HealthCritical} {
		x := install(t)
		x.do(x.local.AddService(0, webService(CheckDefinition{ID: "c", TTL: time.Hour, Status: status,
			DeregisterCriticalServiceAfter: time.Minute})))
		x.restart()
		x.advance(10 * time.Minute)
		require.Equal(t, status+": ", x.status("c"))
	}
}

func TestLastDefinitionInTheFilesGivesTheInitialStatus(t *testing.T) {
	t.Parallel()
	x := install(t, webService(CheckDefinition{ID: "c", TTL: time.Hour, Status: catalog.HealthPassing}),
		ServiceDefinition{Name: "z", Checks: []CheckDefinition{{ID: "c", TTL: time.Hour}}})
	require.Equal(t, "critical: ", x.status("c"))
}

func TestACheckWhoseLastProbePassedRemovesNoService(t *testing.T) {
	t.Parallel()
	check := CheckDefinition{ID: "c", TCP: "x:1", Interval: 30 * time.Second, SuccessBeforePassing: 50,
		DeregisterCriticalServiceAfter: time.Minute}
	expires := check
	expires.TCP, expires.Interval, expires.SuccessBeforePassing, expires.TTL = "", 0, 0, time.Second
	for name, fail := range map[string]func(*installation){
		"a probe": func(x *installation) { x.do(x.local.UpdateCheck(x.now, "c", catalog.HealthCritical, "")) },
		"a TTL":   func(x *installation) { x.do(x.local.AddService(x.now, webService(expires))) },
	} {
		for _, success := range []string{catalog.HealthPassing, catalog.HealthWarning} {
			x := install(t, webService(check))
			x.do(x.local.UpdateCheck(0, "c", catalog.HealthCritical, ""))
			for range 10 {
				x.advance(check.Interval)
				x.do(x.local.UpdateCheck(x.now, "c", success, ""))
			}
			require.Equal(t, "critical: ", x.status("c"), "the count is not reached")
			fail(x)
			x.advance(2 * time.Minute)
			require.Empty(t, x.local.Services(), name)
		}
	}
}

func TestAChangedProbeRestartsThePeriodOfDeregistration(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit     func(*CheckDefinition)
		restarts bool
	}{
		"another port": {func(d *CheckDefinition) { d.TCP = "x:2" }, true},
		"other notes":  {func(d *CheckDefinition) { d.Notes = "new" }, false},
	} {
		x := install(t, webService(CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Second,
			DeregisterCriticalServiceAfter: 10 * time.Minute}))
		x.do(x.local.UpdateCheck(0, "c", catalog.HealthCritical, ""))
		x.advance(9 * time.Minute)
		c.edit(&x.services[0].Checks[0])
		x.reload()
		x.advance(9 * time.Minute)
		require.Equal(t, c.restarts, x.local.hasService("web"), name)
		x.advance(2 * time.Minute)
		require.Empty(t, x.local.Services(), name)
	}
}

func TestAnAliasOfARecoveringServiceRemovesNoService(t *testing.T) {
	t.Parallel()
	x := install(t, webService(CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Minute, SuccessBeforePassing: 50}),
		ServiceDefinition{Name: "proxy", Checks: []CheckDefinition{{AliasService: "web", DeregisterCriticalServiceAfter: time.Minute}}})
	x.do(x.local.UpdateCheck(0, "c", catalog.HealthCritical, ""))
	x.do(x.local.UpdateCheck(0, "c", catalog.HealthPassing, ""))
	x.advance(10 * time.Minute)
	require.True(t, x.local.hasService("proxy"))
	x.do(x.local.UpdateCheck(x.now, "c", catalog.HealthCritical, ""))
	x.advance(time.Minute)
	require.False(t, x.local.hasService("proxy"))
}

func TestANewPortRestartsThePeriodOfAnUnchangedCheck(t *testing.T) {
	t.Parallel()
	x := install(t, webService(CheckDefinition{ID: "c", TTL: time.Second, DeregisterCriticalServiceAfter: 10 * time.Minute}))
	x.advance(9 * time.Minute)
	x.services[0].Port++
	x.reload()
	x.advance(9 * time.Minute)
	require.True(t, x.local.hasService("web"))
	x.advance(2 * time.Minute)
	require.Empty(t, x.local.Services())
}
