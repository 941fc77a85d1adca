package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/catalog/level"
	"concord/internal/typo"
	"concord/spec"
)

// longest bounds each duration, so that no sum overflows.
const longest = 1000 * time.Hour

// maxServers and maxAgents bound each datacenter.
const maxServers, maxAgents = 100, 10_000

func within[N ~int | ~int64 | ~uint64](key string, n, least, most N) error {
	if n < least || n > most {
		return fmt.Errorf("options.%s must be %v to %v, not %v", key, least, most, n)
	}
	return nil
}

// validate reports all values that are out of range.
func (o Options) validate() error {
	f, n, r, c := o.Faults, o.Network, o.Remote, o.CPU
	errs := []error{
		within("servers", o.Servers, 1, maxServers), within("agents", o.Agents, 0, maxAgents),
		within("clients", o.Clients, 0, 10_000),
		within("watchers", o.Watchers, 0, 10_000), within("keys", o.Keys, 1, 1<<30), within("foreign", o.Foreign, 0, 250),
		within("duration_ns", o.Duration, 0, longest), within("settle_ns", o.Settle, 1, longest),
		within("think_ns", o.Think, 0, longest), within("liveness_ns", o.Liveness, 0, longest),
		within("raft_multiplier", o.RaftMultiplier, 0, 10), within("bulk", o.Bulk, 0, 512<<10),
		within("flush_bytes", o.FlushBytes, 1, 1<<30), within("chunk_bytes", o.ChunkBytes, 1, 1<<30),
		within("trailing_logs", o.TrailingLogs, 1, 1<<40),

		within("faults.loss_percent", f.LossPercent, 0, 100), within("faults.dup_percent", f.DupPercent, 0, 100),
		within("faults.reorder_percent", f.ReorderPercent, 0, 100), within("faults.drift_percent", f.DriftPercent, 0, 99),
		within("faults.fault_points_percent", f.FaultPoints, 0, 100),
		within("faults.latency_ns", f.Latency, 0, longest), within("faults.fsync_ns", f.FsyncTime, 0, longest),

		within("network.loss_percent", n.LossPercent, 0, 100), within("network.far_ns", n.Far, 0, longest),
		within("network.thin", n.Thin, 0, max(o.Servers, 0)),
		within("network.bandwidth", n.Bandwidth, min(max(n.Thin, 0), 1), 1<<30),

		within("cpu.input_ns", c.Input, 0, second), within("cpu.input_kib_ns", c.InputKiB, 0, second),
		within("cpu.entry_ns", c.Entry, 0, second), within("cpu.entry_kib_ns", c.EntryKiB, 0, second),

		within("remote.servers", r.Servers, 0, maxServers), within("remote.agents", r.Agents, 0, maxAgents),
		within("remote.clients", r.Clients, 0, 10_000), within("remote.abroad", r.Abroad, 0, 10_000),
		within("remote.latency_ns", r.Latency, 0, longest),
	}
	if (o.Clusters || o.Liveness > 0) && r.Servers > 0 {
		errs = append(errs, errors.New("options.remote cannot be combined with clusters or liveness_ns: remove one"))
	}
	if o.Upkeep && (!o.Restores || o.Clusters || o.Liveness > 0 || o.RaftMultiplier > 0 || o.Upgrade.From != "") {
		errs = append(errs, errors.New("options.upkeep needs restores, and none of clusters, liveness_ns, "+
			"raft_multiplier and upgrade: change these, or remove it"))
	}
	if o.Lists && (o.Agents == 0 || o.Clusters) {
		errs = append(errs, errors.New("options.lists needs agents, and no clusters: change these, or remove it"))
	}
	if o.Ailing && (o.Restores || o.Clusters || o.Liveness > 0 || len(o.Floods) > 0 || o.Upgrade.From != "") {
		errs = append(errs, errors.New("options.ailing cannot be combined with restores, clusters, liveness_ns, floods "+
			"or upgrade: remove one"))
	}
	if o.Locks && (!o.Restores || o.Upkeep || o.Procedures || o.Upgrade.From != "") {
		errs = append(errs, errors.New("options.locks needs restores, and none of upkeep, procedures and upgrade: "+
			"change these, or remove it"))
	}
	err := errors.Join(errors.Join(errs...), o.validateFaults(), o.validateRules(), o.validateUpgrade(),
		o.validateFloods(), o.validateFleet())
	for _, servers := range []int{o.Servers, r.Servers} {
		if err == nil && servers > 0 {
			err = o.validateQuorums(servers)
		}
	}
	if err != nil {
		return err
	}
	return o.validateVariant()
}

