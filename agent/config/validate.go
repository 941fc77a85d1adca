package config

import (
	"errors"
	"os"
	"path/filepath"

	"concord/agent/daemon"
	"concord/agent/node"
	"concord/internal/text/bundle"
	"concord/transport/certs"
)

// damagedBundles names the files of certificates that an agent would refuse. It skips the files that it cannot read,
// because the configuration may be for another host or user.
func damagedBundles(c *certs.Config) (problems Problems) {
	for _, s := range []certs.Settings{c.RPC, c.HTTPS, c.GRPC} {
		files, _ := s.CAFiles()
		for _, name := range append(files, s.CertFile) {
			if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
				continue
			}
			if _, err := bundle.Read(name); errors.Is(err, bundle.ErrDamaged) {
				problems.add(err.Error())
			}
		}
	}
	return problems
}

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
