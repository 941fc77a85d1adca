// Package replica replicates your state machine with Raft. You bring a [StateMachine], a folder and a transport:
//
//	network, err := sockets.Listen("10.0.0.1:7001")
//	...
//	cfg := replica.Config{Cluster: "jobs", Machine: counter, Dir: "data", Transport: network,
//		Peers: []string{"10.0.0.1:7001", "10.0.0.2:7001", "10.0.0.3:7001"}}
//	err = replica.Form(cfg, nil) // once in the cluster's life, at one server
//	...
//	r, err := replica.Start(cfg)
//	...
//	result, err := r.Apply(ctx, []byte("increment"))
//	err = r.Read(ctx, func() { n = counter.n })
//
// Every call works at every server, and waits until the cluster can serve it or its context ends. So give each call a
// deadline. Package concord/sim/lab tests your machine under faults, and docs/tutorial.md shows how. The module
// concord/replica/raftfsm runs an FSM of hashicorp/raft.
//
// # Writes
//
// [Replica.Apply] forwards a command to the leader, and retries it through lost messages and elections. The command is
// applied once, however often it was sent. Concurrent commands share one log entry and one sync.
//
// Results are kept for retries, in memory and in snapshots, until later commands are a minute or two newer. Under load
// they are kept for only some seconds. So return small results, and get large values with Read.
//
// If Apply fails with [ErrUnknownOutcome], the command may still be applied. After any other error it never will be.
//
// # Reads
//
// [Replica.Read] waits until this server has every command that was acknowledged before the call, and then runs your
// function while no command is applied. That is linearizable, and relies on no clock. [Replica.ReadStale] does not wait
// for the leader, and Status.Staleness bounds the age of the state that it reads. Access the state machine only from
// the functions that you pass to Read and ReadStale. The machine then needs no lock.
//
// # The state machine
//
// The state machine, or "machine" for short, runs concurrently with the event loop of Raft. A slow machine delays only
// the callers at its own server, and its backlog waits in the log, not in memory. There are three kinds:
//
//   - A [StateMachine] lives in memory. A start restores the last snapshot, and applies the log entries that follow the
//     snapshot.
//   - A [Batching] machine also has EndBatch, which commits a transaction or returns an error. The error stops this
//     server, and the other servers continue.
//   - A [Durable] machine keeps its state and its index on disk, so a start restores nothing. Each batch costs one more
//     sync. examples/jobs has such a machine, built on bbolt.
//
// Each kind may also be [Bulk], and then gets several commands in one call.
//
// # Slow machines and overload
//
// Each server estimates its machine's lag: the time that the machine needs to apply the committed commands. With a lag
// of five election timeouts or more, the machine counts as far behind. The log, Status.Stalled and the errors of calls
// then say so. A leader transfers its leadership if its machine is stuck or stays far behind while another voter's
// machine does much better, even if Transfer made it the leader. A leader also transfers its leadership if a write to
// its log takes an election timeout. In a program that does not call Lead, a leader that falls behind during its term
// remains the leader, because it delays only its own callers.
//
// A server holds a command back if the lag would delay it past the deadline of its context. The server sends the
// command to the leader if the lag falls in time. Otherwise the command fails at its deadline, without
// ErrUnknownOutcome. So an overloaded machine works for callers that still wait, and commands with later deadlines go
// first. A command without a deadline is always sent.
//
// The estimate of the lag rests on recent commands, with a margin of about a tenth, or more if their cost varies. A
// sudden slowdown still leaves the outcome unknown for the commands that are already in the log. The first excessive
// burst of commands can also have unknown outcomes, if their timeout is shorter than the time for 8 commits and 32
// transactions.
//
// Add, Remove and Transfer follow the committed log, and do not wait for the machine to apply commands. Call Read if
// you need the state afterwards. The exception is a server that is installing a snapshot: it finishes the installation
// first.
//
// # Leadership
//
// [Replica.Lead] runs a duty: a task that only the leader performs, such as expiring leases. Lead cancels the duty when
// leadership is lost. A deposed leader learns of the loss late, and Apply would forward its outdated decision to the
// next leader. [Replica.ApplyIn] never forwards a command:
//
//	err := r.Lead(ctx, func(ctx context.Context, term uint64) {
//		for waitForExpiry(ctx) == nil {
//			r.ApplyIn(ctx, term, expire)
//		}
//	})
//
// # Forming a cluster
//
// Give all servers the same name in Config.Cluster. Call [Form] at one of them, and start all of them. That first
// server is the only voter until the other servers have joined. Call [Replica.Add] to wait until a server has joined.
//
// Without a name, the first servers form a cluster by themselves. Give them the same Peers, which must include their
// own addresses. When all of these servers run and none has data, they begin with the state of the server that has the
// lowest address. This is convenient, but it rests on two guesses:
//
//   - The servers compare the sizes and the bytes of their machines' snapshots. They refuse to form a cluster unless
//     all snapshots are alike, or only the server with the lowest address has a larger snapshot. This comparison can
//     miss a difference. A snapshot of up to 32 KiB may contain the name of its server: each machine then restores the
//     other servers' snapshots to compare them, and finally its own snapshot again.
//   - The same Peers are taken to mean the same cluster. If all of the first servers lose their disks, they rejoin the
//     members that were added later. If they cannot reach those members, they form a second cluster.
//
// Form needs neither guess, and also works without a name. To give a running cluster a name, restart its servers with
// Config.Cluster set.
//
// # Joining
//
// A server with an empty folder joins the cluster that it finds at its Peers, if Config.Cluster is that cluster's name.
// Without Peers it waits for Add. It gets a snapshot as a nonvoter, and is promoted when it has kept up for a while,
// unless Config.Nonvoter is set.
//
// A server that lost its disk joins in the same way. Its votes are gone, so the cluster first removes the member that
// the server used to be. The removal needs a quorum of the other voters. If the server's Peers cannot help, the server
// also joins a cluster that has a member at the server's address, provided that the cluster has the server's
// Config.Cluster or, without names, was formed by the server's Peers. If the Peers do not respond and one of them is or
// was a member, Add brings the server back. No other cluster can absorb the server without Add, so addresses may be
// reused.
//
// # Leaving and moving
//
// [Replica.Remove] takes a server out of the cluster. The server learns of its removal at the latest when it next
// reaches the cluster, and stops with [ErrRemoved]. A dead server is never removed automatically, and counts towards
// the size of the quorum until you remove it.
//
// A server's ID is in its folder. [Move] lets the server continue at another address.
//
// # Backups and recovery
//
// After a loss of disks, use the first of these cases that applies, because it loses the least data. The other servers
// then join with empty folders.
//
//   - A quorum of the voters still has its folders: start those voters.
//   - At least one server has its folder: call [Recover] on the folder with the newest log.
//   - You have what [Replica.Backup] wrote: pass it to [Form].
//
// Wherever this page or an error asks for an empty folder, move the old folder aside, and keep it until you have
// checked the cluster's state.
//
// A copy of a folder is no backup, because a server that starts from it has forgotten its votes. If another server has
// seen the folder come further, the server has no vote until a leader has admitted it again. If that hits most voters,
// the cluster stops until you call Recover. Without such a witness, acknowledged commands can be lost.
//
// Terms and indexes may be in use as fencing tokens, so Recover and Form from a backup skip a million terms. With
// Config.Floor.SkipIndexes they skip 10^12 indexes too. Store both in 64 bits. A token is still issued twice in these
// cases:
//
//   - The token is an index, and you set no [Floor]. The restore logs a warning.
//   - You restore the same backup again, or any state from before the last restore. Set Config.Floor to the highest term
//     and index that were issued.
//   - The lost cluster had advanced by more than was skipped, or you call Form without a backup. Set the [Floor], too.
//   - Your machine counts its own tokens. Derive them from the index instead.
//
// # Old servers after a recovery
//
// The old servers are the members of the cluster that Recover has replaced. They learn of the recovery if they find the
// recovered cluster at the address of one of their members or, while they have no leader, at one of their Peers.
//
// If the old cluster has a leader then, or is only in an election, it keeps running, also through later restarts. Both
// clusters accept writes, and log a warning. Take a Backup of both, choose the cluster to keep, and let the servers of
// the other cluster join it with empty folders.
//
// Old servers that have had no leader since their start, or for 25 election timeouts, hold no election, and stop after
// ten more election timeouts. The error is [ErrRemoved] if the recovered log was at least as new as their own.
// Otherwise it is [ErrReplaced], and the folder may have the only copy of acknowledged commands. You can then
//
//   - continue the old cluster: stop the recovered servers, and start a quorum of the old servers; or
//   - keep the recovered cluster: to read the commands that it lacks, call Recover on the old folder at an unused
//     address, without Peers.
//
// # Snapshots and disk space
//
// When the log has grown by Options.SnapshotBytes, a server writes a snapshot in the background, and drops the entries
// that the previous snapshot covers. A snapshot that fails is deleted and retried, and the log grows meanwhile. On
// Linux, a large snapshot fails before it takes the last 4 MiB of the disk. A write to the log that fails stops the
// server.
//
// A leader verifies a snapshot before it sends it. If the snapshot is damaged or missing, the leader logs that, and
// takes a new snapshot of its machine. Otherwise only Start finds such damage, and then refuses the folder.
//
// For a machine in memory, leave room for two snapshots, and a log of three times SnapshotBytes or three snapshots,
// whichever is more. A Durable machine needs room for its own files, and for a log of the same size. While a follower
// gets a snapshot, the leader and the follower each keep the snapshot in a file, in addition to what Restore writes.
// The log is longer while the machine is behind or a follower catches up.
//
// # Misuse is an error
//
// Start refuses a folder that is in use, damaged, incomplete, or of another address or cluster. Start calls Restore
// before the first Apply of a machine in memory, so a machine that already holds state gets no command twice.
//
// # Divergence
//
// The servers compare checksums of their results, when the next command arrives. This comparison misses a difference
// between states that no result shows. Package lab finds such differences. A server that differs from the leader asks
// the voters for their results:
//
//   - If a majority of the voters agrees, the servers that differ from the majority stop with [ErrDiverged], even the
//     leader. The majority goes on, also after restarts. A sole voter is a majority.
//   - If no majority is known to agree, the servers that differ from the leader stop. They wait ten election timeouts
//     for a voter that is silent or stuck, and longer for a voter that is catching up.
//   - A server votes only on entries that were new when it applied them: not on entries that it had at its start, that
//     it got in a snapshot, or that precede its addition to the cluster. So servers that restart with a program that
//     misreads the log stop, and you can go back to the earlier version. Servers also stop if they restart before they
//     have outvoted a wrong leader. The last commands before a restart may never be compared, because only the next
//     command brings their checksum. A Durable machine that has saved a misread command also stops with the earlier
//     version, so upgrade one server at a time.
//
// While a server waits for these votes, it serves no command, read or backup. Neither does a leader that has no quorum
// without that server. Status.Stalled says so. Before the difference is found, the callers at a wrong server get wrong
// results.
//
// A restart compares again, by the checksums of the server's last 65,536 entries. A server whose replay now agrees goes
// on. A server whose snapshot or Durable machine holds the differing results stops again. Then, if the majority runs
// and is right, move that server's folder aside, and start it with an empty one. Recover compares nothing.
//
// Otherwise any server may be the wrong one, so delete no folder yet. Fix the machine, and start all servers with
// Options.AllowDivergence. Compare their states with [Replica.ReadStale]. Transfer leadership to a server with the
// right state, and start the wrong servers with empty folders, one at a time. Turn the option off when each server has
// taken another snapshot.
//
// # Limits
//
// Every peer that the transport admits is trusted, so give the transport a secret or TLS. The cluster's name guards
// against mistakes, not attackers.
//
// The estimate of the lag assumes that all commands are equally expensive. So among slow commands, a burst of cheap
// commands can fail at deadlines that it would have met. Give the cheap commands a longer deadline, or none.
//
// All servers of a cluster run concord.7 or later. To come from an older release, stop all servers, and start them with
// this one: their folders open. In the entries that a leader of concord.4 or earlier has written, the size of results
// can decide whether a command is applied. So change results only after each server has applied a later command.
package replica
