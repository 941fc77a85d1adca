package command

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/catalog/acl"
)

// clusterVerbs are about the agent and its pool.
var clusterVerbs = []verb{
	{name: "members", lenient: true, usage: "[options]", synopsis: "Lists the members of the cluster",
		about:   "Lists the members of the gossip pool, as this agent sees them.",
		example: "members -detailed", setup: members},
	{name: "join", usage: "[options] ADDRESS...", synopsis: "Joins the agent to a cluster",
		about: "Makes the agent join the gossip pool of the members at the addresses. If the agent is still in no " +
			"working cluster after two seconds, it prints the reason as a warning.",
		example: "join 10.0.0.1 10.0.0.2:8301", setup: join},
	{name: "leave", usage: "[options]", synopsis: "Gracefully leaves the cluster and shuts down",
		about:   "Makes the agent leave the cluster gracefully, and exit.",
		example: "leave", checks: true, setup: none(leave)},
	{name: "force-leave", usage: "[options] NODE", synopsis: "Forces a failed member into the left state",
		about: "Marks a failed member as left, so that agents stop trying to reconnect to it. A failed node that only the " +
			"catalog has, as after a restore, is deregistered. That also needs node:write.",
		example: "force-leave -prune web-7", setup: forceLeave},
	{name: "info", lenient: true, usage: "[options]", synopsis: "Shows the agent's statistics",
		about: "Shows the agent's internal statistics, for debugging.", example: "info", setup: none(info)},
	{name: "probe", usage: "[options]", synopsis: "Checks that the agent is alive, or ready",
		about: "Exits with 0 if the agent responds, and else with 1. It needs no token and asks no server, so it suits " +
			"the health check of a container.", example: "probe -ready", setup: probe},
	{name: "reload", lenient: true, usage: "[options]", synopsis: "Reloads the agent's configuration",
		about: "Makes the agent read its configuration files again. It applies services, checks, watches, TLS " +
			"certificates, agent tokens, the log level and the other reloadable keys. The command lists the changed keys " +
			"that need a restart.", example: "reload", setup: none(reload)},
	{name: "keygen", lenient: true, offline: true, synopsis: "Generates a gossip encryption key",
		about: "Prints 32 random bytes in base64.", example: "keygen", setup: func(fs *flag.FlagSet) func(*call) error { idle(fs); return keygen }},
}

func probe(fs *flag.FlagSet) func(*call) error {
	ready := fs.Bool("ready", false,
		"Also require readiness: a server votes and has caught up, and a client agent has contact with a server.")
	return func(c *call) error {
		path := "/v1/agent/version"
		if *ready {
			path = "/v1/agent/ready"
		}
		if err := c.api.Get(path, nil, new(any)); err != nil {
			return fmt.Errorf("Error probing the agent: %w", err)
		}
		return nil
	}
}

type member struct {
	Name, Addr  string
	Port        uint16
	Tags        map[string]string
	Status      int
	ProtocolCur uint8
}

const roleServer = "consul"

// nameSegment names the segment as Consul does: servers are in all of them.
func (m member) nameSegment() {
	switch {
	case m.Tags == nil || m.Tags["segment"] != "":
	case m.Tags["role"] == roleServer:
		m.Tags["segment"] = "<all>"
	default:
		m.Tags["segment"] = "<default>"
	}
}

var memberStatus = map[int]string{0: "none", 1: "alive", 2: "leaving", 3: "left", 4: "failed"}

