package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"concord/bench/cluster"
)

// work is a row of the table.
type work struct {
	name  string
	title string // with a # for the size
	size  int    // before -scale
	run   func(*trial, context.Context) error
	main  metric
	also  []metric // further figures that the table shows

	servers       int // 0: it measures the machine
	defaultTimers bool
	secure        bool // it has TLS and ACLs, and its load enters at a client agent
	mesh          bool // its only server has ACLs and a gRPC port
	rate          int  // of an open loop, unless -rate is given
	etcd          bool // etcd can do it
	waits         bool // it needs next to no CPU time, so all such trials run at once
	history       bool // it compares Concord with itself, without its history
	onRequest     bool
}

// noLoss is the least ratio to another commit that may be noise.
const noLoss = 0.9

// The rows of bare handlers.
const (
	bareRow    = "http"
	bareUDPRow = "udp"
	bareGetRow = "http-get"
	barePutRow = "http-put"

	bareAloneRow      = "http-put-stored"
	bareReplicatedRow = "http-put3"
	bareStoredRow     = "http-put3-stored"
	bareConsistentRow = "http-consistent"
)

// works is the table. To add a row, add it here.
var works = []*work{
	{name: "put3", title: "durable PUT, three servers", run: (*trial).puts, main: rate, servers: 3, etcd: true,
		also: []metric{p99, serverCPU}},
	{name: bareStoredRow, title: "bare durable PUT, with two followers and Pebble", run: (*trial).barePuts, main: rate},
	{name: bareReplicatedRow, title: "bare durable PUT, with two followers", run: (*trial).barePuts, main: rate},
	{name: bareAloneRow, title: "bare durable PUT, with Pebble", run: (*trial).barePuts, main: rate},
	{name: barePutRow, title: "bare durable PUT, with group commit", run: (*trial).barePuts, main: rate},
	{name: "put1", title: "durable PUT, one server", run: (*trial).puts, main: rate, servers: 1, etcd: true},
	{name: "put3-paced", title: "durable PUT, three servers, open loop", run: (*trial).puts, main: p99, servers: 3,
		etcd: true, rate: 1000},
	{name: "fsync", title: "append 4 KiB and fsync, one writer", run: (*trial).fsync, main: rate},
	{name: bareRow, title: "bare `net/http` handler", run: (*trial).bareHTTP, main: rate},
	{name: "get", title: "GET, # keys, one server", size: 10_000, run: gets(false), main: rate, servers: 1, etcd: true,
		also: []metric{serverCPU}},
	{name: bareGetRow, title: "bare GET, with Consul's headers and body", run: (*trial).bareGets, main: rate},
	{name: "get3", title: "GET, # keys, three servers", size: 10_000, run: gets(false), main: rate, servers: 3, etcd: true,
		also: []metric{serverCPU}},
	{name: "get3-alone", title: "GET of one client, # keys, three servers", size: 10_000, run: (*trial).loneGets, main: rate,
		servers: 3, etcd: true, also: []metric{serverCPU}},
	{name: "get3-flooded", title: "GET beside 1,000 writers, # keys, three servers", size: 10_000, run: (*trial).floodedGets,
		main: rate, servers: 3, etcd: true, defaultTimers: true, also: []metric{p99, writeRate}},
	{name: "consistent", title: "`consistent` GET, # keys, three servers", size: 10_000, run: gets(true), main: rate,
		servers: 3, etcd: true},
	{name: bareConsistentRow, title: "bare GET, confirmed by one of two followers", run: (*trial).bareGets, main: rate},
	agentWork("agent-put", "durable PUT", 0, (*trial).puts),
	agentWork("agent-get", "GET, # keys", 10_000, gets(false)),
	agentWork("agent-health", "health of # instances", 10, (*trial).health),
	{name: largeRow, title: "PUT of 100 KB over # keys", size: largeKeys, run: (*trial).largePuts, main: rate, servers: 3,
		defaultTimers: true, etcd: true, also: []metric{serverCPU, peakMemory, diskBytes, elections}},
	floodWork("flood-large", "# writers of 100 KB", 2000, (*trial).floodLarge),
	floodWork("flood-small", "# writers of 256 bytes", 5000, (*trial).floodSmall),
	floodWork("flood-read", "# readers of 100 KB", 2000, (*trial).floodReads),
	floodWork("flood-agents", "# writers of 100 KB, through four client agents", 2000, (*trial).floodAgents),
	{name: "watch-key", title: "# blocking queries on a key woken", size: 5000, run: (*trial).watchKey, main: elapsed,
		servers: 1, also: []metric{memory}},
	{name: "watch-service", title: "# blocking queries on a service woken", size: 5000, main: elapsed, servers: 1,
		run:  func(t *trial, ctx context.Context) error { return t.watchService(ctx, t.sized(t.work.size), 1) },
		also: []metric{memory}},
	{name: "memory", title: "loading # keys", size: 100_000, run: (*trial).memoryOfKeys, main: memory, servers: 1,
		etcd: true, also: []metric{diskBytes}},
	{name: "leader-vanishes", title: "the leader's machine vanishes", run: failover((*cluster.Process).Freeze),
		main: elapsed, servers: 3, etcd: true, waits: true, defaultTimers: true},
	{name: "host-vanishes", title: "a vanished host leaves DNS", run: (*trial).hostVanishes, main: elapsed, servers: 3,
		waits: true, defaultTimers: true},
	{name: "leader-killed", title: "the leader is killed", run: failover(kill), main: elapsed, servers: 3, etcd: true,
		waits: true},
	{name: "restart", title: "all servers are killed and started", run: restart(false), main: elapsed, servers: 3, etcd: true,
		defaultTimers: true},
	{name: "first-start", title: "three empty servers start", run: restart(true), main: elapsed, servers: 3, etcd: true,
		defaultTimers: true},
	{name: "health10", title: "health of # instances", size: 10, run: (*trial).health, main: rate, servers: 1},
	{name: "health1000", title: "health of # instances", size: 1000, run: (*trial).health, main: rate, servers: 1},
	{name: bareUDPRow, title: "UDP echo", run: (*trial).bareUDP, main: rate},
	{name: "dns-a", title: "DNS A, # instances", size: 3, run: lookups(dns.TypeA), main: rate, servers: 1},
	{name: "dns-srv", title: "DNS SRV, # instances", size: 30, run: lookups(dns.TypeSRV), main: rate, servers: 1},
	{name: "register1", title: "registration, one server", run: (*trial).registrations, main: rate, servers: 1},
	{name: "register3", title: "registration, three servers", run: (*trial).registrations, main: rate, servers: 3},
	{name: transparentRow, title: "an unrelated registration beside # transparent proxies", size: 150,
		run: (*trial).transparentProxies, main: changeCPU, servers: 1, mesh: true, also: []metric{memory}},
	{name: "names", title: "`?keys` of # values of 1 KB", size: 50_000, run: names(1000), main: elapsed, servers: 1},
	{name: "names-large", title: "`?keys` of # values of 100 KB", size: 2500, run: names(largeValue), main: elapsed,
		servers: 1},
	{name: "folders", title: "`?keys&separator=/` over # keys", size: 1_000_000, run: (*trial).folders, main: elapsed,
		servers: 1, onRequest: true},
	{name: "watch-wide", title: "300 blocking queries on # instances woken", size: 10_000, main: elapsed, servers: 1,
		run:       func(t *trial, ctx context.Context) error { return t.watchService(ctx, 300, t.sized(t.work.size)) },
		onRequest: true},
	{name: "restore", title: "restore of # keys, with a service and 4 checks for every 20", size: 1_000_000,
		run: (*trial).restore, main: elapsed, servers: 1, onRequest: true},
	followWork(100), followWork(1000), followWork(10_000),
	fleetWork(1000), fleetWork(3000), fleetWork(10_000),
	historyWork("put1", "PUT of new keys, one server", 1, 0, (*trial).puts),
	historyWork("put3", "PUT of new keys, three servers", 3, 0, (*trial).puts),
	historyWork("overwrite1", "PUT over # keys, one server", 1, 10_000, (*trial).overwrites),
	historyWork("overwrite3", "PUT over # keys, three servers", 3, 10_000, (*trial).overwrites),
}

