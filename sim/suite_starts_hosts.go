package sim

import (
	"slices"
	"strconv"
	"time"

	"concord/agent/node/local"
	"concord/catalog"
)

// defect is why the instances of a host must get no traffic.
type defect string

const (
	fit       defect = ""
	hostGone  defect = "the host is gone"
	cutOff    defect = "the host is cut off"
	agentGone defect = "the agent is gone"
	appHangs  defect = "the application hangs"
	drained   defect = "the node is drained"
	nodeFails defect = "a check of the node fails"
)

// An appHost has a service with a check of the same ID, a service without any, and a check of the node.
const checkedApp, uncheckedApp, diskCheck = "checked", "unchecked", "disk"

// appHost runs the services of a client agent, and their checks.
type appHost struct {
	loop
	host   *Host
	defect defect
	cuts   []func() // each repairs a link
	barred bool     // the catalog has learnt that the node is drained or fails
	sound  bool     // the catalog has learnt that the host is fit
	// settledAt is the time until which the catalog may still learn of a hang that has ended.
	settledAt time.Duration
}

func appHosts(w *World) (all []actor) {
	hosts := stateOf[[]*appHost](w)
	for _, h := range w.hosts[w.Options.Servers:] {
		x := &appHost{host: h}
		x.loop = w.newLoop("app host", "app-host-"+strconv.Itoa(h.index), 500*ms, second, x.runChecks)
		x.steady, *hosts, all = true, append(*hosts, x), append(all, x)
		h.checks = map[string]local.CheckDefinition{diskCheck: patientCheck(diskCheck)}
		h.configured = []local.ServiceDefinition{{Name: uncheckedApp},
			{Name: checkedApp, Checks: []local.CheckDefinition{patientCheck(checkedApp)}}}
	}
	return all
}

func (w *World) appHosts() []*appHost { return *stateOf[[]*appHost](w) }

// patientCheck has a timeout that outlasts each fault, so it has no result while its application hangs.
func patientCheck(id string) local.CheckDefinition {
	return local.CheckDefinition{ID: id, Name: id, TCP: "localhost:80", Interval: second, Timeout: time.Minute}
}

// stop does nothing, because checks also run at rest.
func (x *appHost) stop() {}

func (x *appHost) runChecks() {
	x.host.input(func() {
		x.host.node.WithAgent(func(now time.Duration, a *local.State) {
			status := catalog.HealthPassing
			if x.defect != appHangs {
				x.w.checks.verify("agent", a.UpdateCheck(now, checkedApp, status, ""))
			}
			if x.defect == nodeFails {
				status = catalog.HealthCritical
			}
			x.w.checks.verify("agent", a.UpdateCheck(now, diskCheck, status, ""))
			x.w.checks.verify("agent", a.Maintenance(now, "", x.defect == drained, "", nil))
		})
	})
	x.later()
}

func (x *appHost) reconnect() {
	for _, repair := range x.cuts {
		repair()
	}
	x.cuts = nil
}

func (x *appHost) cure() {
	x.reconnect()
	if x.defect == appHangs {
		x.settledAt = x.host.w.Now() + 2*second
	}
	x.defect, x.barred, x.sound = fit, false, false
	x.host.restart()
}

// serves reports whether the committed state has this host's instance of a service as healthy.
func (x *appHost) serves(app string) bool {
	healthy := readNow[[]*catalog.CheckServiceNode](x.w.checks.spare.machine,
		&catalog.HealthServiceQuery{Service: app, PassingOnly: true})
	return slices.ContainsFunc(healthy, func(i *catalog.CheckServiceNode) bool { return i.Node.Node == x.host.name })
}
