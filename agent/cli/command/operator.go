package command

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"concord/internal/version"
)

// operatorVerbs: https://developer.hashicorp.com/consul/commands/operator
var operatorVerbs = []verb{
	{name: "operator raft list-peers", lenient: true, usage: "[options]",
		synopsis: "Shows the servers of the Raft configuration",
		about:    "Shows the servers of the Raft configuration.", example: "operator raft list-peers", setup: listPeersVerb},
	{name: "operator raft transfer-leader", usage: "[options]", synopsis: "Transfers leadership to another server",
		about:   "Transfers leadership to the server with -id, or else to the most up-to-date voter.",
		example: "operator raft transfer-leader", setup: transferLeader},
	{name: "operator raft remove-peer", usage: "[options]", synopsis: "Removes a server from the Raft configuration",
		about: "Removes a permanently failed server from the Raft configuration. A server that still runs is added again " +
			"automatically.",
		example: "operator raft remove-peer -id=2f3c1a4e-...", setup: removePeer},
	{name: "operator autopilot get-config", lenient: true, usage: "[options]",
		synopsis: "Shows the autopilot configuration", about: "Shows the autopilot configuration.",
		example: "operator autopilot get-config", setup: none(autopilotGet)},
	{name: "operator autopilot set-config", usage: "[options]", synopsis: "Changes the autopilot configuration",
		about:   "Updates the settings that the flags name. Others keep their values.",
		example: "operator autopilot set-config -cleanup-dead-servers=false", setup: autopilotSet},
	{name: "operator autopilot state", lenient: true, usage: "[options]", synopsis: "Shows the health of the servers",
		about:   "Shows autopilot's view of the servers: their health, and the failure tolerance.",
		example: "operator autopilot state -format=json", setup: autopilotState},
}

func listPeersVerb(fs *flag.FlagSet) func(*call) error {
	fs.Bool("detailed", false, "Has no effect: the commit index of each server is always shown.")
	return listPeers
}

func listPeers(c *call) error {
	var r struct {
		Servers []struct {
			ID, Node, Address, ProtocolVersion string
			Leader, Voter                      bool
			LastIndex                          uint64
		}
	}
	if err := c.api.Get("/v1/operator/raft/configuration", nil, &r); err != nil {
		return fmt.Errorf("Error getting peers: Failed to retrieve raft configuration: %w", err)
	}
	var last uint64 // of the leader
	led := false
	for _, s := range r.Servers {
		if s.Leader {
			last, led = s.LastIndex, true
		}
	}
	rows := [][]string{{"Node", "ID", "Address", "State", "Voter", "RaftProtocol", "Commit Index", "Trails Leader By"}}
	for _, s := range r.Servers {
		state, index, trails := "follower", "-", "-"
		if s.Leader {
			state = "leader"
		}
		if s.LastIndex > 0 { // otherwise the server does not know it, because only the leader knows it of others
			index = strconv.FormatUint(s.LastIndex, 10)
			if last > 0 && !s.Leader {
				trails = fmt.Sprintf("%d commits", max(last, s.LastIndex)-s.LastIndex)
			}
		}
		voter := strconv.FormatBool(s.Voter)
		rows = append(rows, []string{s.Node, s.ID, s.Address, state, voter, s.ProtocolVersion, index, trails})
	}
	if c.table(rows); !led {
		c.ui.Warn("There is no leader. A server that is down is listed as a follower, too: run '" + version.Program() +
			" doctor' to see which are alive.")
	}
	return nil
}

func transferLeader(fs *flag.FlagSet) func(*call) error {
	id := fs.String("id", "", "ID of the new leader.")
	return func(c *call) error {
		query := url.Values{}
		if *id != "" {
			query.Set("id", *id)
		}
		if _, err := c.api.Do(http.MethodPost, "/v1/operator/raft/transfer-leader", query, nil); err != nil {
			return fmt.Errorf("Error transfering leadership: Failed to transfer leadership %w", err)
		}
		c.ui.Output("Success")
		return nil
	}
}

func removePeer(fs *flag.FlagSet) func(*call) error {
	id := fs.String("id", "", "ID of the server.")
	address := fs.String("address", "", "Address of the server, IP:port.")
	return func(c *call) error {
		query, what := url.Values{}, "id \""+*id+"\""
		switch {
		case *id == "" && *address == "":
			return badUsage("Error removing peer: an address or id is required for the peer to remove")
		case *id != "" && *address != "":
			return badUsage("Error removing peer: cannot give both an address and id")
		case *id != "":
			query.Set("id", *id)
		default:
			query.Set("address", *address)
			what = "address \"" + *address + "\""
		}
		if _, err := c.api.Do(http.MethodDelete, "/v1/operator/raft/peer", query, nil); err != nil {
			return fmt.Errorf("Error removing peer: %w", err)
		}
		c.ui.Output("Removed peer with " + what)
		return nil
	}
}

