// Package raftfsm runs an unchanged FSM of github.com/hashicorp/raft as a [replica.StateMachine], in production and in
// the lab:
//
//	machine := raftfsm.New(fsm, raftfsm.Options{})
//	r, err := replica.Start(replica.Config{Machine: machine, ...})
//	...
//	count, err := raftfsm.Response[int](r.Apply(ctx, command))
//	err = r.Read(ctx, func() { value = fsm.Get(key) })
//
// You need not leave hashicorp/raft to test your FSM under faults. With a function that returns a new Machine,
// lab.Machine of package concord/sim/lab checks that Apply is deterministic, and that Snapshot and Restore keep all of
// the state. An operation finds the FSM, with its own type, in c.Machine.FSM.
//
// The package is a module of its own, so that other users of replica do not depend on hashicorp/raft.
//
// # Calls
//
//	hashicorp/raft                 replica
//	NewRaft, Shutdown              Start, Close
//	Apply, ApplyFuture.Response    Apply at any server, and this package's Response
//	Barrier, VerifyLeader          Read at any server
//	LeaderCh, NotifyCh             Lead, and ApplyIn for the leader's own commands
//	LeadershipTransfer             Transfer
//	AddVoter, RemoveServer         Add, Remove
//	AddNonvoter                    Config.Nonvoter
//	BootstrapCluster               Form
//	RecoverCluster                 Recover
//	Snapshot, Restore              Backup, Form
//	Stats, GetConfiguration        Status
//
// # What the FSM sees
//
// Each [raft.Log] has the Type LogCommand, and the command in Data. Index counts the commands from 1. It has a gap only
// where a [replica.Floor] asks for one.
// Term is always 1, because a replica does not tell its machine of elections. After [Machine.Import], Index continues
// from the imported snapshot, and Term stays that snapshot's. AppendedAt is zero and Extensions is nil, so put a time
// into the command itself.
//
// A [raft.BatchingFSM] gets ApplyBatch instead of Apply, as it does from hashicorp/raft, but with one command at a time.
// [Options.MaxBatch] asks for larger batches. Each server cuts those differently, and encodes the responses after each
// batch. So no response may then depend on the cut, or point to memory that a later command changes. The lab finds both.
//
// No FSM learns of changes of membership: StoreConfiguration of a [raft.ConfigurationStore] is never called.
//
// Persist runs while later commands are applied. The snapshot fails if Snapshot or Persist returns an error, if a write
// to the sink fails, or if Persist cancels the sink before it has closed it. Release is called once.
//
// hashicorp/raft takes no snapshot before the log has an entry. A replica starts each cluster from a snapshot of the
// new FSM, and calls Restore at each start. If your FSM cannot do that while it is empty, set [Options.SkipEmpty].
//
// # Responses
//
// hashicorp/raft hands a response to the caller in memory. A replica stores it for retries, and servers compare its
// checksum. So a response becomes bytes, and [Response] turns them back:
//
//	Apply of the FSM returns    Response[T] returns
//	nil, or a nil pointer       the zero T
//	a []byte                    these bytes
//	an error                    an *Error with its text, which errors.Is matches with your sentinels
//	any other value             the T that its JSON decodes into
//
// A value that JSON would not carry gives [ErrResponse] instead, such as a struct with an unexported field or with a
// field of type error. The command has been applied all the same. [Options.Convert] replaces such values.
//
// All servers must return the same response, down to the text of an error. One that differs from the majority stops
// with [replica.ErrDiverged], also the leader, so its clients must turn to another. hashicorp/raft does not check that.
// Let Convert drop what is local, such as a measured time or a path.
//
// # Failures of one server
//
// Do not drop an error of the FSM's own storage: that server would go on without the command. Return [Fail] from the FSM
// or from Convert. The server then stops before a caller, a read or a snapshot sees its state, and applies the command
// again at its next start:
//
//	Convert: func(response any) any {
//		if err, ok := response.(error); ok && errors.Is(err, syscall.ENOSPC) {
//			return raftfsm.Fail(err)
//		}
//		return response
//	}
//
// A panic of the FSM ends the process, as it does with hashicorp/raft.
//
// # Moving data from hashicorp/raft
//
// The two libraries share neither files nor messages, so the move needs a pause. Stop the writes, and call Barrier and
// then Snapshot at the leader. Pass what the future's Open returns to [Machine.Import], and call [replica.Form] with
// that machine and no backup.
//
// # Limits
//
// An FSM that needs its own SnapshotStore does not run: the sink and the reader of Restore are plain streams, and the
// sink's ID names no file. Neither does one that calls its *raft.Raft, or that needs Extensions, as go-raftchunking
// does for large commands. An FSM with its state on disk is restored at each start, like any other.
//
// A type that embeds a Machine gets each command through its Apply. It has batches, and Fail stops its server, only if
// it has its own BulkSize of [replica.Bulk].
//
// Apply must not wait for Persist or Release. The lab calls all three in one goroutine, so it would hang.
//
// lab.Explore cannot hash a function. To explore, leave Convert nil, and convert in the Apply of a type that embeds
// your FSM.
package raftfsm