func (w *work) roles() []role {
	switch {
	case w.servers == 0:
		return []role{machine}
	case w.history:
		return []role{concord, noHistory}
	case w.etcd:
		return contestants
	}
	return []role{concord, base, consul}
}

// paced returns the rate of the row's open loop, or 0.
func (w *work) paced(given int) int { return cmp.Or(given, w.rate) }

// metrics returns the figures that the table shows, the main one first.
func (w *work) metrics(main metric) []metric {
	return append([]metric{main}, slices.DeleteFunc(slices.Clone(w.also), func(m metric) bool { return m == main })...)
}

func (w *work) label(scale float64) string {
	return strings.Replace(w.title, "#", number(float64(scaled(w.size, scale))), 1)
}

// chooseWorks returns the rows in the order of the table.
func chooseWorks(list string) (chosen []*work, err error) {
	names := strings.Split(list, ",")
	is := func(w *work, name string) bool {
		return name == w.name || name == "all" || name == "table" && !w.onRequest || name == historyRows && w.history
	}
	for _, name := range names {
		if !slices.ContainsFunc(works, func(w *work) bool { return is(w, name) }) {
			return nil, fmt.Errorf("-rows: there is no row %q: %w", name, errUsage)
		}
	}
	for _, w := range works {
		if slices.ContainsFunc(names, func(name string) bool { return is(w, name) }) {
			chosen = append(chosen, w)
		}
	}
	return chosen, nil
}

func listWorks() (list string) {
	for _, w := range works {
		mark := " "
		if w.onRequest {
			mark = "+"
		}
		list += fmt.Sprintf("  %s %-19s %s\n", mark, w.name, w.label(usualScale))
	}
	return list
}