func members(fs *flag.FlagSet) func(*call) error {
	detailed := fs.Bool("detailed", false, "Show all tags of each member.")
	wan := fs.Bool("wan", false, "List the WAN pool: the servers of all datacenters. The agent must be a server.")
	status := fs.String("status", ".*", "List only members whose status matches this regular expression.")
	segment := fs.String("segment", "_all",
		"List only members of this network segment. Concord has only the default segment.")
	filter := fs.String("filter", "", "List only members that match this filter expression.")
	return func(c *call) error {
		match, err := regexp.Compile(*status)
		if err != nil {
			return badUsage("Failed to compile status regexp: %v", err)
		}
		query := url.Values{"segment": {*segment}}
		if *wan {
			query.Set("wan", "1")
		}
		if *filter != "" {
			query.Set("filter", *filter)
		}
		var all []member
		if err := c.api.Get("/v1/agent/members", query, &all); err != nil {
			return fmt.Errorf("Error retrieving members: %w", err)
		}
		if len(all) == 0 && !*wan && *filter == "" && *segment == "_all" { // the agent itself is always one
			c.ui.Warn("ACLs hide all members. Log in first: set CONSUL_HTTP_TOKEN or -token to a token with node:read.")
		} else {
			c.warnOfHidden("members", scope{kind: acl.Node})
		}
		all = slices.DeleteFunc(all, func(m member) bool { return !match.MatchString(memberStatus[m.Status]) })
		if len(all) == 0 {
			return exit(2) // as Consul: nobody matches
		}
		for _, m := range all {
			m.nameSegment()
		}
		slices.SortFunc(all, func(a, b member) int {
			return cmp.Or(strings.Compare(a.Tags["segment"], b.Tags["segment"]), strings.Compare(a.Name, b.Name))
		})
		if *detailed {
			c.table(detailedRows(all))
		} else {
			c.table(memberRows(all))
		}
		return nil
	}
}

func (m *member) at() string { return net.JoinHostPort(m.Addr, strconv.Itoa(int(m.Port))) }

func memberRows(all []member) [][]string {
	rows := [][]string{{"Node", "Address", "Status", "Type", "Build", "Protocol", "DC", "Partition", "Segment"}}
	for _, m := range all {
		kind := "client"
		if m.Tags["role"] == roleServer {
			kind = "server"
		}
		build, _, _ := strings.Cut(m.Tags["build"], ":")
		rows = append(rows, []string{m.Name, m.at(), memberStatus[m.Status], kind, build, m.Tags["vsn"], m.Tags["dc"], "default", m.Tags["segment"]})
	}
	if slices.ContainsFunc(all, func(m member) bool { return m.Tags["agent"] != "" }) { // scripts know the other columns
		rows[0] = append(rows[0], "Agent")
		for i, m := range all {
			rows[i+1] = append(rows[i+1], cmp.Or(m.Tags["agent"], "concord"))
		}
	}
	return rows
}

func detailedRows(all []member) [][]string {
	rows := [][]string{{"Node", "Address", "Status", "Tags"}}
	for _, m := range all {
		var tags []string
		for _, k := range slices.Sorted(maps.Keys(m.Tags)) {
			tags = append(tags, k+"="+m.Tags[k])
		}
		rows = append(rows, []string{m.Name, m.at(), memberStatus[m.Status], strings.Join(tags, ",")})
	}
	return rows
}

func join(fs *flag.FlagSet) func(*call) error {
	wan := fs.Bool("wan", false, "Join the WAN pool, to federate with other datacenters.")
	other := fs.Bool("switch-cluster", false,
		"Move this client agent to the cluster at the address, even if its cluster ID differs.")
	return func(c *call) error {
		if len(c.args) == 0 {
			return missing("At least one address to join must be specified.")
		}
		path, query := "/v1/agent/join/", url.Values{}
		if *other {
			path = "/v1/agent/switch-cluster/"
		}
		if *other && *wan {
			return badUsage("-switch-cluster applies to the LAN pool, and cannot be combined with -wan")
		}
		if *wan {
			query.Set("wan", "1")
		}
		joined := 0
		for _, addr := range c.args {
			if err := c.api.Put(path+addr, query, nil); err != nil {
				c.ui.Error(fmt.Sprintf("Error joining address '%s': %s", addr, err))
				continue
			}
			joined++
		}
		if joined == 0 {
			return fmt.Errorf("Failed to join any nodes.")
		}
		c.ui.Output(fmt.Sprintf("Successfully joined cluster by contacting %d nodes.", joined))
		if !*wan {
			c.warnOfBlocker()
		}
		return nil
	}
}

