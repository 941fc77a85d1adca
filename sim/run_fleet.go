package sim

import (
	"errors"
	"time"

	"concord/internal/prng"
	"concord/node"
)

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
	if o.CPU != (CPU{}) || o.Clusters || o.Restores || o.Ailing || o.Procedures || o.Starts || o.Turnover || o.Lists ||
		o.Liveness > 0 || o.Remote.Servers > 0 || o.Upgrade.From != "" {
		errs = append(errs, errors.New("options.fleet cannot be combined with cpu, clusters, restores, ailing, procedures, "+
			"starts, turnover, lists, liveness_ns, remote or upgrade: remove one"))
	}
	return errors.Join(errs...)
}