func (o Options) validateUpgrade() error {
	switch from := level.Named(o.Upgrade.From); {
	case o.Upgrade.From == "":
	case from < level.Concord2 || from > level.Concord4:
		return fmt.Errorf("options.upgrade.from must be one of %s to %s, not %.40q", level.Name(level.Concord2),
			level.Name(level.Concord4), o.Upgrade.From)
	case o.Clusters || o.Liveness > 0 || o.Remote.Servers > 0:
		return errors.New("options.upgrade cannot be combined with clusters, liveness_ns or remote: remove one")
	}
	return nil
}

// maxFloodWrites bounds the writers of a flood, and the writes of its open loop.
const maxFloodWrites = 100_000

func (o Options) validateFloods() error {
	var errs []error
	for i, f := range o.Floods {
		key := fmt.Sprintf("floods[%d].", i)
		errs = append(errs, within(key+"host", f.Host, 0, o.Servers+o.Agents-1),
			within(key+"bytes", f.Bytes, 0, 512<<10))
		if f.Every == 0 {
			errs = append(errs, within(key+"writers", f.Writers, 1, maxFloodWrites))
		} else {
			errs = append(errs, within(key+"writers", f.Writers, 0, maxFloodWrites),
				within(key+"every_ns", f.Every, max(time.Microsecond, o.Duration/maxFloodWrites), longest))
		}
	}
	switch {
	case len(o.Floods) == 0:
	case o.CPU.Entry == 0 || o.CPU.EntryKiB == 0:
		errs = append(errs, errors.New("options.floods needs a slow applier: set cpu.entry_ns and cpu.entry_kib_ns"))
	case o.Clusters || o.Restores || o.Liveness > 0 || o.Remote.Servers > 0 || o.Upgrade.From != "":
		errs = append(errs, errors.New("options.floods cannot be combined with clusters, restores, liveness_ns, remote "+
			"or upgrade: remove one"))
	}
	return errors.Join(errs...)
}

// maxFaults bounds the faults of one kind in a run.
const maxFaults = 100_000

func (o Options) validateFaults() error {
	var errs []error
	if loss := o.Faults.DiskLoss; loss != LoseSpare && loss != LoseMinority && loss != LoseMajority {
		errs = append(errs, fmt.Errorf("options.faults.disk_loss must be %s or %s, not %.40q", LoseMinority, LoseMajority, loss))
	}
	for _, kind := range slices.Sorted(maps.Keys(o.Faults.Every)) {
		err := knownFault("faults.every", kind)
		if every := o.Faults.Every[kind]; err == nil && every != 0 {
			err = within("faults.every."+kind, every, max(ms, o.Duration/maxFaults), longest)
		}
		errs = append(errs, err)
	}
	for i, f := range o.Schedule {
		key := fmt.Sprintf("schedule[%d]", i)
		errs = append(errs, knownFault(key, f.Kind), within(key+".at_ns", f.At, 0, o.Duration))
	}
	for _, op := range o.Operations {
		var client, number uint
		if _, _ = fmt.Sscanf(op, "%d.%d", &client, &number); op != fmt.Sprint(client, ".", number) || number == 0 {
			errs = append(errs, fmt.Errorf(`options.operations has %.40q: write "0.1" for the first one of client 0`, op))
		}
	}
	return errors.Join(errs...)
}

