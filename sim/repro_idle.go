package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/spec"
)

// requirement is what some keys or kinds of faults need to have an effect.
type requirement struct {
	of    []string
	needs string
	met   bool
}

// suiteRequirements follow from the table of suites.
func (o Options) suiteRequirements() (all []requirement) {
	main := o.mainSuite()
	off := topOf(main.key) + " off"
	for _, s := range suites {
		faults := namesOf(s.faults)
		all = append(all, requirement{slices.Concat(s.settings, faults), s.key, o.isOn(s)},
			requirement{s.settings, off, o.runs(s)}, requirement{faults, off, o.runs(s) || s.lendsFaults})
		for _, w := range s.workloads {
			all = append(all, requirement{strings.Fields(w.key), off, main.takes(w.key) || w.key == "bulk" && o.writesBulk()})
		}
		if s.requires != nil {
			all = append(all, s.requires(o)...)
		}
	}
	return append(all, requirement{strings.Fields("think_ns operations"), off, main.takes("clients")},
		requirement{strings.Fields("keys"), off, main.takes("clients") || o.hasAimedClients()},
		requirement{strings.Fields("liveness_ns quiet stranded_leader stranded_readers stalled_heartbeats"), off,
			main.play == nil})
}

// engineRequirements are about the network and the numbers of hosts and clients.
func (o Options) engineRequirements() []requirement {
	clients, remote, keys := o.Clients+o.Remote.Clients > 0, o.Remote.Servers > 0, strings.Fields
	return []requirement{
		{keys("unanswered-outage stranded_readers"), "agents", o.Agents > 0},
		{keys("remote.stops_tokens"), "acls", o.ACLs},
		{keys("keys"), "clients", clients || o.hasAimedClients()},
		{keys("think_ns operations"), "clients", clients},
		{keys("quiet stranded_leader stranded_readers"), "liveness_ns", o.Liveness > 0},
		{keys("stalled_heartbeats"), "a liveness_ns above " + maxLeaderless.String(), o.Liveness > maxLeaderless},
		{keys("stalled_heartbeats network.far_ns"), "2 servers", o.Servers > 1},
		{keys("stranded_leader"), "4 servers", o.Servers >= 4},
		{keys("network.bandwidth"), "network.thin", o.Network.Thin > 0},
		{keys("faults.heavy_tail faults.reorder_percent"), "faults.latency_ns", o.Faults.Latency > 0},
		{append(keys("remote.agents remote.clients remote.abroad remote.latency_ns remote.fast remote.routers "+
			"remote.stops_tokens"), namesOf(wanFaultKinds)...), "remote.servers", remote},
		{keys("remote.abroad"), "clients or watchers", clients || o.Watchers > 0 && o.mainSuite().takes("watchers")},
		{keys("faults.disk_loss"), "a fault that destroys data",
			o.hasFault("wipe", "replace", "disk-corrupt", "leave", "usurper", "revert", "revert-vm", "old-copy")},
		{keys("faults.impatient"), "twins, namesakes or recoveries",
			o.hasFault("twin", "namesake", "old-copy", "recover", "replace-quorum")},
		{keys("rotate-key stranger"), "encrypted", o.Encrypted},
		{keys("forge"), "encrypted off", !o.Encrypted},
		{keys("old-responses long-stop"), "2 hosts", o.Servers+o.Agents > 1 || remote},
		{keys("hold revert revert-vm old-copy"), "2 servers", max(o.Servers, o.Remote.Servers) >= 2},
		{keys("vm-pause slow-clocks"), "3 servers", max(o.Servers, o.Remote.Servers) >= 3},
		{keys("ring"), "5 servers", max(o.Servers, o.Remote.Servers) >= 5},
		{keys("half-open forgotten stalled_heartbeats"), "network.tcp", o.Network.TCP},
	}
}

// lacks has the first unmet requirement of each key and each kind of fault.
func (o Options) lacks() map[string]string {
	lacks := map[string]string{}
	for _, r := range slices.Concat(o.suiteRequirements(), o.engineRequirements()) {
		for _, name := range r.of {
			if !r.met && lacks[name] == "" {
				lacks[name] = r.needs
			}
		}
	}
	for _, key := range o.mainSuite().uses {
		delete(lacks, key)
	}
	return lacks
}

// dropIdleFaults removes the given faults that lack what they need. They would change the hash, and some would fail a
// check that is not prepared for them.
func (o *Options) dropIdleFaults(given []string) {
	lacks := o.lacks()
	maps.DeleteFunc(o.Faults.Every, func(kind string, _ time.Duration) bool {
		return lacks[kind] != "" && slices.Contains(given, "options.faults.every."+kind)
	})
	o.Schedule = slices.DeleteFunc(o.Schedule, func(f Fault) bool { return lacks[f.Kind] != "" })
}

// idle names the settings that have no effect on the run. given are the paths of the settings that a file has.
func (o Options) idle(given []string) (errs []error) {
	idle := func(path, why string) { errs = append(errs, fmt.Errorf("%s has no effect: %s", path, why)) }
	faults, lacks := o.faultsToMake(), o.lacks()
	require := func(path, name string) bool {
		needs := lacks[name]
		if needs != "" {
			idle(path, "it needs "+needs)
		}
		return needs == ""
	}
	for _, s := range suites { // a preset may have turned a suite on, so it need not be among the given keys
		switch main := topOf(o.mainSuite().key); {
		case s.key == "" || !o.isOn(s) || o.runs(s):
			continue
		case o.borrowsFaults(s):
			errs = append(errs, fmt.Errorf("options.%s only allows its faults: its workloads and checks need %s off", s.key, main))
		default:
			idle("options."+s.key, "it needs "+main+" off")
		}
		delete(lacks, s.key)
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
