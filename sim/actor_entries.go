package sim

import (
	"fmt"

	"concord/agent/wire"
	"concord/catalog"
	"concord/sim/invariants"
)

// entryWriter writes configuration entries that need each other, in any order. The servers refuse some of them.
// Whenever it reads them all, they fit together.
type entryWriter struct {
	loop
	rule invariants.Entries
	// written are the indexes of its last write for each name. With the history, it undoes some of them.
	written [3]uint64
}

func entryWriters(w *World) []actor {
	if w != w.worlds[0] { // the others copy
		return nil
	}
	x := &entryWriter{}
	x.loop = w.newLoop("planner", "planner", 10*ms, 500*ms, x.next)
	return []actor{x}
}

func (x *entryWriter) next() {
	switch {
	case x.rng.Chance(1, 4):
		x.look()
	default:
		x.write()
	}
}

// someEntries are the fields of entries, by kind. %[1]s and %[2]s are names of services.
var someEntries = [][2]string{
	{"service-defaults", `"Protocol":"http"`},
	{"service-defaults", `"Protocol":"http"`},
	{"service-defaults", `"Protocol":"tcp"`},
	{"service-resolver", `"Subsets":{"new":{"OnlyPassing":true}}`},
	{"service-resolver", `"Subsets":{"new":{"OnlyPassing":true}}`},
	{"service-resolver", `"Redirect":{"Service":"%[2]s","ServiceSubset":"new"}`},
	{"service-splitter", `"Splits":[{"Weight":50,"Service":"%[2]s"},{"Weight":50,"Service":"%[1]s","ServiceSubset":"new"}]`},
	{"service-intentions", `"Sources":[{"Name":"%[2]s","Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"/"}}]}]`},
	{"api-gateway", `"Listeners":[{"Name":"a","Port":80,"Protocol":"http"}]`},
}

func (x *entryWriter) write() {
	names := []string{"plan-a", "plan-b", "plan-c"}
	at := x.rng.IntN(len(names))
	name, other := names[at], names[(at+1+x.rng.IntN(len(names)-1))%len(names)]
	chosen := someEntries[x.rng.IntN(len(someEntries))]
	e := catalog.ConfigEntry{Kind: chosen[0], Name: name}
	e.Text = fmt.Sprintf(`{"Kind":"`+e.Kind+`","Name":"%[1]s",`+chosen[1]+`}%.0[2]s`, name, other)
	var cmd catalog.Command = &catalog.WriteConfigEntry{Entry: e}
	if x.rng.Chance(1, 8) {
		cmd = &catalog.AssignAddresses{Service: name, Addresses: []string{"192.0.2.1"}}
	} else if x.rng.Chance(1, 12) {
		cmd = &catalog.SetVirtualRanges{Ranges: catalog.VirtualRanges{IPv4: fmt.Sprintf("198.18.%d.0/24", at)}}
	} else if x.rng.Chance(1, 4) {
		cmd = &catalog.DeleteConfigEntry{Kind: e.Kind, Name: name}
	} else if err := catalog.Prepare(cmd); err != nil {
		panic(err)
	}
	if index := x.written[at]; x.w.Options.History && index != 0 && x.rng.Chance(1, 3) {
		cmd = &catalog.Undo{Index: index}
	}
	x.w.askAny(x.rng, commandBy(managementSecret, cmd), func(resp *wire.Response) {
		if resp.Code == wire.OK && resp.Result.OK {
			x.written[at] = resp.Result.Index
		}
		if resp.Code == wire.OK && resp.Result.Err != "" {
			x.w.cover("a configuration entry was refused")
		}
		x.later()
	})
}

func (x *entryWriter) look() {
	req := &wire.Request{Token: catalog.Fingerprint(managementSecret),
		Read: &wire.Read{Query: &catalog.ConfigEntriesQuery{}, Consistency: wire.Consistency(x.rng.IntN(3))}}
	x.w.askAny(x.rng, req, func(resp *wire.Response) {
		if resp.Code == wire.OK {
			x.w.checks.verify("configuration entries", x.rule.Hold(resp.Answer.Value.([]*catalog.ConfigEntry)))
		}
		x.later()
	})
}
