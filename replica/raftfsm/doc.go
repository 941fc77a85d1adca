// Package raftfsm runs an unchanged FSM of github.com/hashicorp/raft as a [replica.StateMachine], both in production
// and in the lab, which is the deterministic simulator of package concord/sim/lab:
//
//	machine := raftfsm.New(fsm, raftfsm.Options{})
//	r, err := replica.Start(replica.Config{Machine: machine, ...})
//	...
//	count, err := raftfsm.Response[int](r.Apply(ctx, command))
//	err = r.Read(ctx, func() { value = fsm.Get(key) })
//
// You need not leave hashicorp/raft to test your FSM under faults. Pass lab.Machine a function that returns a new
// [Machine]. The lab then checks that Apply is deterministic, and that Snapshot and Restore keep all of the state. An
// operation of the lab's workload finds the FSM, with its own type, in c.Machine.FSM.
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
// where a [replica.Floor] asks for one. Term is always 1, because a replica does not tell its machine of elections.
// After [Machine.Import], Index continues from the imported snapshot, and Term stays at that snapshot's term.
// AppendedAt is zero and Extensions is nil, so put a time into the command itself.
//
// A [raft.BatchingFSM] gets ApplyBatch instead of Apply, as it does from hashicorp/raft, but with one command at a
// time. [Options.MaxBatch] asks for larger batches. Each server groups the commands into batches differently, and
// encodes the responses after each batch. So no response may then depend on the grouping, or point to memory that a
// later command changes. The lab finds both mistakes.
//
// No FSM learns of changes of membership: StoreConfiguration of a [raft.ConfigurationStore] is never called.
//
// Persist runs while later commands are applied. The snapshot fails if Snapshot or Persist returns an error, if a write
// to the sink fails, or if Persist cancels the sink before it has closed it. Release is called once.
//
// hashicorp/raft takes no snapshot before the log has an entry. A replica starts each cluster from a snapshot of the
// new FSM, and calls Restore at each start. If your FSM cannot take or restore a snapshot while it is empty, set
// [Options.SkipEmpty].
//
// # Responses
//
// hashicorp/raft hands a response to the caller in memory. A replica stores the response for retries, and servers
// compare its checksum. So a response is encoded as bytes, and [Response] decodes them:
//
//	Apply of the FSM returns    Response[T] returns
//	nil, or a nil pointer       the zero T
//	a []byte                    these bytes
//	an error                    an *Error with its text, which errors.Is matches with your sentinels
//	any other value             the T that its JSON decodes into
//
// A value that JSON would not carry gives [ErrResponse] instead, such as a struct with an unexported field or with a
// field of type error. The command has been applied all the same. Use [Options.Convert] to replace such values.
//
// All servers must return the same response, down to the text of an error. A server whose response differs from the
// majority's stops with [replica.ErrDiverged], even if it is the leader, so its clients must turn to another server.
// hashicorp/raft does not compare responses. Let Convert drop whatever differs between servers, such as a measured time
// or a path.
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
// The two libraries share neither files nor messages, so the move needs downtime. Stop the writes, and call Barrier and
// then Snapshot at the leader. Pass what the future's Open returns to [Machine.Import], and call [replica.Form] with
// that machine and no backup.
//
// # Limits
//
// An FSM that needs its own SnapshotStore does not run: the sink and the reader of Restore are plain streams, and the
// sink's ID names no file. Neither does an FSM that calls its *raft.Raft, or that needs Extensions, as go-raftchunking
// does for large commands. An FSM with its state on disk is restored at each start, like any other FSM.
//
// A type that embeds a Machine gets each command through its own Apply method. Such a type gets batches, and [Fail]
// stops its server, only if the type defines its own BulkSize method of [replica.Bulk].
//
// Apply must not wait for Persist or Release. The lab calls all three in one goroutine, so the lab would hang.
//
// lab.Explore hashes the machine's state, and cannot hash a function. To use lab.Explore, leave Convert nil, and
// convert the responses in the Apply of a type that embeds your FSM.
package raftfsm
