package sim

import (
	"errors"
	"time"

	"concord/agent/node"
	"concord/internal/prng"
)

// fleetSuite tests a large fleet after an outage. All agents then have work at once. If their retries cost more than the
// servers can do, each attempt is refused as late, and the servers stay busy without a commit. The few agents of a
// flood cannot show that.
//
// Promise: a load that the servers carried before an outage, they carry after it.
//
// Workloads: a scale model. In the preset, 40 client agents stand for 20,000 to 70,000, with default timing and the model
// of TCP. Each has ten instances with a check, and one watcher of a service with 100 instances. An agent's work costs
// the servers as much as that of all agents it stands for (host_costs.go), and their bounds are as much smaller. A full
// mailbox blocks its connections, so a probe waits behind the writes of its own agent (host_inbox.go).
//
// The fleet registers at no cost. For 30 seconds it tunes its rate of changes, until the busiest loop or applier has a
// load of 60, 70 or 80 %, but at most 70 % for the largest fleets. The rate then stays, whether or not the servers
// keep up.
//
// Faults: total-outage stops all servers, and leader-outage the leader, for 2, 10, 30 or 90 seconds. The run goes on
// until the fleet has been recovered for 30 seconds. It prints the load, the outage and the times.
//
// Checks:
//   - fleet load: in the 20 seconds before the outage, the load is within 7 points of the claim, and the servers keep up.
//   - fleet recovery: from a minute after the servers' start, each 20 seconds have at least 90 % of the former commits.
//     A commit counts only if it brings a newer change. From three minutes after the start, all watchers are at most
//     10 seconds behind.
//
// The model is harsher than a real fleet where gossip sets the pace: its small pool learns of the servers' return at
// once, and all full syncs then begin within a second or two. It is milder in that connections, TLS, gossip, snapshots
// and memory cost nothing. One simulated node for each agent would take hours, because every agent knows all members.
//
// The preset stays where the product keeps its promise. Larger or busier fleets catch up too slowly, or not at all: see
// docs/guides/sizing.md. A run's file can have any size. In single runs of concord.6 with 80 % load, all watchers were
// current 16 seconds after a total outage of 30 seconds with 10,000 agents, and after 86 seconds with 60,000. After an
// outage of 90 seconds, 40,000 agents took 93 seconds, and 50,000 (at 73 % load) took more than three minutes.
var fleetSuite = &suite{
	key:       "fleet.size",
	workloads: []workload{{make: fleets}},
	faults:    outageKinds,
	// A look at the beliefs costs the square of the members.
	common: commonChecks{queries: noQueries, beliefsEvery: 10 * second},
	refuses: []string{"cpu", "clusters", "restores", "ailing", "procedures", "starts", "turnover", "lists", "liveness_ns",
		"remote.servers", "upgrade.from"},
	validate: Options.validateFleet,
	requires: func(o Options) []requirement {
		return []requirement{{[]string{"fleet.outage_ns"}, "a total-outage or a leader-outage",
			o.hasFault(namesOf(outageKinds)...)}}
	},
	configure: (*Host).configureFleet,
	promises: map[string]promise{
		"fleet load": {Liveness, "Before an outage, the servers are as busy as the run claims, and carry their fleet."},
		"fleet recovery": {Liveness, "A load that the servers carried before an outage, they carry after it: commits are " +
			"back at their rate within a minute, and watchers are current within three."},
	},
}

// largeFleet is the preset in which servers that a fleet keeps busy have an outage. Any eight seeds in a row have each
// length, for all servers and for the leader. Seed 1 has fewer agents, for the first tier.
func largeFleet(seed uint64) Options {
	r := prng.New(seed).Fork("options/fleet")
	o := base("fleet", seed, r)
	o.RaftMultiplier, o.Network.TCP = node.DefaultRaftMultiplier, true
	o.History, o.HistoryByDefault = false, false
	o.Servers, o.Agents, o.Clients, o.Watchers = 3, 40, 0, 0
	o.FlushBytes, o.ChunkBytes, o.TrailingLogs = 1<<20, 64<<10, 1000
	o.Fleet = Fleet{Size: pick(r, 20_000, 30_000, 40_000), LoadPercent: pick(r, 60, 70, 80, 80),
		Outage: []time.Duration{10 * second, 30 * second, 2 * second, 90 * second}[seed%4]}
	switch {
	case seed == 1:
		o.Agents, o.Fleet.Size, o.Fleet.LoadPercent = 20, 30_000, 70
	case seed%8 == 1: // so many agents need the leeway for probes
		o.Fleet.Size, o.Fleet.LoadPercent = 70_000, 70
	case seed%8 == 3: // the longest outage of all servers also strikes a pool near its largest size
		o.Fleet.Size, o.Fleet.LoadPercent = 60_000, 60
	}
	o.Schedule = []Fault{{At: fleetWarmUp, Kind: outageKinds[seed/4%2].name}}
	o.Duration, o.Settle = fleetWarmUp+o.Fleet.Outage+second, maxCatchUp+2*time.Minute
	return o
}

// validateFleet reports what is wrong with a fleet, if there is one.
func (o Options) validateFleet() error {
	f := o.Fleet
	if f == (Fleet{}) {
		return nil
	}
	errs := []error{within("fleet.size", f.Size, max(1, o.Agents), 1<<20), within("fleet.load_percent", f.LoadPercent, 1, 99),
		within("fleet.outage_ns", f.Outage, 0, time.Hour)}
	if o.Agents < fleetWatchers {
		errs = append(errs, errors.New("options.fleet needs 10 agents, which watch one service: add some, or remove it"))
	}
	return errors.Join(errs...)
}

// configureFleet shrinks a server's bounds as much as its work has grown.
func (h *Host) configureFleet(c *node.Config) {
	c.Coordinates = node.CoordinateConfig{Interval: longest} // real ones are 64 writes a second, whatever the size
	c.Agent.CheckUpdateInterval = -1                         // after two changes only the output differs
	if full := c.WithDefaults(); h.server {
		share := h.w.fleet().crowd.share
		c.MaxRequests = share(full.MaxRequests)
		c.FlushEntries, c.FlushInterval = share(16384), 30*second // the defaults of package config bound the replay
		c.Bounds.UnappliedEntries = share(full.Bounds.UnappliedEntries)
		c.Bounds.QueuedBytes = share(full.Bounds.QueuedBytes)
	}
}
