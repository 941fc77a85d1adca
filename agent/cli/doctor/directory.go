package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"concord/agent/node/datadir"
	"concord/agent/node/identity"
	"concord/agent/node/recovery"
	"concord/raft"
	"concord/store"
)

// directory has the facts about a stopped server.
type directory struct {
	path        string
	failed      error // to open it
	id          raft.ID
	found       recovery.Found
	verdict     datadir.Verdict
	affiliation identity.Affiliation
	total, free uint64
	sync        time.Duration // that a small write needs to get to the disk
	unwritable  error
	recovery    bool // peers.json waits for the next start
	damaged     bool // data was set aside
}

func openDirectory(path string, progress func(read, total int64)) *directory {
	d := &directory{path: path}
	if usage, err := disk.Usage(path); err == nil {
		d.total, d.free = usage.Total, usage.Free
	}
	_, err := os.Stat(recovery.FilesIn(path).PeersFile())
	d.recovery = err == nil
	if d.id, d.found, d.verdict, d.failed = recovery.Inspect(path, progress); d.failed != nil {
		return d
	}
	d.affiliation = readAffiliation(path)
	d.sync, d.unwritable = timeSync(path)
	for _, folder := range datadir.Copies {
		_, err = os.Stat(filepath.Join(path, folder))
		d.damaged = d.damaged || err == nil
	}
	return d
}

// timeSync returns the median time of some synced writes.
func timeSync(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, "doctor-*")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	var took [7]time.Duration
	for i := range took {
		begun := time.Now()
		if _, err := f.Write(make([]byte, 4096)); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		took[i] = time.Since(begun)
	}
	slices.Sort(took[:])
	return took[len(took)/2], nil
}

func inUse(d *directory) []string {
	if !errors.Is(d.failed, datadir.ErrInUse) {
		return nil
	}
	return []string{"A running agent has locked " + d.path + ", so it cannot be inspected."}
}

func empty(d *directory) []string {
	if !errors.Is(d.failed, recovery.ErrNothing) {
		return nil
	}
	return []string{d.path + " contains no server data."}
}

func newer(d *directory) []string {
	if !errors.Is(d.failed, store.ErrNewer) {
		return nil
	}
	return []string{"A newer release wrote the data in " + d.path + ", and this release cannot read all of it."}
}

func unreadable(d *directory) []string {
	others := []error{datadir.ErrInUse, recovery.ErrNothing, store.ErrNewer} // which have rules of their own
	if d.failed == nil || noSpace(d.failed) ||
		slices.ContainsFunc(others, func(e error) bool { return errors.Is(d.failed, e) }) {
		return nil
	}
	return []string{fmt.Sprintf("No server can start on %s: %v.", d.path, d.failed)}
}

func unwritable(d *directory) []string {
	if d.unwritable == nil || noSpace(d.unwritable) {
		return nil
	}
	return []string{fmt.Sprintf("%s is not writable: %v.", d.path, d.unwritable)}
}

// noSpace tells whether a write failed only because the disk, or the user's share of it, is full. The data is sound.
func noSpace(err error) bool { return errors.Is(store.Explain(err), store.ErrFull) }

func fullDirectory(d *directory) []string {
	if text := full(d.path, d.free, d.total); text != "" {
		return []string{text}
	}
	if err := cmp.Or(d.failed, d.unwritable); noSpace(err) { // by a quota
		return []string{fmt.Sprintf("%s is out of space: %v.", d.path, err)}
	}
	return nil
}

func slowDirectory(d *directory) []string {
	if d.sync < slowSync {
		return nil
	}
	return []string{fmt.Sprintf("A small write with fsync takes %v in %s.", d.sync.Round(time.Millisecond),
		d.path)}
}

func evenDirectory(d *directory) []string {
	var servers []server
	for _, s := range d.found.Config.Servers {
		servers = append(servers, server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return even(servers)
}

func removed(d *directory) []string {
	if _, ok := d.found.Config.Server(d.id); ok || d.found.Last == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The server %s is not in its own Raft configuration.", d.id)}
}

func longLog(d *directory) []string {
	if n := d.found.Last + 1 - d.found.First; d.found.Last > 0 && n > manyEntries {
		return []string{fmt.Sprintf("The Raft log has %d entries, because it was not compacted.", n)}
	}
	return nil
}

func waitingRecovery(d *directory) []string {
	if !d.recovery {
		return nil
	}
	return []string{"peers.json exists: at its next start the server replaces its Raft configuration with it."}
}

func wasDamaged(d *directory) []string {
	if !d.damaged {
		return nil
	}
	return []string{"The server found its data damaged at an earlier start, and moved it aside."}
}
