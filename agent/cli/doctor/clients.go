package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/tally"
	"concord/agent/wire"
	"concord/catalog/entry"
)

// Loads are in small requests a second (wire.Counts.Load).
const (
	highLoad = 200 // of all servers together
	fairLoad = 50  // what the printed entry leaves a client at each server
	// fewAgents is how many agents one client may use. More of them with one address are containers on many hosts.
	fewAgents = 7
)

// clients finds the one that makes half of a high load.
type clients struct {
	keysFull []string // see fullKeyRoom

	dominant, mingled, limited, scattered []string // at most one sentence in all
	limitsWrites                          bool     // the limited client makes most writes
	refused                               []string // see checkRefusals
	entry                                 *entry.RequestLimit
}

// client is as much of a client as a limit can select. Empty parts select all.
type client struct{ agent, address, accessor string }

// selectors name a row's client in ever wider ways; false: that way would select strangers, too.
var selectors = []func(*endpoint.ClientRow) (client, bool){
	func(r *endpoint.ClientRow) (client, bool) {
		return client{r.Agent, r.Address, r.Accessor}, r.Accessor != wire.Several && r.Accessor != wire.UnknownToken
	},
	func(r *endpoint.ClientRow) (client, bool) { // it asks several servers
		return client{"", r.Address, r.Accessor}, routable(r.Address) && r.Accessor != wire.Several &&
			r.Accessor != wire.UnknownToken
	},
	func(r *endpoint.ClientRow) (client, bool) { return client{r.Agent, r.Address, ""}, true }, // it varies its tokens
	func(r *endpoint.ClientRow) (client, bool) { return client{"", r.Address, ""}, routable(r.Address) },
}

func routable(address string) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && !ip.IsLoopback()
}

// check looks at the last seconds, and then at the last minute.
func (c *clients) check(ctx context.Context, agents map[string]API, views []*view) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, v := range views {
		var err error
		for _, window := range []string{"10s", "1m"} {
			var report endpoint.ClientReport
			err = getPart(ctx, agents[v.address], "/v1/operator/clients", url.Values{"window": {window}}, &report)
			if err != nil {
				break
			}
			if c.keysFull = fullKeyRoom(&report); c.judge(ctx, agents[v.address], v, &report) {
				break
			}
		}
		if err == nil {
			if !c.limitsWrites { // the operator has meant to refuse those, and the note about that client tells of them
				c.checkRefusals(ctx, agents[v.address])
			}
			return
		}
	}
}

// getPart is get for an answer that is useful although ACLs have filtered it.
func getPart(ctx context.Context, api API, path string, query url.Values, to any) error {
	_, _, body, err := api.Read(ctx, path, query)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, to) // errors are plain text
}

// judge tells whether a report has a finding.
func (c *clients) judge(ctx context.Context, api API, v *view, report *endpoint.ClientReport) bool {
	report.Seconds = max(report.Seconds, 1)
	if work(report.Total)/report.Seconds < highLoad {
		return false
	}
	who, rows := dominant(report)
	if rows == nil {
		return false
	}
	what := describe(who, rows, report)
	if who.address == wire.Several {
		c.scattered = []string{what}
		return true
	}
	var existing []entry.RequestLimit
	_ = getPart(ctx, api, "/v1/config/"+entry.KindRequestLimit, url.Values{"stale": {""}}, &existing) // see newEntry
	requests, why := requestsOf(who, rows)
	o := entry.LimitOverride{Node: who.agent, Address: who.address, Accessor: who.accessor,
		Requests: []entry.RequestRate{requests}}
	if o.Node != "" && !rows[0].Remote { // all datacenters get the entry, and may have a node of that name
		o.Node += "." + v.self.Config.Datacenter
	}
	switch i := slices.IndexFunc(existing, func(e entry.RequestLimit) bool { return enforces(&e, &o, sum(rows)) }); {
	case i >= 0:
		c.limited = []string{fmt.Sprintf("%s The config entry %q limits it.", what, existing[i].Name)}
		c.limitsWrites = 2*sum(rows).Writes > report.Total.Writes
	case why != "":
		c.mingled = []string{what + " " + why}
	default:
		c.dominant, c.entry = []string{what + reach(&requests)}, newEntry(o, existing)
	}
	return true
}

