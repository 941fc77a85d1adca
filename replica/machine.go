package replica

import (
	"errors"
	"io"
)

// StateMachine is the state that the servers replicate. The server calls one of its methods at a time, never while a
// function passed to Read runs, and not on the event loop of Raft. So the methods need no lock, and may be slow.
//
// A machine that can fail also implements [Batching]. A machine that keeps its state on disk implements [Durable].
type StateMachine interface {
	// Apply carries out a command, and may keep or change the command's bytes. index counts the commands, from 1. It
	// has a gap only where a [Floor] asks for one.
	//
	// Equal commands in equal order must give equal states and results on every server. So use no clock, no random
	// number and no order of a map. Reject a bad command in the result: a panic would crash every server. A failure of
	// this server alone, such as a full disk, belongs in the error of [Batching.EndBatch].
	Apply(index uint64, command []byte) (result []byte)
	// Snapshot returns all of the state. Its WriteTo runs in the background while later commands are applied, so it
	// must not share memory that those commands change. For a small state, return a bytes.Reader. To report an error,
	// let WriteTo return it. A snapshot that holds a resource is a [View].
	Snapshot() io.WriterTo
	// Restore replaces all of the state with what a Snapshot wrote.
	Restore(io.Reader) error
}

// View is a snapshot that holds a resource, such as a read transaction. Applying a command must not wait for the view's
// release, or the machine would be stuck for a whole backup. For example, a write to bbolt that remaps the file does
// wait for read transactions.
type View interface {
	io.WriterTo
	// ReleaseView is called once, whether or not WriteTo was called. The server calls neither Snapshot nor Restore
	// until it has released the view. The method is not named Release, because a snapshot may have a Release for its
	// own use.
	ReleaseView()
}

// Batching is a StateMachine that can fail, or that applies several commands in one transaction.
type Batching interface {
	StateMachine
	// EndBatch is called after each batch of calls of Apply. last is the index of the last command. Until it returns
	// nil, no read runs and no caller gets a result of those commands.
	//
	// An error stops this server, and no other. The results of the batch are discarded, so an Apply that fails may
	// return anything, and keep its error for EndBatch.
	EndBatch(last uint64) error
}

// Bulk is a StateMachine that needs several commands at once before it has their results. Most machines that want one
// transaction for many commands are simpler as [Batching] machines. A machine may be both.
type Bulk interface {
	StateMachine
	// BulkSize returns the maximum number of commands for one call of ApplyBulk. If it returns 0, the server calls
	// Apply instead. The server calls BulkSize at its start, and passes Config.Machine as configured. So the receiver
	// can return 0 if configured is a wrapper that embeds the receiver and overrides Apply.
	BulkSize(configured StateMachine) int
	// ApplyBulk is like Apply for several consecutive commands, of which the first has the index first. It returns one
	// result for each command. Each server groups the commands into calls differently, so neither the state nor a
	// result may depend on the grouping.
	//
	// An error stops this server, and no other. No read and no EndBatch follows the error.
	ApplyBulk(first uint64, commands [][]byte) (results [][]byte, err error)
}

// Durable is a machine that keeps its state on disk. The server then restarts without a Restore, and asks for a
// Snapshot only for a follower or a backup.
//
// EndBatch must store the index last atomically with the changes of the batch. The server also calls EndBatch after
// each Restore. A crash may lose the newest batches as a whole, back to the last Sync. Restore must leave a state that
// Open accepts even if it is cut short, for example by renaming a new file: the server then repeats the Restore.
type Durable interface {
	Batching
	// Open is the first method that the server calls. dir is a folder for the machine, inside the server's folder. Open
	// returns the index that EndBatch stored with the last batch in the state, or 0 if the state is new.
	Open(dir string) (last uint64, err error)
	// Sync makes all batches so far durable, so that the server may drop their commands from its log.
	Sync() error
	// Close is the last method that the server calls, and only if Open has succeeded. Form and Recover also open and
	// close the machine.
	Close() error
}

func validateMachine(m StateMachine) error {
	type opening interface {
		Batching
		Open(string) (uint64, error)
	}
	_, opens := m.(opening)
	_, durable := m.(Durable)
	switch {
	case m == nil:
		return errors.New("no Machine: give the server your StateMachine")
	case opens && !durable:
		return errors.New("the Machine has Open, but is not a replica.Durable: give it Sync() error and Close() error")
	}
	return nil
}
