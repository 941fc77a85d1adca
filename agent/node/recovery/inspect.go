package recovery

import (
	"context"

	"concord/agent/node/datadir"
	"concord/raft"
)

// Inspect reads all files of a stopped server, and changes none. It fails as Open does, except for the damage in the
// verdict, which is also valid beside an error. It calls progress after each read; the total is an estimate.
func Inspect(dataDir string, progress func(read, total int64)) (raft.ID, Found, datadir.Verdict, error) {
	dir, err := datadir.OpenExisting(dataDir)
	if err != nil {
		return "", Found{}, datadir.Verdict{}, err
	}
	defer dir.Close()
	id, err := serverID(dir)
	if err != nil {
		return "", Found{}, datadir.Verdict{}, err
	}
	read, total := int64(0), dir.StoredBytes()
	found, err := dir.Inspect(context.Background(), id, func(bytes int) error {
		read += int64(bytes)
		progress(read, max(read, total))
		return nil
	})
	return raft.ID(id), foundIn(found.LogState, found.Start), found.Verdict, err
}