// joinTime is how long an agent that has joined may take to confirm the servers, and to be added by their leader.
const joinTime = 2 * time.Second

// warnOfBlocker prints why the agent is in no working cluster, if that lasts. The join has succeeded in any case.
func (c *call) warnOfBlocker() {
	for end := time.Now().Add(joinTime); ; time.Sleep(joinTime / 20) {
		var self struct{ Stats map[string]map[string]string }
		if c.api.Get("/v1/agent/self", nil, &self) != nil || self.Stats["consul"]["blocker"] == "" {
			return
		}
		if stats := self.Stats["consul"]; time.Now().After(end) {
			c.ui.Warn(fmt.Sprintf("The agent is not in a working cluster yet: %s: %s.", stats["blocker_cause"],
				stats["blocker_remedy"]))
			return
		}
	}
}

func leave(c *call) error {
	if len(c.args) > 0 {
		c.ui.Output(c.usage)
		return badUsage("Error found unexpected args: %v", c.args)
	}
	if err := c.api.Put("/v1/agent/leave", nil, nil); err != nil {
		return fmt.Errorf("Error leaving: %w", err)
	}
	c.ui.Output("Graceful leave complete")
	return nil
}

func forceLeave(fs *flag.FlagSet) func(*call) error {
	prune := fs.Bool("prune", false, "Also remove the member from the member list immediately.")
	wan := fs.Bool("wan", false, "Remove a server of another datacenter from the WAN pool. Name it as NODE.DATACENTER.")
	return func(c *call) error {
		if len(c.args) != 1 {
			return missing("A single node name must be specified to force leave.")
		}
		query := url.Values{}
		if *prune {
			query.Set("prune", "1")
		}
		if *wan {
			query.Set("wan", "1")
		}
		if err := c.api.Put("/v1/agent/force-leave/"+c.args[0], query, nil); err != nil {
			return fmt.Errorf("Error force leaving: %w", err)
		}
		return nil
	}
}

func info(c *call) error {
	var self struct{ Stats map[string]map[string]string }
	if err := c.api.Get("/v1/agent/self", nil, &self); err != nil {
		return fmt.Errorf("Error querying agent: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(self.Stats)) {
		c.ui.Output(name + ":")
		for _, k := range slices.Sorted(maps.Keys(self.Stats[name])) {
			c.ui.Output(fmt.Sprintf("\t%s = %s", k, self.Stats[name][k]))
		}
	}
	return nil
}

func reload(c *call) error {
	header, err := c.api.Trigger("/v1/agent/reload")
	if err != nil {
		if c.needsSignal(err) {
			err = fmt.Errorf("%w\nTo reload without a token or a certificate, send the agent SIGHUP", err)
		}
		return fmt.Errorf("Error reloading: %w", err)
	}
	c.ui.Output("Configuration reload triggered")
	if keys := header.Get("X-Concord-Needs-Restart"); keys != "" {
		c.ui.Warn("These changed settings take effect only after a restart: " + keys)
	}
	for _, warning := range header.Values(endpoint.WarningHeader) {
		c.ui.Warn("Warning: " + warning)
	}
	return nil
}

// needsSignal tells whether a reload may have failed for what it is meant to repair: the agent's certificate is invalid,
// or it has no cluster to check the token with.
func (c *call) needsSignal(failure error) bool {
	if errors.As(failure, new(*tls.CertificateVerificationError)) {
		return true
	}
	status := func(path string) int {
		code, _, _, _ := c.api.Read(context.Background(), path, nil) // 0 without a response
		return code
	}
	return status("/v1/agent/ready") == http.StatusServiceUnavailable && status("/v1/agent/self") != http.StatusOK
}

func keygen(c *call) error {
	key := make([]byte, 32)
	if _, err := rand.Read(key); err != nil {
		return fmt.Errorf("Error reading random data: %w", err)
	}
	c.ui.Output(base64.StdEncoding.EncodeToString(key))
	return nil
}
