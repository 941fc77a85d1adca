package datadir

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A server repairs itself around another agent's data directory, or says which one is in the way.
func TestRepairSparesOtherAgents(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		harm     func(*server)
		blockers map[string]bool
	}{
		"state":      {unusableStates["CURRENT"], map[string]bool{Copies[1]: true}},
		"log":        {func(s *server) { s.overwrite("server/raft/*.log") }, map[string]bool{Copies[1]: true, "server": true}},
		"read error": {func(s *server) { s.failReads("server/raft/*.log") }, map[string]bool{Copies[1]: true, "server": true, parkedFolder: true}},
	} {
		for _, instance := range []string{"server", Copies[0], Copies[1], "server.damaged.3", parkedFolder} {
			t.Run(name+"/"+instance, func(t *testing.T) {
				t.Parallel()
				s := newServer(t, true, peer)
				require.NoError(t, mark(s.in(Copies[0]), "older"))
				require.NoError(t, mark(s.in(instance), "node-id"))
				c.harm(s)
				if c.blockers[instance] {
					_, err := s.OpenServer(s.start)
					require.ErrorIs(t, err, errShared)
				} else {
					s.run()
				}
				require.FileExists(t, filepath.Join(s.in(instance), "node-id"))
				require.NoError(t, remove(filepath.Join(s.in(instance), "node-id")), "the instance is renamed")
				s.run()
			})
		}
	}
}
