package replica

import (
	"errors"
	"io"
)

// StateMachine is the state that the servers replicate. The server calls one of its methods at a time, never while the
// function of a Read runs, and not on the event loop of Raft. So they need no lock, and may be slow.
//
// A machine that can fail is also a [Batching] one, and one that keeps its state on disk is [Durable].
type StateMachine interface {
	// Apply carries out a command, and may keep or change its bytes. index counts the commands, from 1. It has a
	// gap only where a [Floor] asks for one.
	//
	// Equal commands in equal order must give equal states and results on every server. So use no clock, no random
	// number and no order of a map. Reject a bad command in the result: a panic would end every server. A failure of
	// this server alone, such as a full disk, belongs into the error of [Batching.EndBatch].
	Apply(index uint64, command []byte) (result []byte)
	// Snapshot returns all of the state. Its WriteTo runs in the background while later commands are applied, so it must
	// not share memory that they change. For a small state, return a bytes.Reader. To report an error, let WriteTo
	// return it. A snapshot that holds a resource is a [View].
	Snapshot() io.WriterTo
	// Restore replaces all of the state with what a Snapshot wrote.
	Restore(io.Reader) error
}

// View is a snapshot that holds a resource, such as a read transaction. Commands must not wait for it, as a write of
// bbolt does that remaps the file: the machine would be stuck for a whole backup.
type View interface {
	io.WriterTo
	// ReleaseView is called once, whether or not WriteTo was. The server calls neither Snapshot nor Restore before. The
	// name differs from Release, which a snapshot may have for its own use.
	ReleaseView()
}

// Batching is a StateMachine that can fail, or that applies several commands in one transaction.
type Batching interface {
	StateMachine
	// EndBatch follows each run of calls of Apply. last is the index of the last command. Until it returns nil, no
	// read runs and no caller gets a result of those commands.
	//
	// An error stops this server, and no other. The results of the batch are discarded, so an Apply that fails may
	// return anything, and keep its error for EndBatch.
	EndBatch(last uint64) error
}

// Bulk is a StateMachine that needs several commands at once before it has their results. Most machines that want one
// transaction for many commands are simpler as a [Batching] one. A machine may be both.
type Bulk interface {
	StateMachine
	// BulkSize returns the most commands for one ApplyBulk. With 0 the server calls Apply instead. It is asked at the
	// start, and gets Config.Machine, so that it can decline if that only embeds it and has its own Apply.
	BulkSize(configured StateMachine) int
	// ApplyBulk is Apply for the commands from the index first on, with one result for each. Each server cuts the
	// commands differently, so neither the state nor a result may depend on the cut.
	//
	// An error stops this server, and no other. No read and no EndBatch follows it.
	ApplyBulk(first uint64, commands [][]byte) (results [][]byte, err error)
}

// Durable is a machine that keeps its state on disk. The server then restarts without a Restore, and asks for a
// Snapshot only for a follower or a backup.
//
// EndBatch must store its index atomically with the changes of its batch. It also follows each Restore. A crash may
// lose the newest batches as a whole, back to the last Sync. Restore must leave a state that Open accepts even if it is
// cut short, for example by renaming a new file: the server then repeats it.
type Durable interface {
	Batching
	// Open is the first call. dir is a folder for the machine inside the server's own. It returns the index of the last
	// batch that the state contains, or 0 if it is new.
	Open(dir string) (last uint64, err error)
	// Sync makes all batches so far durable, so that the server may drop their commands from its log.
	Sync() error
	// Close is the last call, if Open has succeeded. Form and Recover also open and close the machine.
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
