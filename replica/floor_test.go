package replica

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRestoreIssuesNoTokenAgain(t *testing.T) {
	after := func(restore func(*scene, poolBackup)) func(*scene) {
		return func(s *scene) {
			backup := s.backUp(s.c)
			s.down(s.c)
			for _, h := range []*poolHost{s.b, s.a, s.b, s.a} {
				s.transfer(h)
				s.write(h)
			}
			issued := s.a.server.status()
			s.down(s.a, s.b)
			restore(s, backup)
			d := s.enter("d", s.c)
			s.awaitVoter(d)
			s.restart(1, s.c, d)
			s.write(d)
			require.Greater(s.t, d.server.status().Commands, issued.Commands)
			require.Greater(s.t, d.server.status().Raft.Term, issued.Raft.Term)
		}
	}
	playScenes(t, map[string]func(*scene){
		"Recover": after(func(s *scene, _ poolBackup) { s.recoverAt(s.c) }),
		"Form": after(func(s *scene, backup poolBackup) {
			s.c = s.add(&poolCluster{name: "x", log: slices.Clip(backup.log)}, "e", nil)
			s.c.offline(formCall, func(f *folder) error { return f.form(bytes.NewReader(backup.file)) })
		}),
	})
}

func TestFloor(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.start("a", "a")
		c.add("a", 3)
		backup := c.backup("a")
		c.stop("a")
		restore := func(cfg Config) error { return Form(cfg, bytes.NewReader(backup)) }
		try := func(name string, call func(Config) error, floor Floor) error {
			return c.offline(name, func(cfg Config) error {
				cfg.Floor = floor
				return call(cfg)
			})
		}
		next := func(name string, call func(Config) error, floor Floor) Floor {
			require.NoError(t, try(name, call, floor))
			c.start(name)
			defer c.stop(name)
			c.add(name, 1)
			st := c.status(name)
			require.Greater(t, st.Raft.Term, floor.Term)
			return Floor{Term: st.Raft.Term, Index: st.Commands}
		}
		first := next("b", restore, Floor{Index: 7, SkipIndexes: true})
		require.EqualValues(t, indexStep+4, first.Index)
		require.Equal(t, first.Index+1, next("again", restore, first).Index)
		dense := next("dense", restore, Floor{})
		require.EqualValues(t, 4, dense.Index)
		require.Greater(t, dense.Term, uint64(termStep))
		require.NoError(t, try("warned", restore, Floor{}))
		require.EqualValues(t, indexStep+4, next("warned", Recover, Floor{SkipIndexes: true}).Index)
		require.EqualValues(t, 8, next("new", func(cfg Config) error { return Form(cfg, nil) }, Floor{Index: 7}).Index)

		require.ErrorContains(t, try("a", Recover, Floor{Term: math.MaxUint64}), "at most 2^61")
		require.EqualValues(t, maxFloor+1, next("a", Recover, Floor{Term: maxFloor, Index: maxFloor}).Index)
		require.EqualValues(t, maxFloor+indexStep+2, next("a", Recover, Floor{SkipIndexes: true}).Index)
	})
}

// lazyCounter stores the index of its last command, so a batch without commands does not change it.
type lazyCounter struct{ *diskCounter }

func (l lazyCounter) Apply(index uint64, command []byte) []byte {
	l.last = index
	return l.diskCounter.Apply(index, command)
}

func (l lazyCounter) EndBatch(uint64) error { return l.Sync() }

func TestDurableMachineMayReportTheIndexBeforeAGap(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.machines["a"] = lazyCounter{c.onDisk("a")}
		for i := range 3 {
			c.start("a", "a")
			c.add("a", 1)
			c.requireCount(i+1, "a")
			c.stop("a")
			for range 2 {
				require.NoError(t, c.offline("a", func(cfg Config) error {
					cfg.Floor.SkipIndexes = true
					return Recover(cfg)
				}))
			}
		}
	})
}
