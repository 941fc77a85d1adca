package command

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"

	"concord/node/recovery"
	"concord/raft"
)

var recoverVerbs = []verb{{
	name: "operator raft recover", usage: "-data-dir=<path> [options]", offline: true,
	synopsis: "Recovers a stopped server after the quorum is lost",
	about: "Rewrites the Raft configuration in the data directory of a stopped server, after the quorum is permanently " +
		"lost.\n  Writes that the remaining servers do not have are lost. Without -peer, this server becomes the only " +
		"voter: run\n  the command on one server only, or you create several clusters. If several servers survive, run it " +
		"on each\n  with the same -peer flags: the longest log can lack writes that a shorter one has.\n  A lost server " +
		"that returns with its old data exits when it meets the recovered cluster.\n\n  Inspect first:\n\n" +
		"      $ PROGRAM operator raft recover -data-dir=/var/lib/concord -dry-run\n\n  Keep one server:",
	example: "operator raft recover -data-dir=/var/lib/concord\n\n  Keep two:\n\n      $ PROGRAM operator raft recover -data-dir=/var/lib/concord " +
		"\\\n          -peer=adf4238a-882b-9ddc-4a9d-5b6758e4159e=10.1.0.1:8300 \\\n          -peer=8b6dda82-3103-11e7-93ae-92361f002671=10.1.0.2:8300",
	setup: recoverRaft,
}}

func recoverRaft(fs *flag.FlagSet) func(*call) error {
	dir := fs.String("data-dir", "", "Data directory of the stopped server.")
	dry := fs.Bool("dry-run", false, "Show the current and the new configuration, and change nothing.")
	var peers list
	fs.Var(&peers, "peer", "A voter of the recovered cluster, as <node ID>=<ip>:<server port>. Can be repeated.")
	return func(c *call) error {
		if *dir == "" || len(c.args) > 0 {
			return badUsage("-data-dir is required, and the command takes no arguments")
		}
		var servers []raft.Server
		for _, p := range peers {
			id, addr, ok := strings.Cut(p, "=")
			if !ok {
				return badUsage("-peer: %q is not of the form <node ID>=<ip>:<server port>", p)
			}
			servers = append(servers, raft.Server{ID: raft.ID(id), Address: addr, Suffrage: raft.Voter})
		}
		if err := actAsOwner(*dir); err != nil {
			return err
		}
		s, err := recovery.Open(*dir)
		if err != nil {
			return fmt.Errorf("Error opening the data directory: %w", err)
		}
		return errors.Join(c.recover(s, servers, *dry), s.Close())
	}
}

// recover shows the present data and the changes to it, and makes them unless dry.
func (c *call) recover(s *recovery.Server, servers []raft.Server, dry bool) error {
	f := s.Found()
	vote, log := string(f.VotedFor), "empty"
	if vote == "" {
		vote = "nobody"
	}
	if f.Last >= f.First {
		log = fmt.Sprintf("entries %d to %d", f.First, f.Last)
	}
	applied := strconv.FormatUint(f.Applied, 10)
	if f.Applied == 0 && f.Last > 0 {
		applied += " (the state was not flushed yet: the server rebuilds it from the log)"
	}
	c.ui.Output(fmt.Sprintf("Node ID:        %s\nTerm:           %d\nVoted for:      %s\nLog:            %s\nApplied index:  %s\n\nConfiguration of entry %d:",
		s.ID, f.Term, vote, log, applied, f.ConfigIndex))
	c.configuration(f.Config)
	config, err := s.Plan(servers)
	if err != nil {
		return err
	}
	c.ui.Output("\nNew configuration:")
	c.configuration(config)
	if dry {
		c.ui.Output("\nNothing was changed (-dry-run).")
		return nil
	}
	if err := s.Replace(config); err != nil {
		return fmt.Errorf("Error replacing the configuration: %w: it is safe to try again", err)
	}
	next := "Start it. Do not run this command on any other server: that would create a second cluster."
	if len(config.Servers) > 1 {
		next = "Run the same command on the other servers of the new configuration, then start them all."
	}
	c.ui.Output("\nThe server now has the new configuration. " + next + " Start lost servers only with empty data directories.")
	return nil
}

func (c *call) configuration(config raft.Configuration) {
	rows := [][]string{{"ID", "Address", "Voter"}}
	for _, s := range config.Servers {
		rows = append(rows, []string{string(s.ID), s.Address, strconv.FormatBool(s.Suffrage == raft.Voter)})
	}
	c.table(rows)
}
