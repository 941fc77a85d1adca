package config

import (
	"os"
	"path/filepath"

	"concord/agent/daemon"
	"concord/agent/node"
)

// exposure warns of a server whose ACLs any host could bypass. That is no error, because a server with data starts.
// Units pass -server as a flag, so the data directory also tells what the agent is.
func exposure(c *daemon.Config) []string {
	has := func(path ...string) bool {
		_, err := os.Stat(filepath.Join(c.DataDir, filepath.Join(path...)))
		return c.DataDir != "" && err == nil
	}
	server := c.Node.Server || has("server") || hasConsulsLog(c.DataDir)
	if !server || !c.Exposed(c.EncryptKey != "" || !c.DisableKeyringFile && has("serf", node.SavedKeyring)) {
		return nil
	}
	return []string{node.ExposedCause + ", so this server bootstraps no new cluster, and 'operator upgrade finish' is " +
		"refused: " + node.ExposedRemedy}
}
