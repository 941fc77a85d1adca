package interrupt

import (
	"slices"
	"time"

	"concord/sim/virtual"
)

// Cluster is what a fault acts on. Its servers have numbers.
type Cluster interface {
	// Running lists the servers that are up.
	Running() []int
	// Crash cuts a server's power, and returns the function that starts it again.
	Crash(server int) (start func())
	// CutOff separates a server from the other members. Servers that were removed while they were down return on its
	// side, because with its vote they may be a quorum of an earlier configuration.
	CutOff(server int) (heal func())
	// Probe begins a write and a linearizable read at each running server.
	Probe()
}

const (
	// outage is five election timeouts, so each side of a fault has the time to elect a leader and to serve clients.
	outage = 3 * time.Second
	// reboot is too short for the others to miss a server.
	reboot = 20 * time.Millisecond
)

// fault is what happens at a step.
type fault struct {
	name     string
	at       stepKind
	hits     func(Cluster, step) []int
	downtime time.Duration // 0: nobody crashes
	cutsOff  bool
	delivers bool // the step's message still arrives
}

var faults = []fault{
	{name: "crash", at: beforeWrite | afterWrite | message, hits: itsServer, downtime: outage},
	{name: "restart", at: beforeWrite | afterWrite, hits: itsServer, downtime: reboot},
	{name: "partition", at: afterWrite | message, hits: itsServer, cutsOff: true},
	{name: "restart-apart", at: afterWrite, hits: itsServer, downtime: reboot, cutsOff: true},
	{name: "power-loss", at: beforeWrite | afterWrite, hits: allServers, downtime: reboot},
	{name: "sender-crash", at: message, hits: itsSender, downtime: outage, delivers: true},
	{name: "sender-partition", at: message, hits: itsSender, cutsOff: true},
}

func itsServer(_ Cluster, s step) []int { return []int{s.server} }
func itsSender(_ Cluster, s step) []int { return []int{s.sender} }

// allServers includes the step's server, which may be writing while it is offline.
func allServers(c Cluster, s step) []int {
	return append(slices.DeleteFunc(c.Running(), func(server int) bool { return server == s.server }), s.server)
}

// strike begins the fault, and plans its end. Clients come at once, and again when the elections are over.
func (r *Run) strike(s step) {
	f, t := r.fault, r.time
	t.Logf("fault: %s", f.name)
	for _, server := range f.hits(r.cluster, s) {
		if f.downtime > 0 {
			t.After(f.downtime, "start", server, r.cluster.Crash(server))
		}
		if f.cutsOff {
			t.After(outage, "heal", server, r.cluster.CutOff(server))
		}
	}
	r.faulty = true
	t.After(0, "probe", virtual.NoHost, r.cluster.Probe)
	t.After(outage*5/6, "probe", virtual.NoHost, r.cluster.Probe)
	t.After(outage, "healed", virtual.NoHost, func() { r.faulty = false })
}
