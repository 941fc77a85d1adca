// Package nesting finds data directories inside each other. The unit concord@NAME keeps its data in the folder NAME of
// the main agent's data directory, and neither agent may take the other's files for its own.
package nesting

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"concord/internal/sys/durable"
)

// PackageDataDir is the data directory of the main agent of the packages.
const PackageDataDir = "/var/lib/concord"

// Advice goes with a remedy that moves or empties a data directory.
const Advice = "move only one agent's files, as 'Move a data directory aside' in the outage guide shows"

// ownNames are the patterns of all that an agent keeps directly in its data directory. TestDataDirectory checks them.
var ownNames = []string{"acl-bootstrap-reset", "acl-tokens.json", "agent.lock", "auto-config.json", "checks",
	"dns-answers.json*", "initial.snap*", "node-id", "raft", "secure", "serf", "server", "server.damaged*",
	"server.reserve", "server.stand-in", "server_metadata.json", "services", "snapshot-*.load"}

// IsReserved tells whether an agent uses a name in its data directory.
func IsReserved(name string) bool {
	return slices.ContainsFunc(ownNames, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, strings.TrimSuffix(name, durable.TempSuffix))
		return matches
	})
}

// HasAgent tells whether a folder is the data directory of an agent, running or stopped.
func HasAgent(folder string) bool {
	has := func(name string) bool {
		_, err := os.Lstat(filepath.Join(folder, name))
		return err == nil
	}
	// An agent has no ID before it is admitted, or after concord.4 took that for a corrupt definition. But a lock beside
	// a server's state is that of a command that was given the wrong -data-dir.
	return has("node-id") || has("serf") || has("initial.snap") || has("agent.lock") && !has("state")
}

// Inside lists the data directories of other agents in a data directory.
func Inside(dataDir string) (others []string) {
	entries, _ := os.ReadDir(dataDir) // opening the directory reports the error
	for _, e := range entries {
		if folder := filepath.Join(dataDir, e.Name()); HasAgent(folder) {
			others = append(others, folder)
		}
	}
	return others
}

// Collisions lists the data directories that have a reserved name in another: this one, or those inside it.
func Collisions(dataDir string) []string {
	nested := Inside(dataDir)
	if outer := filepath.Dir(filepath.Clean(dataDir)); outer == PackageDataDir || HasAgent(outer) {
		nested = append(nested, dataDir)
	}
	return slices.DeleteFunc(nested, func(folder string) bool { return !IsReserved(filepath.Base(folder)) })
}
