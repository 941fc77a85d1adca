package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func probed(name string) ServiceDefinition {
	return ServiceDefinition{Name: name, Checks: []CheckDefinition{probeOf(name)}}
}

func probeOf(service string) CheckDefinition {
	id := "health"
	if service == "API" {
		id = "Health"
	}
	return CheckDefinition{ID: id, Name: "health", ServiceID: service, TCP: service + ":1", Interval: time.Second}
}

// statuses are those of the catalog, by service. No service has two checks.
func (x *installation) statuses() map[string]string {
	x.serve()
	x.requireInSync()
	all := map[string]string{}
	for _, c := range x.oracle.checks {
		require.NotContains(x.t, all, c.ServiceID)
		all[c.ServiceID] = c.Status
	}
	return all
}

// probe gives each running check the result for its address.
func (x *installation) probe(results map[string]string) {
	x.serve()
	for _, id := range sortedKeys(x.runners) {
		x.do(x.local.UpdateCheck(x.now, id, results[x.runners[id].TCP[:len(x.runners[id].TCP)-2]], ""))
	}
}

func TestServicesThatShareACheckIDKeepTheirChecks(t *testing.T) {
	t.Parallel()
	checkSharedID(t, "api")
}

func TestServicesKeepChecksWhoseIDsDifferInCase(t *testing.T) {
	t.Parallel()
	checkSharedID(t, "API")
}

func checkSharedID(t *testing.T, api string) {
	ways := map[string]func(*installation, string){
		"the API": func(x *installation, name string) { x.do(x.local.AddService(x.now, probed(name))) },
		"the API, replacing checks": func(x *installation, name string) {
			x.do(x.local.AddServiceReplacingChecks(x.now, probed(name)))
		},
		"a separate registration": func(x *installation, name string) {
			x.do(x.local.AddService(x.now, ServiceDefinition{Name: name}))
			x.do(x.local.AddCheck(x.now, probeOf(name)))
		},
		"a file": func(x *installation, name string) {
			if !x.local.hasService(name) {
				x.services = append(x.services, probed(name))
			}
			x.reload()
		},
		"a separate file": func(x *installation, name string) {
			if !x.local.hasService(name) {
				x.services, x.checks = append(x.services, ServiceDefinition{Name: name}), append(x.checks, probeOf(name))
			}
			x.reload()
		},
	}
	for first, addWeb := range ways {
		for second, addAPI := range ways {
			for _, web := range []string{catalog.HealthPassing, catalog.HealthCritical} {
				t.Run(first+", then "+second+", "+web, func(t *testing.T) {
					x, want := install(t), map[string]string{"web": web, api: catalog.HealthPassing}
					addWeb(x, "web")
					x.probe(want)
					addAPI(x, api)
					require.Equal(t, web, x.statuses()["web"], "before any further result")
					x.probe(want)
					for _, event := range []func(){x.reload, func() { addWeb(x, "web") }, func() { addAPI(x, api) }, x.restart} {
						event()
						require.Equal(t, want, x.statuses())
					}
					want["web"], want[api] = catalog.HealthWarning, catalog.HealthCritical
					x.probe(want)
					require.Equal(t, want, x.statuses())
				})
			}
		}
	}
}

func TestFileTakesTheIDOfASavedCheckAtAStart(t *testing.T) {
	t.Parallel()
	x, passing := install(t), map[string]string{"web": catalog.HealthPassing}
	x.do(x.local.AddService(x.now, probed("web")))
	x.probe(passing)
	x.services = []ServiceDefinition{probed("api")}
	for range 2 {
		x.restart()
		require.Equal(t, map[string]string{"web": catalog.HealthPassing, "api": catalog.HealthCritical}, x.statuses())
		require.Equal(t, "web:1", x.runners["health:of:web"].TCP)
	}
}

func TestCheckThatIsRemovedOrMovedOnPurposeIsGone(t *testing.T) {
	t.Parallel()
	x := install(t, probed("web"), ServiceDefinition{Name: "api"})
	x.services = []ServiceDefinition{{Name: "web"}, probed("api")}
	x.reload()
	require.Equal(t, map[string]string{"api": catalog.HealthCritical}, x.statuses())

	x.do(x.local.AddService(x.now, probed("db")))
	x.do(x.local.RemoveCheck(x.now, "health:of:db"))
	x.restart()
	require.Equal(t, map[string]string{"api": catalog.HealthCritical}, x.statuses())
}

func TestHeartbeatsReachRenamedChecks(t *testing.T) {
	t.Parallel()
	x := install(t)
	register := func(id string) {
		x.do(x.local.AddService(x.now, ServiceDefinition{ID: id, Name: "web",
			Checks: []CheckDefinition{{ID: "beat", TTL: time.Minute, Status: catalog.HealthPassing}}}))
	}
	register("dead")
	x.advance(2 * time.Minute)
	register("blue")
	register("green")
	x.restart()
	require.Equal(t, map[string]string{"dead": "critical", "blue": "passing", "green": "passing"}, x.statuses())
	require.Equal(t, []string{"beat", "beat:of:blue"}, x.local.HeartbeatTargets("beat"))
	require.Len(t, x.local.SharedHeartbeats(), 1)

	x.do(x.local.RemoveService(x.now, "green"))
	require.Equal(t, []string{"beat:of:blue"}, x.local.HeartbeatTargets("beat"), "after a rollback")
	require.Empty(t, x.local.SharedHeartbeats())
}

func TestLetterCaseTellsRenamedChecksApart(t *testing.T) {
	t.Parallel()
	x := install(t)
	x.do(x.local.AddService(x.now, ServiceDefinition{Name: "web", Checks: []CheckDefinition{{ID: "Beat", TTL: time.Minute}}}))
	x.do(x.local.SetTTL(x.now, "Beat", catalog.HealthCritical, ""))
	x.do(x.local.AddService(x.now, ServiceDefinition{Name: "api", Checks: []CheckDefinition{{ID: "beat", TTL: time.Minute}}}))
	x.restart()
	require.Equal(t, []string{"Beat:of:web"}, x.local.HeartbeatTargets("Beat"))
	require.Equal(t, []string{"beat"}, x.local.HeartbeatTargets("beat"))
	require.Empty(t, x.local.SharedHeartbeats())

	x.do(x.local.RemoveCheck(x.now, x.local.RemovalTarget("Beat")))
	require.Error(t, x.local.RemoveCheck(x.now, x.local.RemovalTarget("Beat")), "the client repeats its deregistration")
	require.Equal(t, []string{"beat/api"}, x.checkIDs())
}

func TestTTLCheckThatIsRenamedAtAStartKeepsItsStatus(t *testing.T) {
	t.Parallel()
	x := install(t)
	x.do(x.local.AddService(x.now, ServiceDefinition{Name: "web", Checks: []CheckDefinition{{ID: "health", TTL: time.Hour}}}))
	x.do(x.local.SetTTL(x.now, "health", catalog.HealthPassing, ""))
	x.services = []ServiceDefinition{probed("api")}
	for range 2 {
		x.restart()
		require.Equal(t, catalog.HealthPassing, x.statuses()["web"])
	}
}
