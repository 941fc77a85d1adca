package store

import (
	"errors"
	"fmt"
	"syscall"
)

// ErrFull says that the disk is full.
var ErrFull = errors.New("the disk is full: free some space and start again")

// ErrDamaged says that a file has changed, is missing or cannot be read. Clients see it too, if they read that data.
var ErrDamaged = errors.New("a file of the server's state is damaged: try again, because a running server replaces " +
	`its state if another one has a whole copy; if none has, follow "A data directory is damaged" in the outage guide`)

// OnlyServerRemedy is what an operator can do about lost data that no other server has. No message advises an older
// copy of the data directory: in a cluster, that would undo the server's votes, and with them acknowledged writes.
const OnlyServerRemedy = "if this is the only server, move its data directory aside, put a snapshot into a new one " +
	"as initial.snap, and start it with -replaces-cluster set to the cluster's ID"

// ErrNewer says that a newer release wrote what this one does not know.
var ErrNewer = errors.New("a newer release wrote this server's data, and this release cannot read all of it: " +
	"start the newer release again")

// FailedError is the error of every call on a store or log whose disk has failed. After a failed sync, data may be lost
// although later syncs succeed, so nothing may build on it any more. Open the store again: that finds what is on the
// disk.
type FailedError struct {
	Err error // the first failure
	// Told says that the owner already knows, and does not need to hear it again.
	Told bool
}

// IsFull tells whether an error of the system says that a disk, or the user's quota on it, is full.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Explain adds advice to errors that a person can mend.
func Explain(err error) error {
	if IsFull(err) {
		return fmt.Errorf("%w (%w)", ErrFull, err)
	}
	return err
}

// Error tells what failed and what to do.
func (e *FailedError) Error() string {
	if errors.Is(e.Err, ErrFull) || errors.Is(e.Err, ErrDamaged) {
		return e.Err.Error()
	}
	return "the disk failed: " + e.Err.Error() + ": check the disk, and start again"
}

// Unwrap returns what failed.
func (e *FailedError) Unwrap() error { return e.Err }
