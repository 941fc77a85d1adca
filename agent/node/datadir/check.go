package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"concord/agent/node"
	"concord/agent/node/runner"
	"concord/internal/text/checksum"
	"concord/store/raftlog"
)

// ErrIncomplete says that the data directory lacks a part that must be there beside the others.
var ErrIncomplete = errors.New("the data directory is incomplete")

func incomplete(format string, args ...any) error {
	return fmt.Errorf("%w: %s: %s", ErrIncomplete, fmt.Sprintf(format, args...), node.Remedy)
}

// checkNameless refuses to give a new identity to the data of another node. If the operator names an ID, opening the
// stores compares it with theirs.
func (d *Dir) checkNameless(asked string) error {
	files, err := listed(filepath.Join(d.Server(), "raft"))
	if err != nil || !slices.ContainsFunc(files, isLog) || asked != "" {
		return err
	}
	// Up to concord.4, the main agent took the ID of concord@services or concord@checks for a corrupt definition.
	if moved := filepath.Join(d.path, "corrupt", filepath.Base(d.idFile())); exists(moved) {
		return fmt.Errorf("%w: another agent has moved this server's ID to %s: move it back to %s", ErrIncomplete, moved,
			d.idFile())
	}
	return incomplete("%s is missing or empty, but %s has the raft log of a server: only part of the directory was written or copied (if the ID is known, it can be given with -node-id)",
		d.idFile(), filepath.Join(d.Server(), "raft"))
}

// Check tells whether a server can have left these folders, at any moment of its life, even in a crash. It only reads
// names. Call it before the stores are opened, because opening a missing store makes an empty one. A server that has
// forgotten its votes breaks the cluster's promises.
func (d *Dir) Check() error {
	if err := d.checkLog(); err != nil {
		return err
	}
	states, err := d.states()
	if err == nil {
		err = states.check()
	}
	if runner.ReadFailed(err) {
		return incomplete("the state is unreadable: %v", err)
	}
	return err
}

// states describes the folder of the state stores.
type states struct {
	dir     string
	current int   // that CURRENT names, 0 without
	named   bool  // CURRENT is there
	numbers []int // of the folders
	any     bool  // one of them was in use
}

func (d *Dir) states() (states, error) {
	s := states{dir: filepath.Join(d.Server(), "state")}
	names, err := listed(s.dir)
	if err != nil {
		return s, err
	}
	for _, name := range names {
		if number, err := strconv.Atoi(name); err == nil {
			s.numbers = append(s.numbers, number)
			files, err := listed(filepath.Join(s.dir, name))
			if err != nil {
				return s, err
			}
			s.any = s.any || slices.ContainsFunc(files, isMarker)
		}
	}
	text, err := runner.ReadFile(filepath.Join(s.dir, "CURRENT"))
	if os.IsNotExist(err) {
		return s, nil
	}
	if failed, ok := errors.AsType[*os.PathError](err); ok && failed.Op == "read" || errors.Is(err, checksum.ErrDamaged) {
		return s, incomplete("%s is damaged, so the current state is unknown", filepath.Join(s.dir, "CURRENT"))
	}
	if err != nil {
		return s, err
	}
	s.named = true
	if s.current, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
		return s, incomplete("%s does not name a state", filepath.Join(s.dir, "CURRENT"))
	}
	return s, nil
}

func (s *states) check() error {
	there := slices.Contains(s.numbers, s.current)
	switch {
	case s.named && !there:
		return incomplete("%s names the state %d, which does not exist", filepath.Join(s.dir, "CURRENT"), s.current)
	case !s.named && !there && len(s.numbers) > 0:
		return incomplete("%s is missing, so the current state is unknown", filepath.Join(s.dir, "CURRENT"))
	case !there:
		return nil // a server that stopped before it had a state
	}
	path := filepath.Join(s.dir, strconv.Itoa(s.current))
	files, err := listed(path)
	if err != nil {
		return err
	}
	if s.named && len(files) == 0 {
		return incomplete("the state in %s is empty", path)
	}
	return checkStore(path, files)
}

// checkLog looks for the newest file of the log, which is never removed. The log itself notices every other missing
// file.
func (d *Dir) checkLog() error {
	path := filepath.Join(d.Server(), "raft")
	files, err := listed(path)
	if err != nil {
		return err
	}
	if states, err := d.states(); len(files) == 0 && (states.any || IsUnusable(err)) {
		return incomplete("%s is missing or empty, but %s contains state: "+
			"without the Raft log the server would forget its votes", path, states.dir)
	}
	entries := func(name string) bool { return strings.HasSuffix(name, ".log") }
	if slices.Contains(files, raftlog.FormatFile) && !slices.ContainsFunc(files, entries) {
		return incomplete("the raft log in %s has no segment files", path)
	}
	return nil
}

// checkStore looks for Pebble's marker of the manifest. Without it Pebble takes the folder for a new store. Pebble
// writes the marker before any data.
func checkStore(path string, files []string) error {
	data := func(name string) bool { return strings.HasSuffix(name, ".sst") }
	if slices.ContainsFunc(files, data) && !slices.ContainsFunc(files, isMarker) {
		return incomplete("the store in %s has data, but lacks the file marker.manifest.*, "+
			"which names the current manifest", path)
	}
	return nil
}

func isMarker(name string) bool { return strings.HasPrefix(name, "marker.manifest.") }

// isLog tells whether a file belongs to a Raft log, even to one of an earlier build in Pebble.
func isLog(name string) bool { return name == raftlog.FormatFile || isMarker(name) }

// listed are the names in a folder, none if it does not exist.
func listed(path string) ([]string, error) {
	found, err := os.ReadDir(path)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	names := make([]string, len(found))
	for i, f := range found {
		names[i] = f.Name()
	}
	return names, nil
}
