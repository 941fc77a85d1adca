package command

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"

	"concord/agent/node/recovery"
	"concord/raft"
)

var recoverVerbs = []verb{{
	name: "operator raft recover", usage: "-data-dir=<path> [options]", offline: true,
	synopsis: "Recovers a stopped server after the quorum is lost",
	about: "Rewrites the Raft configuration in the data directory of a stopped server, after the quorum is permanently " +
		"lost.\n  Writes that the remaining servers do not have are lost. If several servers still have their data, " +
		"run it on\n  each with the same flags: one -peer for every survivor. Do not pick one: it may lack writes that " +
		"another has.\n  Without -peer, this server becomes the only voter. That is right only if no other survives.\n" +
		"  A lost server " +
		"that returns with its old data exits when it meets the recovered cluster.\n\n  Inspect first:\n\n" +
		"      $ PROGRAM operator raft recover -data-dir=/var/lib/concord -dry-run\n\n  The only survivor:",
	example: "operator raft recover -data-dir=/var/lib/concord\n\n  Each of two survivors:\n\n      $ PROGRAM operator raft recover -data-dir=/var/lib/concord " +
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
	if f.Last > 0 {
		log += fmt.Sprintf("\nLast entry:     term %d, index %d", s.LastTerm(), f.Last)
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
	if len(config.Servers) == 1 && len(f.Config.Servers) > 1 {
		c.ui.Output("\nWarning: This keeps only the writes that this server has. If another server still has its data, " +
			"do not start this one yet. Run this command on every survivor instead, also here, with the same flags: one " +
			"-peer for each. Survivors that are recovered separately form separate clusters.")
	}
	if lacks := s.Lacks(); lacks != "" {
		c.ui.Output("\nWarning: " + lacks + ".")
	}
	if dry {
		c.ui.Output("\nNothing was changed (-dry-run).")
		return nil
	}
	if err := s.Replace(config); err != nil {
		return fmt.Errorf("Error replacing the configuration: %w: it is safe to try again", err)
	}
	c.ui.Output("\nThe server now has the new configuration. " + afterRecovery(config.Voters()) +
		" Start lost servers only with empty data directories.")
	return nil
}

// afterRecovery says how to start the survivors. A quorum of them could elect a leader without the one that has the
// newest log. If no more than a quorum runs, each has a veto, so the newest log among them wins.
func afterRecovery(voters int) string {
	const others = "Run the same command on the other servers of the new configuration that have data"
	switch quorum := voters/2 + 1; {
	case voters == 1:
		return "If no other server has data, start it."
	case quorum < voters:
		return fmt.Sprintf(others+". Then start only %d of them, including the one whose last entry has the highest term, "+
			"and among those the highest index, or all if they are fewer. Start the rest once there is a leader.", quorum)
	}
	return others + ", then start them all."
}

func (c *call) configuration(config raft.Configuration) {
	rows := [][]string{{"ID", "Address", "Voter"}}
	for _, s := range config.Servers {
		rows = append(rows, []string{string(s.ID), s.Address, strconv.FormatBool(s.Suffrage == raft.Voter)})
	}
	c.table(rows)
}
