package sim

import (
	"errors"
	"fmt"
	"slices"

	"concord/agent/node"
	"concord/raft"
	"concord/swim"
)

// withRules gives a node the rules and quorums of the run.
func (o Options) withRules(c node.Config) node.Config {
	c.Raft.Without = o.RaftWithout
	c.LAN.Swim.Without |= o.SwimWithout
	c.WAN.Swim.Without |= o.SwimWithout
	if o.Quorums != (raft.Flexible{}) {
		c.Raft.Quorums = o.Quorums
	}
	return c
}

// validateRules refuses a number that stands for rules that do not exist.
func (o Options) validateRules() error {
	if o.RaftWithout&^raft.AllRules != 0 || o.SwimWithout&^swim.AllRules != 0 {
		return errors.New("options.raft_without or swim_without has a number that is no set of rules: write their names")
	}
	return nil
}

// canLead tells whether some of the servers can elect a leader of a configuration, and commit.
func (o Options) canLead(c raft.Configuration, servers []raft.ID) bool {
	voters := c.VoterIDs()
	set := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool { return !slices.Contains(servers, id) })
	return len(set) > 0 && o.Quorums.Elects(voters, set) && o.Quorums.Commits(voters, set)
}

// validateQuorums refuses quorums that are not safe for the servers of a datacenter.
func (o Options) validateQuorums(servers int) error {
	if max(o.Quorums.Election, o.Quorums.Commit) > servers {
		return fmt.Errorf("options.quorums needs more than %d servers", servers)
	}
	var c raft.Configuration
	for i := range servers {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ID(fmt.Sprintf("server-%03d", i)), Suffrage: raft.Voter})
	}
	if err := raft.CheckQuorums(o.Quorums, c); err != nil {
		return fmt.Errorf("options.quorums: %w", err)
	}
	return nil
}
