package sim

import (
	"net/netip"
	"time"

	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
)

// The times of a trial, from the beginning of the run.
const (
	healthChange     = 20 * second // "later"
	healthCrash      = 30 * second // of an agent that restarts
	healthRestart    = 45 * second
	healthLastChange = 60 * second // the servers' fault, and the end of an agent that does not return
	healthWatch      = healthLastChange + 30*second
	healthEnd        = healthWatch + 2*time.Minute
)

// The services of a trial. The subject's instance of remoteApp has an address of its own.
const hostApp, remoteApp, soundApp = "at-host", "elsewhere", "sound"

// healthTrial plays one case.
type healthTrial struct {
	healthCase
	w       *World
	subject *Host
	record  healthRecord
}

func (x *healthTrial) setUp(w *World) {
	x.healthCase, _ = parseHealthCase(w.Options.Health) // the options are valid
	x.w, x.subject = w, w.hosts[w.Options.Servers]
	for _, h := range w.hosts[w.Options.Servers:] {
		h.configured = []local.ServiceDefinition{{Name: soundApp}}
	}
	x.install()
	if x.since == "start" && x.address != "lost" {
		x.changeSite()
	}
	w.hooks.afterBoot.add(func(h *Host) {
		if x.showAddress(h); h == x.subject && h.epoch == 1 && x.since == "start" && x.address == "lost" {
			w.After(ms, "site", h.index, x.changeSite) // the agent has found its address, but has not yet joined
		}
	})
	x.record.watch(x)
}

func (x *healthTrial) configure(h *Host, c *node.Config) {
	c.Meta = map[string]string{"consul-version": c.Build} // the leader probes only nodes with this key, which marks an agent
	c.Coordinates = node.CoordinateConfig{Interval: longest}
	c.Agent.SavedAddress, _ = local.ParseSavedAddress(h.disk.files[node.SavedAddress]) // this suite damages no file
	c.Agent.FailOnLostAddress = h != x.subject || x.address != "stale"
}

// install gives the subject's agent its instances. Their port tells which agent has registered them.
func (x *healthTrial) install() {
	port := x.subject.generation
	x.subject.configured = []local.ServiceDefinition{{Name: hostApp, Port: port}, {Name: remoteApp, Port: port, Address: "192.0.2.1"}}
}

// changeSite gives the subject the firewall and the address of the case.
func (x *healthTrial) changeSite() {
	if x.callers != "all" {
		x.subject.raiseFirewall(func(from *Host) bool { return from.server || x.callers != "clients" }, x.callers == "replies")
	}
	if x.losesAddress() {
		x.subject.renumber()
		x.showAddress(x.subject)
	}
}

// showAddress tells an agent whether its advertised address is on an interface, as the daemon does.
func (x *healthTrial) showAddress(h *Host) {
	present := x.w.byAddr[h.gossip] == h && (h != x.subject || x.address != "translated")
	h.input(func() { h.node.WithAgent(func(now time.Duration, a *local.State) { a.SeeAddress(now, present) }) })
}

func (x *healthTrial) play() {
	w := x.w
	if w.RunUntil(healthChange); x.since == "later" {
		x.changeSite()
	}
	if w.RunUntil(healthCrash); x.agent == "restarts" {
		x.subject.crash("crashes")
		w.RunUntil(healthRestart)
		x.start()
	}
	w.RunUntil(healthLastChange)
	x.endAgent()
	x.strikeServers()
	w.RunUntil(healthEnd)
	x.record.judge()
	x.write()
}

// write has each agent write a key, except for a subject that is gone or may be failing just now.
func (x *healthTrial) write() {
	w, want := x.w, uint64(0)
	for _, h := range w.hosts {
		if h == x.subject && (!x.agentRuns() || x.costs().flaps) {
			continue
		}
		want++
		h.request(asOperator(command(&catalog.KVWrite{Op: catalog.KVSet, Key: h.name})), func(resp *wire.Response) {
			if resp.Code == wire.OK {
				w.stats.Writes++
			}
		})
	}
	if w.RunUntil(healthEnd + 3*second); w.failure == nil && w.stats.Writes < want {
		w.fail("liveness", "only %d of %d agents can write", w.stats.Writes, want)
	}
}

// start starts the subject's agent, which finds its host's present address unless its configuration has a literal one.
func (x *healthTrial) start() {
	if h := x.subject; x.address == "lost" {
		h.gossip = h.site.source
	}
	x.subject.restart()
}

func (x *healthTrial) endAgent() {
	h := x.subject
	switch x.agent {
	case "dies":
		for _, l := range x.w.nemesis.between(func(a, b int) bool { return a == h.place || b == h.place }) {
			x.w.net.Cut(l)
		}
		h.crash("vanishes")
	case "replaced", "reinstalled":
		h.crash("is replaced")
		name, there := h.name, x.w.byAddr[h.gossip] == h
		if h.renew(); !there {
			delete(x.w.byAddr, h.gossip)
		}
		if h.name = name; x.agent == "replaced" {
			h.disk.files[node.SavedCluster] = []byte(`{"Cluster": "0123456789abcdef", "Pool": "0123456789abcdef"}`)
		}
		x.install()
		x.w.After(second, "replacement", h.index, x.start)
	}
}

func (x *healthTrial) strikeServers() {
	leader := x.w.leader()
	for _, h := range x.w.hosts {
		// If the subject dies in a blackout, no member must be left that could tell the servers of its failure.
		inBlackout := x.servers == "blackout" && h != x.subject && (h.server || x.agent == "dies")
		if inBlackout || x.servers == "failover" && h == leader {
			h.crash("loses power")
			x.w.After(h.rng.Duration(second, 3*second), "power", h.index, h.restart)
		}
	}
}

// leadsToSubject tells whether the network takes a connection to an address to the subject.
func (x *healthTrial) leadsToSubject(address string) bool {
	return x.w.byAddr[netip.AddrPortFrom(netip.MustParseAddr(address), 8301).String()] == x.subject
}
