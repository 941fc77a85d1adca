package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/internal/text/typo"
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
		within("watchers", o.Watchers, 0, 10_000), within("keys", o.Keys, 1, 1<<30),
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
	if o.Liveness > 0 && r.Servers > 0 {
		errs = append(errs, errors.New("options.remote cannot be combined with liveness_ns: remove one"))
	}
	err := errors.Join(errors.Join(errs...), o.validateFaults(), o.validateRules(), o.validateSuites())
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

// validateSuites reports each suite that is on, and lacks a key that it needs or has a key that it refuses.
func (o Options) validateSuites() error {
	var errs []error
	for _, s := range suites {
		if s.validate != nil {
			errs = append(errs, s.validate(o))
		}
		for _, key := range s.needs {
			if o.isOn(s) && !o.has(key) {
				errs = append(errs, fmt.Errorf("options.%s needs %s: set that, or remove %[1]s", topOf(s.key), key))
			}
		}
		for _, key := range s.refuses {
			if o.isOn(s) && o.has(key) {
				errs = append(errs, fmt.Errorf("options.%s cannot be combined with %s: remove one", topOf(s.key), topOf(key)))
			}
		}
	}
	return errors.Join(errs...)
}

// topOf is the first key of a path.
func topOf(path string) string {
	key, _, _ := strings.Cut(path, ".")
	return key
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
	names := namesOf(allFaultKinds())
	if slices.Contains(names, kind) {
		return nil
	}
	advice := "choose from " + strings.Join(names, ", ")
	if meant := typo.Nearest(kind[:min(len(kind), 80)], names); meant != "" {
		advice = fmt.Sprintf("did you mean %q?", meant)
	}
	return fmt.Errorf("options.%s has an unknown kind of fault %.80q: %s", key, kind, advice)
}
