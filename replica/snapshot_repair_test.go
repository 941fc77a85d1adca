package replica

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/store/files"
	"concord/wire/raftwire"
)

const damageLine = "snapshot is damaged"

// damages return what is left of a file; nil: it is gone.
var damages = map[string]func([]byte) []byte{
	"format":    func(p []byte) []byte { p[3] ^= 1; return p },
	"header":    func(p []byte) []byte { p[len(snapshotFormat)+20] ^= 1; return p },
	"body":      func(p []byte) []byte { p[len(p)-checksumBytes-1] ^= 1; return p },
	"checksum":  func(p []byte) []byte { p[len(p)-1] ^= 1; return p },
	"truncated": func(p []byte) []byte { return p[:len(p)/2] },
	"missing":   func([]byte) []byte { return nil },
}

func (s *scene) damage(disk files.FS, path string, how func([]byte) []byte) {
	f, err := disk.Open(path)
	s.succeeds(err)
	p, err := io.ReadAll(fromStart(f))
	s.succeeds(errors.Join(err, f.Close(), disk.Remove(path)))
	if p = how(p); p != nil {
		s.succeeds(files.Replace(disk, path, bytes.NewReader(p)))
	}
}

// rottingDisk damages the next files of a name as soon as they are complete.
type rottingDisk struct {
	files.FS
	name   string
	left   int
	damage func(path string)
}

func (d *rottingDisk) Rename(from, to string) error {
	err := d.FS.Rename(from, to)
	if d.left > 0 && strings.HasSuffix(to, d.name) {
		d.left--
		d.damage(to)
	}
	return err
}

// rot damages so many of the files that a server would send, and keeps it from taking a snapshot for another reason.
func (s *scene) rot(h *poolHost, times int, how func([]byte) []byte) *rottingDisk {
	s.pass(3)
	d := &rottingDisk{FS: h.disk.FS, name: outgoingName, left: times}
	d.damage = func(path string) { s.damage(d.FS, path, how) }
	if h.disk.FS, h.server.snapshots.dueAt = d, 1<<40; h.server.applier.durable == nil {
		d.name, d.left = snapshotName, times-1
		d.damage(h.server.store.path(snapshotName))
	}
	return d
}

func TestDamagedSnapshotIsReplaced(t *testing.T) {
	scripts := map[string]func(*scene){}
	for name, how := range damages {
		for i, role := range []string{" at the leader", " at a later leader"} {
			scripts[name+role] = func(s *scene) {
				h := s.hosts[i]
				s.rot(h, 1, how)
				s.backUp(h)
				s.transfer(h)
				c, d := s.enter("c", h), s.enter("d", h)
				s.awaitVoter(c, d)
				require.Equal(s.t, 1, s.logged(damageLine))
				require.Zero(s.t, s.logged("refused the leader's snapshot"))
				s.restart(1, h)
				s.write(h, c, d)
			}
		}
	}
	playScenes(t, scripts)
}

func TestFailingTransfersSlowDown(t *testing.T) {
	playScenes(t, map[string]func(*scene){
		"the disk damages each file": func(s *scene) {
			disk, c := s.rot(s.a, 1000, damages["body"]), s.enter("c", s.a)
			s.pass(200)
			require.InDelta(s.t, 7, 1000-disk.left, 2)
			disk.left = 0
			s.awaitVoter(c)
		},
		"the network damages each last chunk": func(s *scene) {
			transfers := 0
			s.tamper = func(message []byte) []byte {
				if m, ok := RaftMessage(message); ok && m.Type == raft.MsgSnapshot && m.Done {
					transfers++
					m.Chunk[0] ^= 1
					return raftwire.Append([]byte{raftMessage}, &m)
				}
				return message
			}
			s.lines.Reset()
			c := s.enter("c", s.a)
			s.pass(200)
			require.InDelta(s.t, 18, transfers, 10)
			require.Zero(s.t, s.logged(damageLine))
			require.Equal(s.t, 1, s.logged("installing"))
			require.NotZero(s.t, s.logged("keep failing"))
			s.tamper = nil
			s.awaitVoter(c)
		},
	})
}

type unrestorable struct{ counter }

func (*unrestorable) Restore(io.Reader) error { return io.ErrNoProgress }

func TestFailingRestoreCostsTheLeaderOneSnapshot(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		d := c.onDisk("a")
		c.start("a", "a")
		c.machines["b"] = new(unrestorable)
		require.ErrorIs(t, c.start("b", "a").Wait(), io.ErrNoProgress)
		_, err := Start(c.config("b", "a"))
		require.ErrorIs(t, err, io.ErrNoProgress)
		pass(time.Minute)
		c.stop("a")
		require.Equal(t, 1, d.snapshots)
	})
}
