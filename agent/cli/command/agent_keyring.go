package command

import (
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"concord/agent/api/endpoint"
)

// keyringVerbs: https://developer.hashicorp.com/consul/commands/keyring
var keyringVerbs = []verb{
	{name: "keyring", usage: "[options]", synopsis: "Manages gossip layer encryption keys",
		about: "Lists, installs, activates and removes gossip encryption keys on all members. To rotate the key without " +
			"downtime, run -install and -use with the new key, and then -remove with the old one. Must be run against a " +
			"server.",
		example: "keyring -install $(PROGRAM keygen)", setup: keyring},
}

// keyringFlags are the flags of an operation on keys.
type keyringFlags struct {
	install, use, remove         string
	list, listPrimary, localOnly bool
	relay                        int
}

// maxRelay is the highest relay factor.
const maxRelay = 5

func keyring(fs *flag.FlagSet) func(*call) error {
	var f keyringFlags
	fs.StringVar(&f.install, "install", "", "Install a key on all members, so that they can decrypt with it.")
	fs.StringVar(&f.use, "use", "", "Make an installed key the primary key, which encrypts. Every member must have it.")
	fs.StringVar(&f.remove, "remove", "", "Remove a key from all members. It must not be the primary key of any.")
	fs.BoolVar(&f.list, "list", false, "List the keys and how many members have each.")
	fs.BoolVar(&f.listPrimary, "list-primary", false, "List the primary keys and how many members use each.")
	fs.BoolVar(&f.localOnly, "local-only", false,
		"With -list or -list-primary: query only the LAN pool of this datacenter.")
	fs.IntVar(&f.relay, "relay-factor", 0,
		"Number of other members that also relay each response, to tolerate packet loss; at most 5.")
	return f.run
}

func (f *keyringFlags) run(c *call) error {
	actions := 0
	for _, given := range []bool{f.list, f.listPrimary, f.install != "", f.use != "", f.remove != ""} {
		if given {
			actions++
		}
	}
	switch {
	case actions == 0:
		return badUsage("%s", c.usage)
	case actions > 1:
		return badUsage("Only a single action is allowed")
	case f.relay < 0 || f.relay > maxRelay:
		return badUsage("Error parsing relay factor: Relay factor must be in range: [0, %d]", maxRelay)
	case f.localOnly && !f.list && !f.listPrimary:
		return badUsage("Error validating local-only: local-only can only be set for list requests")
	}
	query := url.Values{}
	if f.relay > 0 {
		query.Set("relay-factor", strconv.Itoa(f.relay))
	}
	switch {
	case f.install != "":
		return f.change(c, query, http.MethodPost, f.install, "Installing new gossip encryption key...")
	case f.use != "":
		return f.change(c, query, http.MethodPut, f.use, "Changing primary gossip encryption key...")
	case f.remove != "":
		return f.change(c, query, http.MethodDelete, f.remove, "Removing gossip encryption key...")
	}
	if f.localOnly {
		query.Set("local-only", "true")
	}
	return f.show(c, query)
}

func (f *keyringFlags) change(c *call, query url.Values, method, key, what string) error {
	c.ui.Output("==> " + what)
	_, header, err := c.api.DoWithHeader(method, "/v1/operator/keyring", query, map[string]string{"Key": key})
	if err != nil {
		return fmt.Errorf("error: %w", err)
	}
	if left := header.Get(endpoint.MissedHeader); left != "" {
		c.ui.Warn("Warning: These datacenters have left, and have missed this change: " + line(left) +
			". All others have made it. If one returns after the rotation, run 'doctor' at one of its servers.")
	}
	c.warnOfAbsentMembers()
	return nil
}

// maxAbsent bounds the names in that warning.
const maxAbsent = 10

// warnOfAbsentMembers names the failed members, because a key operation succeeds without them.
func (c *call) warnOfAbsentMembers() {
	var members []endpoint.Member
	if c.api.Get("/v1/agent/members", nil, &members) != nil {
		return // the key has changed in any case
	}
	var names, inWAN []string
	for _, m := range members {
		if inWAN = append(inWAN, m.Name+"."+m.Tags["dc"]); m.Status == endpoint.MemberFailed {
			names = append(names, m.Name)
		}
	}
	var servers []endpoint.Member
	_ = c.api.Get("/v1/agent/members", url.Values{"wan": {"1"}}, &servers) // a client agent knows none
	for _, m := range servers {
		if m.Status == endpoint.MemberFailed && !slices.Contains(inWAN, m.Name) {
			names = append(names, m.Name)
		}
	}
	if slices.Sort(names); len(names) > maxAbsent {
		names = append(names[:maxAbsent], fmt.Sprintf("and %d more", len(names)-maxAbsent))
	}
	if len(names) > 0 {
		c.ui.Warn("Warning: These members are down, and have missed this change: " + line(strings.Join(names, ", ")) +
			". Once their key is removed, they need the new one to rejoin. With secure, they fetch it by themselves.")
	}
}

func (f *keyringFlags) show(c *call, query url.Values) error {
	what := "Gathering installed encryption keys..."
	if f.listPrimary {
		what = "Gathering installed primary encryption keys..."
	}
	c.ui.Output("==> " + what)
	var pools []struct {
		WAN                 bool
		Datacenter, Segment string
		Keys, PrimaryKeys   map[string]int
		NumNodes            int
		Messages            map[string]string
	}
	if err := c.api.Get("/v1/operator/keyring", query, &pools); err != nil {
		return fmt.Errorf("error: %w", err)
	}
	for _, p := range pools {
		name := p.Datacenter + " (LAN)"
		if p.WAN {
			name = "WAN"
		} else if p.Segment != "" {
			name += " [" + p.Segment + "]"
		}
		keys := p.Keys
		if f.listPrimary {
			keys = p.PrimaryKeys
		}
		c.ui.Output("\n" + name + ":")
		for _, k := range slices.Sorted(maps.Keys(keys)) {
			c.ui.Output(fmt.Sprintf("  %s [%d/%d]", k, keys[k], p.NumNodes))
		}
		for _, node := range slices.Sorted(maps.Keys(p.Messages)) {
			c.ui.Warn(node + ": " + p.Messages[node])
		}
	}
	return nil
}
