package differential

import (
	"slices"
	"strings"

	"pgregory.net/rapid"
)

type object = map[string]any

// A drawer draws the parts of operations. Names come from small sets, so that operations meet each other's records.
type drawer struct {
	t      *rapid.T
	agents []string
	home   string // the agent at which most operations of the sequence start
}

// A topic draws one operation, or a few that belong together.
type topic func(d *drawer) []operation

// themes are the topics that a sequence mixes. A sequence about few topics reaches deeper states than one about all.
var themes = [][]topic{
	{keys, keys, transactions},
	{keys, sessions, sessions, locks, locks, transactions},
	{catalogWrites, discovery, discovery, names},
	{registrations, registrations, agentReads, discovery, names},
	{catalogWrites, registrations, sessions, locks, transactions, discovery},
	{catalogWrites, catalogWrites, queries, queries, names},
	{acls, acls, acls, keys, discovery},
	{entries, entries, intentions},
	{logins, logins, logins, logins, acls},
	{proxies, proxies, gateways, gateways, meshReads, meshReads, meshReads, catalogWrites, entries},
	{commands, commands, keys, catalogWrites, registrations, cluster},
	{adminCommands, adminCommands, acls, intentions, cluster},
	{hostNames, failovers, catalogWrites, names},
	{aliases, secondRegistrations, registrations, agentReads, discovery},
}

// sequences draws up to some forty operations. One sequence in disruptEvery also has a disruption; 0: none.
func sequences(agents []string, disruptEvery int) *rapid.Generator[[]operation] {
	return rapid.Custom(func(t *rapid.T) (sequence []operation) {
		d := &drawer{t: t, agents: agents}
		d.home = d.agent()
		theme := one(d, themes...)
		some := func(n int) (drawn []operation) {
			for range n {
				drawn = append(drawn, one(d, theme...)(d)...)
			}
			return drawn
		}
		if disruptEvery == 0 || !d.oneIn(disruptEvery) {
			return withoutEndedMaintenance(withoutReloadedSidecars(some(20 + d.below(20))))
		}
		return withoutEndedMaintenance(withoutReloadedSidecars(slices.Concat(some(12), d.disruption(some), some(8))))
	})
}

// withoutReloadedSidecars drops the sidecars that an agent could load from its disk. Consul would add the default
// checks to them (the row default-checks-of-sidecar), and one of those connects to the sidecar's address.
func withoutReloadedSidecars(sequence []operation) (kept []operation) {
	for _, o := range sequence {
		if o.verb == restart || o.verb == stop || strings.HasSuffix(o.target, "reload") {
			kept = slices.DeleteFunc(kept, func(o operation) bool { return strings.Contains(o.body, "SidecarService") })
		}
		kept = append(kept, o)
	}
	return kept
}

// withoutEndedMaintenance keeps the checks of services once one may be in maintenance mode. Consul would end that mode
// (the row maintenance-stays).
func withoutEndedMaintenance(sequence []operation) []operation {
	drained := false
	for i, o := range sequence {
		drained = drained || strings.Contains(o.target, "service/maintenance") || o.target == "maint"
		if drained && o.target == "agent/service/register" {
			sequence[i].params = nil
		}
	}
	return sequence
}

func (d *drawer) disruption(some func(int) []operation) []operation {
	datacenter, _, _ := strings.Cut(d.home, "-")
	server := datacenter + "-server-1"
	// Consul's agents repair the catalog only within minutes after a restore or an outage.
	between := func(n int) []operation {
		return slices.DeleteFunc(some(n), func(o operation) bool { return registers.MatchString(o.String()) })
	}
	switch d.below(4) {
	case 0:
		return []operation{{verb: restart, at: one(d, d.home, server)}}
	case 3:
		return slices.Concat(d.reconfiguration(), some(5), d.reconfiguration())
	case 1:
		// Consul's secondaries never get a restored config entry, because its index is old.
		changes := slices.DeleteFunc(between(8), func(o operation) bool {
			return strings.Contains(o.target, "config") || strings.Contains(o.target, "intention")
		})
		return slices.Concat([]operation{{verb: save, at: server, token: "management"}}, changes,
			[]operation{{verb: restore, at: server, token: "management"}})
	}
	d.home = "dc2-client"
	return slices.Concat([]operation{{verb: stop, at: "dc1-server-1"}}, between(5),
		[]operation{{verb: resume, at: "dc1-server-1"}})
}

