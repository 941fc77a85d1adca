package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"concord/protocol"
	"concord/raft"
	"concord/replica/internal/divergence"
	"concord/store/raftlog/wal"
)

// folder is a server's files and its state machine. A running server has one, and so have Form, Recover and Move.
type folder struct {
	env     *protocol.Env
	cfg     Config
	self    record
	log     *wal.Log
	store   *snapshotStore
	applier *applier
	opened  uint64 // the commands that a durable machine had at its Open
}

// record is what a server stores about itself. It takes the place of the promise in the log.
// Until it is first written, the log's identity is the ID.
type record struct {
	ID      raft.ID
	Address addr
	// Neighbours are the clusters that a recovery has split from this one, and that were seen running beside it.
	Neighbours []string `json:",omitempty"`
	// Committed is an entry of the log that is known to be committed.
	Committed raft.SnapshotMeta `json:",omitzero"`
	// Verdicts overrule the checksums of wrong leaders in the log.
	Verdicts divergence.Verdicts `json:",omitempty"`
	// Unfinished is the call, Form or Recover, that has begun to rewrite the folder.
	Unfinished string `json:",omitempty"`
}

func (r *record) encode() *string {
	p, _ := json.Marshal(r) // it has only strings and numbers
	return new(string(p))
}

// openFolder opens a folder's log, and passes the folder to use. It closes the folder if that fails.
func openFolder(env *protocol.Env, cfg Config, use func(*folder) error) error {
	cfg.Options = cfg.withDefaults()
	if err := cfg.validate(env); err != nil {
		return err
	}
	if names, _ := env.Files.List(env.Dir); slices.Contains(names, wal.FormatFile) {
		return fmt.Errorf("folder %s has the Raft log of another program: give the server an empty folder elsewhere", env.Dir)
	}
	f := &folder{env: env, store: &snapshotStore{disk: env.Files, dir: env.Dir},
		cfg:     Config{Cluster: cfg.Cluster, Nonvoter: cfg.Nonvoter, Floor: cfg.Floor, Options: cfg.Options},
		applier: newApplier(cfg.Machine, cfg.Options)}
	err := f.store.removeLeftovers()
	if err == nil {
		f.log, err = wal.OpenSized(env.Files, filepath.Join(env.Dir, "log"), cfg.logSizes())
	}
	if err == nil {
		if err = f.readRecord(); err == nil {
			err = use(f)
		}
		if err != nil {
			err = errors.Join(err, f.close())
		}
	}
	if err != nil {
		return fmt.Errorf("folder %s: %w", env.Dir, advise(err))
	}
	return nil
}

func (f *folder) close() error {
	return errors.Join(f.applier.close(), f.store.close(), f.log.Close())
}

func (f *folder) readRecord() error {
	if saved := f.log.Promise(); saved != "" {
		return json.Unmarshal([]byte(saved), &f.self)
	}
	id := raft.ID(f.log.Identity())
	f.self = record{ID: id, Address: firstAddress(id)}
	return nil
}

// save writes the record, and raises the term to at least the given one.
func (f *folder) save(term uint64) error {
	task := wal.Task{Promise: f.self.encode()}
	if term > f.log.State().HardState.Term {
		task.HardState = &raft.HardState{Term: term}
	}
	return f.log.Write(task)
}

// checkOwner refuses a folder that does not belong to the server of the Config.
func (f *folder) checkOwner() error {
	switch self := &f.self; {
	case self.Unfinished != "":
		return fmt.Errorf("a call of %s has not finished: repeat it", self.Unfinished)
	case self.ID == "":
	case self.Address != f.env.Self:
		return fmt.Errorf("it belongs to the server at %q, and this is %q: if that server has moved here, call Move; if "+
			"the folder is a copy, start with an empty one"+keepFolder, self.Address, f.env.Self)
	case staysNonvoter(self.ID) != f.cfg.Nonvoter:
		return fmt.Errorf("it was made with Nonvoter set to %t: to change the role, start with an empty folder"+keepFolder,
			!f.cfg.Nonvoter)
	}
	return nil
}

// openMachine opens a durable machine. It comes before the first load.
func (f *folder) openMachine() (err error) {
	if f.applier.durable != nil {
		f.opened, err = f.applier.openDurable(f.env, f.cfg.logSizes())
	}
	return err
}

// load makes the present file the applier's state. Without one it returns nothing.
func (f *folder) load() (saved snapshot, err error) {
	a, restored := f.applier, false
	err = f.store.read(func(h header, size int64, state io.Reader) error {
		if name := f.cfg.Cluster; name != "" && h.Name != "" && name != h.Name {
			return fmt.Errorf("it belongs to the cluster %q, and Cluster is %q: correct the name or the folder", h.Name, name)
		}
		h.Name = cmp.Or(h.Name, f.cfg.Cluster)
		saved, restored = snapshot{h.Meta, size, a.logBytes}, !h.checkpoint
		a.recalled = divergence.Recollection{Sums: divergence.DecodeSums(h.Sums, h.Meta.Index)}
		switch {
		case restored:
			return a.restore(h.ledger, state)
		case a.durable == nil:
			return errors.New("its state is in the files of a Durable machine, and this Machine is none: to change the " +
				"kind of machine, start with an empty folder, one server at a time" + keepFolder)
		}
		a.ledger = h.ledger
		return a.catchUp(f.log, f.opened)
	})
	if err == nil && restored && a.durable != nil {
		return f.saveState() // the checkpoint replaces the snapshot, so the next start restores nothing
	}
	return saved, err
}

// saveState replaces the present file with the applier's state. No other job may use the store or the applier.
func (f *folder) saveState() (snapshot, error) {
	a := f.applier
	if a.durable == nil {
		c := a.capture()
		a.view = nil
		err := f.store.write(snapshotName, c)
		return snapshot{a.Meta, c.size, a.logBytes}, err
	}
	c, err := a.checkpoint(0)
	if err == nil {
		c.sums = a.recalled.Sums
		err = f.store.write(snapshotName, c)
	}
	if err == nil {
		f.opened, err = a.Commands, a.restartResults()
	}
	return snapshot{a.Meta, 0, a.logBytes}, err
}

// committed returns the newest entry that is known to be committed, if the log leads there from the state.
func (f *folder) committed() raft.SnapshotMeta {
	state, mark, log := f.applier.Meta, f.self.Committed, f.log.State()
	if log.Meta.Index <= state.Index && state.Index > 0 && state.Index < mark.Index && mark.Index <= log.LastIndex {
		return mark
	}
	return state
}

// keepFolder follows each advice to start with an empty folder. No server can tell that the others have its commands.
const keepFolder = "; move the old folder aside and keep it, because it may have the only copy of some commands"

// advise adds what to do to an error that shows a damaged folder.
func advise(err error) error {
	if _, corrupt := errors.AsType[*wal.CorruptError](err); corrupt || errors.Is(err, wal.ErrMismatch) ||
		errors.Is(err, errCorruptSnapshot) || errors.Is(err, errMachineMismatch) {
		return damagedError{err}
	}
	return err
}

// damagedError replaces the log's advice, which is for Concord's agent.
type damagedError struct{ error }

func (e damagedError) Unwrap() error { return e.error }

func (e damagedError) Error() string {
	what, _, _ := strings.Cut(e.error.Error(), ": if a quorum")
	return what + ": if a quorum of the other servers runs, start this one with an empty folder" + keepFolder
}
