package invariants

import (
	"errors"
	"fmt"

	"concord/agent/wire"
	"concord/catalog/level"
	"concord/raft"
)

// Upgrade: a cluster writes only what its former release reads, until an operator finishes the upgrade. It never writes
// what one of its servers cannot read, and it tells the truth about the rollback.
//
// It knows the log, the installed releases and what the operator was told, and nothing that a server believes.
type Upgrade struct {
	former uint8
	runs   map[raft.ID]uint8 // the level of each server's release

	index  uint64 // of the last committed entry
	config raft.Configuration
	stored uint8 // the level that a release needs for the log
	ended  bool  // the log has the entry that finishes the upgrade

	unrefused int // requests to finish that are under way, have succeeded, or have an unknown outcome
}

// NewUpgrade begins with the empty log of a cluster that the release with a level founds.
func NewUpgrade(former uint8) *Upgrade {
	return &Upgrade{former: former, stored: level.Oldest, runs: map[raft.ID]uint8{}}
}

// Installed tells the level of the release that a server runs from now on.
func (u *Upgrade) Installed(id raft.ID, has uint8) { u.runs[id] = has }

// Runs is the level of a server's release; 0: it has none yet.
func (u *Upgrade) Runs(id raft.ID) uint8 { return u.runs[id] }

// Stored is the level that a release needs for the committed log.
func (u *Upgrade) Stored() uint8 { return u.stored }

// MayRollBack tells whether each request to finish has been refused, so that the operator relies on the rollback.
func (u *Upgrade) MayRollBack() bool { return u.unrefused == 0 }

// Committed sees the entries that servers apply. Only the first sight of each counts.
func (u *Upgrade) Committed(e *raft.Entry) error {
	if e.Index != u.index+1 {
		return nil
	}
	u.index = e.Index
	_, command := wire.CutOrigin(e.Data)
	switch e.Type {
	case raft.EntryConfig:
		u.config = *e.Config
	case raft.EntryCommand:
		u.stored = max(u.stored, level.OfCommand(max(wire.CommandKind(e.Data), wire.CommandKind(command))))
		if record, err := wire.DecodeLevels(command); err == nil && record.Final && record.Allowed > u.former {
			u.ended = true
		}
	}
	if err := errors.Join(u.readable(), u.wanted()); err != nil {
		return fmt.Errorf("at index %d %w", e.Index, err)
	}
	return nil
}

// readable checks that each server of the configuration can read the log, whether it is up or down.
func (u *Upgrade) readable() error {
	for _, s := range u.config.Servers {
		if has := u.runs[s.ID]; has < u.stored {
			return fmt.Errorf("the log needs %s, but its server at %s has %s", level.Name(u.stored), s.Address,
				level.Name(has))
		}
	}
	return nil
}

// wanted checks that only an operator has ended the rollback.
func (u *Upgrade) wanted() error {
	switch {
	case u.stored <= u.former:
		return nil
	case !u.ended:
		return fmt.Errorf("the rollback to %s ends, but no entry has finished the upgrade", level.Name(u.former))
	case u.MayRollBack():
		return fmt.Errorf("the rollback to %s ends, but the operator has not asked for that, or was refused",
			level.Name(u.former))
	}
	return nil
}

// FinishAsked tells that the operator asks to finish the upgrade.
func (u *Upgrade) FinishAsked() { u.unrefused++ }

// FinishRefused tells that such a request has ended with the word that it changed nothing.
func (u *Upgrade) FinishRefused() error {
	u.unrefused--
	return u.wanted()
}

// FinishAcknowledged tells that one has succeeded.
func (u *Upgrade) FinishAcknowledged() error {
	if !u.ended {
		return errors.New("the upgrade is said to be finished, but no committed entry has finished it")
	}
	return nil
}

// Promised checks the level to which a status allows a rollback. needed is what the data needed before the request.
func (u *Upgrade) Promised(who string, told, needed uint8) error {
	if told < needed {
		return fmt.Errorf("%s promises a rollback to %s, but the data needs %s", who, level.Name(told),
			level.Name(needed))
	}
	return nil
}

// Denied checks that level in the status of a follower. A leader may be ahead of the committed log.
func (u *Upgrade) Denied(who string, told uint8) error {
	if told > u.former && !u.ended {
		return fmt.Errorf("%s says that the rollback has ended, but no committed entry has finished the upgrade", who)
	}
	return nil
}
