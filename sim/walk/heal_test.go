package walk

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
)

func TestOnlyALostQuorumExcusesAStall(t *testing.T) {
	const (
		three   = "cluster a b c\nelect a\n"
		five    = "cluster a b c d e\nelect a\n"
		pending = three + "isolate a\nchange a remove-server c\nsettle\n"
	)
	for name, c := range map[string]struct {
		script, lost string
		quorums      raft.Quorums
		excused      bool
	}{
		"one of three": {script: three, lost: "a"},
		"two of three": {script: three, lost: "ab", excused: true},
		"all":          {script: three, lost: "abc", excused: true},
		"two of five":  {script: five, lost: "ab"},
		"two, and four elect": {script: five, lost: "ab", quorums: raft.Flexible{Election: 4, Commit: 2},
			excused: true},
		"a change that may commit":    {script: pending, lost: "b", excused: true},
		"a change that cannot commit": {script: pending + "run 30s", lost: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			in := rafttest.NewInterpreter()
			require.NotRegexp(t, "violated|error|unknown", in.Exec(c.script))
			w := &world{Cluster: in.Cluster(), cfg: raft.Config{Quorums: c.quorums}}
			w.committedConfig = w.Server("b").Node.Status().Config
			for _, s := range w.Servers {
				w.noteCommit(s.Node)
			}
			require.False(t, w.mayStall())
			for _, id := range c.lost {
				w.Server(raft.ID(id)).Wipe()
				w.Server(raft.ID(id)).Start()
			}
			require.Equal(t, c.excused, w.mayStall())
		})
	}
}