func knownFault(key, kind string) error {
	var names []string
	for _, k := range allFaultKinds() {
		names = append(names, k.name)
	}
	if slices.Contains(names, kind) {
		return nil
	}
	advice := "choose from " + strings.Join(names, ", ")
	if meant := typo.Nearest(kind[:min(len(kind), 80)], names); meant != "" {
		advice = fmt.Sprintf("did you mean %q?", meant)
	}
	return fmt.Errorf("options.%s has an unknown kind of fault %.80q: %s", key, kind, advice)
}

// requirement is what some keys or kinds of faults need to have an effect.
type requirement struct {
	of, needs string
	met       bool
}

func namesOf(kinds []faultKind) (names string) {
	for _, k := range kinds {
		names += " " + k.name
	}
	return names
}

func (o Options) requirements() []requirement {
	clients, remote := o.Clients+o.Remote.Clients > 0, o.Remote.Servers > 0
	return []requirement{
		{"clients watchers keys think_ns operations bulk foreign tokens restores history liveness_ns",
			"clusters off", !o.Clusters},
		{"bulk foreign tokens", "restores off", !o.Restores},
		{"bulk foreign tokens rebuild", "upgrade off", o.Upgrade.From == ""},
		{"upgrade.records_levels" + namesOf(upgradeFaultKinds), "upgrade.from", o.Upgrade.From != ""},
		{"bulk foreign tokens history", "floods off", len(o.Floods) == 0},
		{"bulk foreign tokens history", "turnover off", !o.Turnover},
		{"turnover", "clusters, restores, procedures, floods and upgrade off",
			!o.Clusters && !o.Restores && !o.Procedures && len(o.Floods) == 0 && o.Upgrade.From == ""},
		{namesOf(turnoverFaultKinds) + namesOf(wallFaultKinds), "turnover", o.Turnover},
		{"bulk foreign tokens history turnover restores", "starts off", !o.Starts},
		{"starts", "clusters, upkeep, procedures, floods and upgrade off",
			!o.Clusters && !o.Upkeep && !o.Procedures && len(o.Floods) == 0 && o.Upgrade.From == ""},
		{namesOf(startFaultKinds), "starts", o.Starts},
		{"successor suspend unfit-start unanswered-outage", "agents", o.Agents > 0},
		{"straggler", "floods", len(o.Floods) > 0},
		{"straggler", "2 servers", o.Servers > 1},
		{"tokens remote.stops_tokens", "acls", o.ACLs},
		{"watchers bulk foreign tokens history procedures turnover starts", "ailing off", !o.Ailing},
		{namesOf(ailmentKinds), "ailing", o.Ailing},
		{namesOf(ailmentKinds), "3 servers in each datacenter", o.Servers >= 3 && (!remote || o.Remote.Servers >= 3)},
		{namesOf(tokenFaultKinds), "tokens", o.Tokens},
		{"clients watchers bulk foreign tokens history", "fleet off", o.Fleet.Size == 0},
		{namesOf(outageKinds), "fleet", o.Fleet.Size > 0},
		{"fleet.outage_ns", "a total-outage or a leader-outage", o.hasFault("total-outage", "leader-outage")},
		{"keys think_ns operations", "clients", clients},
		{"quiet stranded_leader stranded_readers", "liveness_ns", o.Liveness > 0},
		{"stranded_readers", "agents", o.Agents > 0},
		{"stalled_heartbeats", "a liveness_ns above " + maxLeaderless.String(), o.Liveness > maxLeaderless},
		{"stalled_heartbeats", "2 servers", o.Servers > 1},
		{"stranded_leader", "4 servers", o.Servers >= 4},
		{"network.bandwidth", "network.thin", o.Network.Thin > 0},
		{"network.far_ns", "2 servers", o.Servers > 1},
		{"faults.heavy_tail faults.reorder_percent", "faults.latency_ns", o.Faults.Latency > 0},
		{"remote.agents remote.clients remote.abroad remote.latency_ns remote.fast remote.routers remote.stops_tokens" +
			namesOf(wanFaultKinds), "remote.servers", remote},
		{"remote.abroad", "clients or watchers", clients || o.Watchers > 0},
		{"faults.disk_loss", "a fault that destroys data", o.hasFault("wipe", "replace", "disk-corrupt", "leave", "usurper")},
		{"faults.impatient", "twins, namesakes or recoveries", o.hasFault("twin", "namesake", "recover", "replace-quorum")},
		{"rotate-key stranger", "encrypted", o.Encrypted},
		{"forge", "encrypted off", !o.Encrypted},
		{"old-responses", "2 hosts", o.Servers+o.Agents > 1 || remote},
		{"hold", "2 servers", max(o.Servers, o.Remote.Servers) >= 2},
		{"vm-pause slow-clocks", "3 servers", max(o.Servers, o.Remote.Servers) >= 3},
		{"ring", "5 servers", max(o.Servers, o.Remote.Servers) >= 5},
		{"half-open forgotten stalled_heartbeats", "network.tcp", o.Network.TCP},
		{namesOf(foreignFaultKinds), "foreign", o.Foreign > 0},
		{namesOf(restoreFaultKinds), "restores", o.Restores},
		{namesOf(clusterFaultKinds), "clusters", o.Clusters},
	}
}