// autopilotConfig is the configuration as the API shows it.
type autopilotConfig struct {
	CleanupDeadServers      bool
	LastContactThreshold    string
	MaxTrailingLogs         uint64
	MinQuorum               uint64
	ServerStabilizationTime string
	RedundancyZoneTag       string
	DisableUpgradeMigration bool
	UpgradeVersionTag       string
	CreateIndex             uint64
	ModifyIndex             uint64
}

func autopilotGet(c *call) error {
	var a autopilotConfig
	if err := c.api.Get("/v1/operator/autopilot/configuration", nil, &a); err != nil {
		return fmt.Errorf("Error querying Autopilot configuration: %w", err)
	}
	c.ui.Output(fmt.Sprintf("CleanupDeadServers = %v\nLastContactThreshold = %s\nMaxTrailingLogs = %d\nMinQuorum = %d\nServerStabilizationTime = %s\nRedundancyZoneTag = %q\nDisableUpgradeMigration = %v\nUpgradeVersionTag = %q",
		a.CleanupDeadServers, a.LastContactThreshold, a.MaxTrailingLogs, a.MinQuorum, a.ServerStabilizationTime, a.RedundancyZoneTag, a.DisableUpgradeMigration, a.UpgradeVersionTag))
	return nil
}

// settings are the changes to a configuration that flags ask for.
type settings[T any] []func(*T)

// setting parses a flag's value, and remembers where it goes.
func setting[T, V any](all *settings[T], parse func(string) (V, error), field func(*T) *V) func(string) error {
	return func(text string) error {
		v, err := parse(text)
		*all = append(*all, func(to *T) { *field(to) = v })
		return err
	}
}

func parseNumber(text string) (uint64, error) { return strconv.ParseUint(text, 0, 64) }

func parseWord(text string) (string, error) { return text, nil }

func parseDuration(text string) (string, error) {
	d, err := time.ParseDuration(text)
	return d.String(), err
}

func autopilotSet(fs *flag.FlagSet) func(*call) error {
	type config = autopilotConfig
	var changes settings[config]
	fs.BoolFunc("cleanup-dead-servers", "Whether failed servers are removed.",
		setting(&changes, strconv.ParseBool, func(a *config) *bool { return &a.CleanupDeadServers }))
	fs.Func("last-contact-threshold", "Maximum time without contact to the leader before a server is unhealthy.",
		setting(&changes, parseDuration, func(a *config) *string { return &a.LastContactThreshold }))
	fs.Func("max-trailing-logs", "Maximum number of log entries by which a healthy server may lag.",
		setting(&changes, parseNumber, func(a *config) *uint64 { return &a.MaxTrailingLogs }))
	fs.Func("min-quorum", "Minimum number of voters that must remain when failed servers are removed.",
		setting(&changes, parseNumber, func(a *config) *uint64 { return &a.MinQuorum }))
	fs.Func("server-stabilization-time", "How long a new server must be healthy before it is promoted to voter.",
		setting(&changes, parseDuration, func(a *config) *string { return &a.ServerStabilizationTime }))
	fs.Func("redundancy-zone-tag", "Consul Enterprise only.", setting(&changes, parseWord,
		func(a *config) *string { return &a.RedundancyZoneTag }))
	fs.BoolFunc("disable-upgrade-migration", "Consul Enterprise only.",
		setting(&changes, strconv.ParseBool, func(a *config) *bool { return &a.DisableUpgradeMigration }))
	fs.Func("upgrade-version-tag", "Consul Enterprise only.", setting(&changes, parseWord,
		func(a *config) *string { return &a.UpgradeVersionTag }))
	return func(c *call) error {
		c.readCurrent()
		var a config
		if err := c.api.Get("/v1/operator/autopilot/configuration", nil, &a); err != nil {
			return fmt.Errorf("Error querying Autopilot configuration: %w", err)
		}
		for _, change := range changes {
			change(&a)
		}
		query := url.Values{"cas": {strconv.FormatUint(a.ModifyIndex, 10)}}
		out, err := c.api.Do(http.MethodPut, "/v1/operator/autopilot/configuration", query, a)
		if err != nil {
			return fmt.Errorf("Error setting Autopilot configuration: %w", err)
		}
		if string(bytes.TrimSpace(out)) != "true" {
			return errors.New("Configuration could not be atomically updated, please try again")
		}
		c.ui.Output("Configuration updated!")
		return nil
	}
}
