package endpoint

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/agent/wire"
)

// loads tells who loads the servers.
type loads interface {
	// Clients returns the counts of each server of a datacenter in Reply.Loads; empty: of this one.
	Clients(ctx context.Context, datacenter string, window time.Duration) *wire.Response
}

// ClientReport is the load on the servers of a datacenter.
type ClientReport struct {
	By      string      // What the rows are grouped by.
	Window  string      // The window that was asked for.
	Seconds float64     // The time that the counts cover. It is up to one step less than the window.
	Total   wire.Counts // The sum of all clients.
	Clients []ClientRow // The heaviest 1,024 groups, the heaviest first.
	Servers []string    // The names of the servers whose counts are included.
	Missing []NoCounts  // The servers whose counts are not.

	FullKeyShares int  `json:",omitempty"` // How many tokens have filled their share of the room for idempotency keys.
	KeysFull      bool `json:",omitempty"` // The whole room is full.
}

// NoCounts is a server that is missing in a ClientReport.
type NoCounts struct {
	Server string // The node name.
	Error  string // The reason.
}

// ClientRow is a group of requests. A field that it is not grouped by has the value that makes more than half of its
// load, or else `*`.
type ClientRow struct {
	Agent     string // The agent that received the requests. One of another datacenter is `NAME.DATACENTER`.
	Remote    bool   // The agent is in another datacenter.
	Address   string // The client's IP address, or `unix`. Empty for an agent's own requests.
	UserAgent string // The client's `User-Agent` header.
	Accessor  string // The token's accessor ID, or `unknown`. Empty without ACLs.
	Method    string // The RPC method, or `DNS`.
	Name      string // A key's first part, a service, a node or a prepared query, such as `key:shop/`.
	wire.Counts
	Share float64 // Its part of the load, from 0 to 1. Each 4 KiB and each waiting query weigh as much as a request.
}

// maxClientRows bounds a report.
const maxClientRows = 1024

var windows = map[string]time.Duration{"10s": 10 * time.Second, "1m": time.Minute, "15m": 15 * time.Minute}

// groupings return what the rows of a group have in common.
var groupings = map[string]func(*wire.ClientLoad) [4]string{
	"client": func(l *wire.ClientLoad) [4]string { return [4]string{l.Agent, l.Address, l.Accessor, l.UserAgent} },
	"agent":  func(l *wire.ClientLoad) [4]string { return [4]string{l.Agent} },
	"token":  func(l *wire.ClientLoad) [4]string { return [4]string{l.Accessor} },
	"method": func(l *wire.ClientLoad) [4]string { return [4]string{l.Method} },
	"name":   func(l *wire.ClientLoad) [4]string { return [4]string{l.Name} },
	"address": func(l *wire.ClientLoad) [4]string {
		if ip, err := netip.ParseAddr(l.Address); err != nil || ip.IsLoopback() { // each host has its own
			return [4]string{l.Address, l.Agent}
		}
		return [4]string{l.Address}
	},
}

// listClients merges the counts of all servers.
func listClients(q *request) (any, error) {
	report := ClientReport{By: cmp.Or(q.Params.Get("by"), "client"), Window: cmp.Or(q.Params.Get("window"), "1m"),
		Clients: []ClientRow{}, Missing: []NoCounts{}}
	group, window := groupings[report.By], windows[report.Window]
	switch {
	case group == nil:
		return nil, BadRequest("Invalid value for ?by: use client, agent, address, token, method or name")
	case window == 0:
		return nil, BadRequest("Invalid value for ?window: use 10s, 1m or 15m")
	}
	reply, err := replyOf(q.agent().Clients(q.ctx(), q.call.RemoteDC, window))
	if err != nil {
		return nil, err
	}
	groups := map[[4]string][]*wire.ClientLoad{}
	for _, s := range reply.Loads {
		if s.Error != "" {
			report.Missing = append(report.Missing, NoCounts{s.Name, s.Error})
			continue
		}
		q.call.Meta.NoteFiltered(s.Filtered)
		report.FullKeyShares, report.KeysFull = max(report.FullKeyShares, s.FullKeyShares), report.KeysFull ||
			s.KeysFull
		report.Servers = append(report.Servers, s.Name)
		report.Seconds = max(report.Seconds, s.Covered.Round(time.Millisecond).Seconds())
		for i := range s.Rows {
			l := &s.Rows[i]
			report.Total.Add(l.Counts)
			groups[group(l)] = append(groups[group(l)], l)
		}
	}
	order := func(a, b [4]string) int { return slices.Compare(a[:], b[:]) }
	for _, key := range slices.SortedFunc(maps.Keys(groups), order) {
		report.Clients = append(report.Clients, clientRow(groups[key], report.Total.Load()))
	}
	slices.SortStableFunc(report.Clients, func(a, b ClientRow) int { return cmp.Compare(b.Share, a.Share) })
	report.Clients = report.Clients[:min(len(report.Clients), maxClientRows)]
	return report, nil
}

// clientRow sums up a group. total is the load of all groups.
func clientRow(group []*wire.ClientLoad, total uint64) (row ClientRow) {
	for _, l := range group {
		row.Add(l.Counts)
	}
	row.Share = float64(row.Load()) / float64(max(total, 1))
	row.Agent = mostly(group, func(l *wire.ClientLoad) string { return l.Agent })
	row.Address = mostly(group, func(l *wire.ClientLoad) string { return l.Address })
	row.UserAgent = mostly(group, func(l *wire.ClientLoad) string { return l.UserAgent })
	row.Accessor = mostly(group, func(l *wire.ClientLoad) string { return l.Accessor })
	row.Method = mostly(group, func(l *wire.ClientLoad) string { return l.Method })
	row.Name = mostly(group, func(l *wire.ClientLoad) string { return l.Name })
	row.Remote = slices.ContainsFunc(group, func(l *wire.ClientLoad) bool { return l.Remote && l.Agent == row.Agent })
	return row
}

// mostly returns the value of a field that has more than half of a group's load, or wire.Several.
func mostly(group []*wire.ClientLoad, field func(*wire.ClientLoad) string) string {
	loads, sum := map[string]uint64{}, uint64(0)
	for _, l := range group {
		loads[field(l)] += l.Load()
		sum += l.Load()
	}
	for value, load := range loads {
		if 2*load > sum || len(loads) == 1 {
			return value
		}
	}
	return wire.Several
}
