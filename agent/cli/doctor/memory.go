package doctor

import (
	"fmt"
	"slices"
	"strings"
)

var misplacedServerRule = rule{"server-in-memory", Warning,
	"A server runs with -dev, in a cluster that stores its data.", first(misplacedServers), nil,
	"Run 'PROGRAM leave' at that server. Then start it without -dev and with a data_dir: with -server if it shall " +
		"vote, and otherwise as a client agent."}

var inMemoryRule = rule{"in-memory", Note, "An agent that you named runs with -dev.", each(inMemory), nil,
	"That is fine for development. To store data, start it without -dev and with a data_dir. " +
		"'PROGRAM snapshot save' keeps what a server has in memory."}

func inMemory(v *view) string {
	if !v.self.DebugConfig.DevMode {
		return ""
	}
	what := v.name() + " is in memory (-dev), and loses all data when it exits."
	if dir := v.self.Stats["consul"]["ignored_data_dir"]; dir != "" {
		what += fmt.Sprintf(" It ignores its data_dir %q.", dir)
	}
	return what
}

// inMemory tells whether a server has no data directory, while another server has one.
func (v *view) inMemory(name string) bool {
	names := v.self.Stats["consul"]["servers_in_memory"]
	return names != "" && slices.Contains(strings.Split(names, ","), name)
}

func misplacedServers(v *view) (out []string) {
	if !slices.ContainsFunc(v.raft.Servers, func(s server) bool { return s.Voter && !v.inMemory(s.Node) }) {
		return nil
	}
	for _, s := range v.raft.Servers {
		exited := func(m member) bool { return m.Name == s.Node && m.Status != alive }
		switch {
		case !v.inMemory(s.Node), slices.ContainsFunc(v.members, exited):
		case s.Voter:
			out = append(out, fmt.Sprintf("The server %s is in memory (-dev), and is a voter of a cluster that stores "+
				"its data. When it exits, its vote is lost for good.", s.Node))
		default:
			out = append(out, fmt.Sprintf("The server %s is in memory (-dev), so it is not promoted: this cluster "+
				"stores its data, and could lose its quorum when that server exits.", s.Node))
		}
	}
	return out
}