// reconfiguration changes a configuration file of an agent, and makes the agent load it.
func (d *drawer) reconfiguration() []operation {
	ttl := func(check object) object { return d.with(check, "status", d.status(), "notes", "note") }
	name := d.service()
	id := name + "-file" // see the difference file-replaces-service
	service := d.with(object{"name": name, "id": id, "port": one(d, 80, 8080), "token": "${management}"},
		"tags", d.tags(), "meta", d.meta(), "check", ttl(object{"ttl": "1h"}))
	file := d.with(object{"dns_config": d.with(object{}, "only_passing", true, "service_ttl", object{"*": "5s"},
		"node_ttl", "7s", "soa", object{"min_ttl": 3})},
		"check", ttl(object{"name": "disk", "ttl": "1h", "token": "${management}"}))
	if !d.oneIn(4) {
		file["service"] = service
	}
	load := operation{verb: "PUT", target: "agent/reload", at: d.home, token: "management"}
	return []operation{{verb: configure, body: "{${tuning}," + encode(file)[1:], at: d.home},
		one(d, load, load, operation{verb: restart, at: d.home})}
}

// below draws evenly, from single bits: rapid's integers prefer small values.
func (d *drawer) below(n int) (v int) {
	for range 12 {
		if v *= 2; rapid.Bool().Draw(d.t, "bit") {
			v++
		}
	}
	return v % n
}

func (d *drawer) oneIn(n int) bool { return d.below(n) == 0 }

func one[T any](d *drawer, choices ...T) T { return choices[d.below(len(choices))] }

// word draws one of the words of a text.
func (d *drawer) word(words string) string { return one(d, strings.Fields(words)...) }

// with adds to an object each of the optional fields, one time in three. They come in pairs of name and value.
func (d *drawer) with(o object, optional ...any) object {
	for pair := range slices.Chunk(optional, 2) {
		if d.oneIn(3) {
			o[pair[0].(string)] = pair[1]
		}
	}
	return o
}

// some returns each of the choices one time in n.
func (d *drawer) some(n int, choices ...string) (chosen []string) {
	for _, c := range choices {
		if d.oneIn(n) {
			chosen = append(chosen, c)
		}
	}
	return chosen
}

// agent prefers client agents, which are at the even positions.
func (d *drawer) agent() string {
	i := d.below(len(d.agents))
	if d.oneIn(2) {
		i -= i % 2
	}
	return d.agents[i]
}

// from draws where an operation starts, and its token.
func (d *drawer) from(o operation) operation {
	if o.at = d.home; d.oneIn(5) {
		o.at = d.agent()
	}
	datacenter, _, _ := strings.Cut(o.at, "-")
	switch n := d.below(20); {
	case n < 12:
		o.token = "management"
	case n < 16:
		o.token = "app_" + datacenter
	default:
		o.token = one(d, "", "", "reader", "reader", "token1", "token2", "unknown", "app_dc1")
	}
	return o
}

func (d *drawer) datacenter() string { return d.word("dc1 dc1 dc1 dc2 dc2 dc2 dc9") }

// local draws a request to the agent itself, with some of the parameters.
func (d *drawer) local(method, path string, body any, params ...string) []operation {
	o := d.from(operation{verb: method, target: path, params: d.some(4, params...)})
	switch b := body.(type) {
	case nil:
	case string:
		o.body = b
	default:
		o.body = strings.ReplaceAll(encode(b), `"${index}"`, "${index}")
	}
	return []operation{o}
}

// write draws a request that the agent forwards, sometimes to another datacenter.
func (d *drawer) write(method, path string, body any, params ...string) []operation {
	drawn := d.local(method, path, body, params...)
	drawn[0].params = append(drawn[0].params, d.some(7, "dc="+d.datacenter())...)
	return drawn
}

// read is write for a GET, with the parameters that all queries have. A blocking query with index 1 returns soon.
func (d *drawer) read(path string, params ...string) []operation {
	drawn := d.write("GET", path, nil, params...)
	drawn[0].params = append(drawn[0].params, d.some(5, d.word("stale consistent index=1&wait=10ms"))...)
	return drawn
}

// keeping makes an operation store a field of its response in a variable.
func keeping(variable, field string, drawn []operation) []operation {
	drawn[0].keep, drawn[0].field = variable, field
	return drawn
}

// as gives the last of some operations a token.
func as(token string, drawn []operation) []operation {
	drawn[len(drawn)-1].token = token
	return drawn
}

// always adds parameters to an operation.
func always(drawn []operation, params ...string) []operation {
	drawn[0].params = append(drawn[0].params, params...)
	return drawn
}

// afterIndex puts a read before an operation, which keeps a record's ModifyIndex as ${index}.
func afterIndex(path string, drawn []operation) []operation {
	read := operation{verb: "GET", target: path, at: drawn[0].at, token: "management", keep: "index", field: "ModifyIndex"}
	return append([]operation{read}, drawn...)
}
