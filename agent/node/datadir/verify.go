package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"concord/agent/node/runner"
	"concord/internal/sys/durable"
	"concord/internal/sys/media"
	"concord/internal/text/checksum"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
	"concord/store/raftlog"
	"concord/store/raftlog/wal"
)

// Verdict has the first damage in each part of a server's data directory; nil: it is intact.
type Verdict struct{ State, Log, SmallFiles error }

// errSmallFile is the damage of a file outside the two stores.
var errSmallFile = errors.New("a small file is damaged")

// Verify reads all files of a running server, past the caches. It calls pace with the size of each read. An error means
// that it could not look at everything, for example because it ran out of file descriptors.
func (d *Dir) Verify(ctx context.Context, nodeID string, disk *runner.Disk, pace func(int) error) (Verdict, error) {
	var v Verdict
	err := errors.Join(
		sift(d.verifySmallFiles(nodeID, pace), errSmallFile, &v.SmallFiles),
		sift(disk.VerifyState(ctx, pace), store.ErrDamaged, &v.State),
		sift(disk.Log.Verify(ctx, pace), wal.ErrDamaged, &v.Log))
	return v, err
}

// sift keeps an error that is a kind of damage, and returns any other.
func sift(err, kind error, damage *error) error {
	if !errors.Is(err, kind) {
		return err
	}
	*damage = cmp.Or(*damage, err)
	return nil
}

// Inspection is what a stopped server has.
type Inspection struct {
	Verdict
	// LogState and Start are what it would start with. A damaged state counts as an empty one.
	LogState raftlog.State
	Start    raft.InitialState
}

// Inspect is Verify for a stopped server, and changes nothing. It fails if the server cannot start with its log, and
// still returns the damage of the other parts.
func (d *Dir) Inspect(ctx context.Context, nodeID string, pace func(int) error) (found Inspection, err error) {
	var volume runner.Volume
	if err = d.checkLog(); err == nil {
		err = cmp.Or(sift(volume.CheckLog(ctx, d.Server(), pace), wal.ErrDamaged, &found.Log),
			sift(d.Check(), ErrIncomplete, &found.State))
	}
	var state store.Store = memstore.Open(memstore.NewDisk())
	stored, failed := volume.ReadState(d.Server())
	if failed == nil {
		defer stored.Close()
		if failed = stored.Verify(ctx, pace); failed == nil {
			state = stored
		}
	} else if errors.Is(failed, fs.ErrNotExist) { // the log shows whether there should be one
		failed = nil
	}
	err = cmp.Or(err, sift(cmp.Or(failed, d.Damage()), store.ErrDamaged, &found.State),
		sift(d.verifySmallFiles(nodeID, pace), errSmallFile, &found.SmallFiles))
	if err == nil {
		found.LogState, found.Start, err = volume.DryRun(d.Server(), nodeID, state)
	}
	return found, err
}

// verifySmallFiles checks the node ID, and the folders whose files end in a checksum.
func (d *Dir) verifySmallFiles(nodeID string, pace func(int) error) error {
	id, err := readSmallFile(d.idFile(), pace)
	if err == nil && strings.TrimSpace(string(id)) != nodeID {
		return fmt.Errorf("%w: write the node's ID, %s, into %s again", errSmallFile, nodeID, d.idFile())
	}
	for _, folder := range []string{"serf", "services", "services/ports", "checks", "checks/state"} {
		entries, unlisted := os.ReadDir(filepath.Join(d.path, folder))
		if !errors.Is(unlisted, fs.ErrNotExist) {
			err = cmp.Or(err, unlisted)
		}
		for _, e := range entries {
			if err == nil && e.Type().IsRegular() && !strings.HasSuffix(e.Name(), durable.TempSuffix) {
				_, err = readSmallFile(filepath.Join(d.path, folder, e.Name()), pace)
			}
		}
	}
	return err
}

// readSmallFile takes a missing file for an empty one, because the agent may just have removed it.
func readSmallFile(path string, pace func(int) error) ([]byte, error) {
	runner.Uncache(path)
	text, err := runner.ReadFile(path)
	switch {
	case errors.Is(err, checksum.ErrDamaged) || media.Unreadable(err):
		return nil, fmt.Errorf("%w: %w", errSmallFile, err)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return text, pace(max(len(text), os.Getpagesize()))
}

// StoredBytes is the size of the log and the state, which is about what Verify reads.
func (d *Dir) StoredBytes() (sum int64) {
	_ = fs.WalkDir(os.DirFS(d.Server()), ".", func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			if info, err := e.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil // files come and go meanwhile
	})
	return sum
}