// work is the load without waiting queries: no rate ends those.
func work(c wire.Counts) float64 {
	c.Waiting = 0
	return float64(c.Load())
}

func sum(rows []*endpoint.ClientRow) (all wire.Counts) {
	for _, r := range rows {
		all.Add(r.Counts)
	}
	return all
}

// dominant returns the narrowest client that makes half of the load, and its rows; nil: there is none.
func dominant(report *endpoint.ClientReport) (client, []*endpoint.ClientRow) {
	for _, selector := range selectors {
		groups := map[client][]*endpoint.ClientRow{}
		for i := range report.Clients {
			r := &report.Clients[i]
			who, ok := selector(r)
			if !ok || r.Agent == wire.Several {
				continue
			}
			groups[who] = append(groups[who], r)
		}
		for _, who := range slices.SortedFunc(maps.Keys(groups), func(a, b client) int {
			return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
		}) {
			agents := distinct(groups[who], func(r *endpoint.ClientRow) string { return r.Agent })
			if 2*work(sum(groups[who])) >= work(report.Total) && len(agents) <= fewAgents {
				return who, groups[who]
			}
		}
	}
	return client{}, nil
}

// distinct returns the values of a field, sorted.
func distinct(rows []*endpoint.ClientRow, field func(*endpoint.ClientRow) string) (all []string) {
	for _, r := range rows {
		all = append(all, field(r))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func describe(who client, rows []*endpoint.ClientRow, report *endpoint.ClientReport) string {
	text := "The client " + who.address
	switch who.address {
	case "":
		text = "The agent " + who.agent
	case wire.Several:
		text = "A group of more addresses than are counted"
	}
	if who.agent != "" && who.address != "" {
		text += " at the agent " + who.agent
	}
	if who.accessor != "" {
		text += " with the token " + who.accessor
	}
	all, most := sum(rows), rows[0]
	text += fmt.Sprintf(" makes %.0f %% of the load: %.0f requests and %.0f KiB a second, mostly %s",
		100*work(all)/work(report.Total), float64(all.Requests)/report.Seconds, float64(all.Bytes)/1024/report.Seconds,
		strings.TrimSpace(most.Method+" "+tally.InWords(most.Name)))
	if most.UserAgent != "" {
		text += fmt.Sprintf(" by %q", most.UserAgent)
	}
	return text + "."
}

var notInNames = regexp.MustCompile(`[^a-z0-9]+`)

// newEntry is an entry for one client alone. A request must pass all entries, so the others stay as they are. Its name
// is that of the client, so it replaces no other client's entry, even if those could not be read.
func newEntry(o entry.LimitOverride, existing []entry.RequestLimit) *entry.RequestLimit {
	r := &o.Requests[0]
	words := []string{"client", o.Node, o.Address, o.Accessor[:min(8, len(o.Accessor))], *r.UserAgent, r.Method, r.Name}
	name := strings.Trim(notInNames.ReplaceAllString(strings.ToLower(strings.Join(words, " ")), "-"), "-")
	e := &entry.RequestLimit{Mode: entry.LimitEnforcing, Overrides: []entry.LimitOverride{o}}
	e.Kind, e.Name = entry.KindRequestLimit, name
	for i := 2; slices.ContainsFunc(existing, func(x entry.RequestLimit) bool { return x.Name == e.Name }); i++ {
		e.Name = fmt.Sprint(name, "-", i)
	}
	return e
}

// withEntry adds the entry to the finding that it is for.
func (c *clients) withEntry(found []Finding) []Finding {
	for i := range found {
		if found[i].Name == clientFloods {
			found[i].Entry = c.entry
		}
	}
	return found
}

const clientFloods, clientsScattered = "client-floods", "clients-scattered"

func dominantClient(c *cluster) []string  { return c.clients.dominant }
func mingledClient(c *cluster) []string   { return c.clients.mingled }
func limitedClient(c *cluster) []string   { return c.clients.limited }
func scatteredClient(c *cluster) []string { return c.clients.scattered }