// hasFault tells whether the options ask for one of these kinds.
func (o Options) hasFault(kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool {
		return o.Faults.Every[kind] > 0 || slices.ContainsFunc(o.Schedule, func(f Fault) bool { return f.Kind == kind })
	})
}

// lacks returns what a key or a kind of fault needs and the run does not have, or "".
func (o Options) lacks(name string) string {
	for _, r := range o.requirements() {
		if !r.met && slices.Contains(strings.Fields(r.of), name) {
			return r.needs
		}
	}
	return ""
}

// dropIdleFaults removes the given faults that lack what they need. They would change the hash, and some would fail a
// check that is not prepared for them.
func (o *Options) dropIdleFaults(given []string) {
	maps.DeleteFunc(o.Faults.Every, func(kind string, _ time.Duration) bool {
		return o.lacks(kind) != "" && slices.Contains(given, "options.faults.every."+kind)
	})
	o.Schedule = slices.DeleteFunc(o.Schedule, func(f Fault) bool { return o.lacks(f.Kind) != "" })
}

// idle names the settings that have no effect on the run. given are the paths of those that a file has.
func (o Options) idle(given []string) (errs []error) {
	idle := func(path, why string) { errs = append(errs, fmt.Errorf("%s has no effect: %s", path, why)) }
	faults := o.faultsToMake()
	require := func(path, name string) bool {
		needs := o.lacks(name)
		if needs != "" {
			idle(path, "it needs "+needs)
		}
		return needs == ""
	}
	replaced := false
	for _, path := range given {
		switch kind, drawn := strings.CutPrefix(path, "options.faults.every."); {
		case !drawn:
			require(path, strings.TrimPrefix(path, "options."))
		case o.Schedule != nil:
			replaced = replaced || kind != "rebuild" // clients look at that one
		case require(path, kind) && !slices.ContainsFunc(faults, func(f Fault) bool { return f.Kind == kind }):
			idle(path, "duration_ns ends before the first such fault")
		}
	}
	for _, c := range o.Unused() {
		idle(fmt.Sprintf("the setting %v", c), "there is no such server")
	}
	for _, rule := range o.Variant().Waived {
		if o.Unjudged && !spec.Waivers(Choices()).Has(rule) {
			idle("the waiver of "+rule.Name, "it needs unjudged off")
		}
	}
	if replaced {
		idle("options.faults.every", "options.schedule lists the faults instead")
	}
	for i, f := range o.Schedule {
		require(fmt.Sprintf("options.schedule[%d], a %s,", i, f.Kind), f.Kind)
	}
	for _, op := range o.Operations {
		var client int
		if _, _ = fmt.Sscanf(op, "%d.", &client); client >= o.Clients+o.Remote.Clients {
			idle(fmt.Sprintf("the operation %q", op), fmt.Sprint("there is no client ", client))
		}
	}
	return errs
}
