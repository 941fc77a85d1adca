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
// Every call works at every server, and waits until the cluster can serve it or its context ends. So give each a
// deadline. Package concord/sim/lab tests your machine under faults, and docs/tutorial.md shows how. The module
// concord/replica/raftfsm runs an FSM of hashicorp/raft.
//
// # Writes
//
// [Replica.Apply] forwards a command to the leader, and retries it through lost messages and elections. The command is
// applied once, however often it was sent. Concurrent commands share one log entry and one sync.
//
// Results are kept for retries, in memory and in snapshots, until later commands are a minute or two newer. Under load
// that shrinks to some seconds. So get large values with Read.
//
// If Apply fails with [ErrUnknownOutcome], the command may still be applied. After any other error it never will be.
//
// # Reads
//
// [Replica.Read] waits until this server has every command that was acknowledged before the call, and then runs your
// function while no command is applied. That is linearizable, and relies on no clock. [Replica.ReadStale] does not
// wait for the leader, and [Status] bounds its age. Touch the machine only in these two. It then needs no lock.
//
// # The state machine
//
// The machine runs beside the event loop of Raft. A slow one delays only the callers at its own server, and its
// backlog waits in the log, not in memory. There are three kinds:
//
//   - A [StateMachine] lives in memory. A start restores the last snapshot, and applies the log behind it.
//   - A [Batching] one also has EndBatch, which commits a transaction or returns an error. The error stops this
//     server, and the others continue.
//   - A [Durable] one keeps its state and its index on disk, so a start restores nothing. Each batch costs one more
//     sync. examples/jobs has one on bbolt.
//
// Each kind may also be [Bulk], and then gets several commands in one call.
//
// # Slow machines and overload
//
// Each server estimates its machine's lag: the time that it needs for the committed commands. From five election
// timeouts on, the machine is far behind. The log, Status.Stalled and the errors of calls then say so. A leader hands
// over if its machine is stuck or stays far behind while another voter's does much better, also after a Transfer to it. So
// does one whose write to its log takes an election timeout. In a program that does not call Lead, a leader that falls
// behind during its term stays, because it delays only its own callers.
//
// A command that its server would apply only after the deadline of its context stays out of the log. It is sent if the
// lag falls in time, and otherwise fails at its deadline without ErrUnknownOutcome. So an overloaded machine works
// for callers that still wait, and later deadlines win. A command without a deadline is always sent.
//
// The estimate rests on recent commands, with a margin of about a tenth, or more if their cost varies. A sudden
// slowdown still leaves the outcome unknown for the commands that are already in the log. So can the first excessive
// burst, if its timeout is less than 8 commits and 32 transactions take.
//
// Add, Remove and Transfer follow the committed log, and wait for no command. Call Read if you need the state
// afterwards. Only a server that is installing a snapshot must first finish that.
//
// # Leadership
//
// [Replica.Lead] runs a duty of the leader, such as expiring leases, and cancels it when leadership is lost. A deposed
// leader learns of that late, and Apply would forward its decision to the next one. [Replica.ApplyIn] does not:
//
//	err := r.Lead(ctx, func(ctx context.Context, term uint64) {
//		for waitForExpiry(ctx) == nil {
//			r.ApplyIn(ctx, term, expire)
//		}
//	})
//
// # Forming a cluster
//
// Give all servers the same name in Config.Cluster. Call [Form] at one of them, and start all. The first is the only
// voter until the others have joined, and [Replica.Add] waits for each of them.
//
// Without a name, the first servers form a cluster by themselves. Give them the same Peers, with themselves among
// them. When all of them run and none has data, they begin with the state of the lowest address. This is convenient,
// but it guesses twice:
//
//   - They compare the sizes and the bytes of their machines' snapshots, and refuse unless all are alike or only the
//     lowest address has a larger one. That can miss a difference. A snapshot of up to 32 KiB may name its server:
//     each machine then restores those of the others, and its own again, to compare them.
//   - The same Peers mean the same cluster. First servers that have all lost their disks rejoin the later members, and
//     form a second cluster if they cannot reach them.
//
// Form needs neither guess, and also works without a name. To give a running cluster one, restart its servers with it.
//
// # Joining
//
// A server with an empty folder joins the cluster that it finds at its Peers, if their names agree. Without Peers it
// waits for Add. It gets a snapshot as a nonvoter, and is promoted when it has kept up for a while, unless
// Config.Nonvoter is set.
//
// A server that lost its disk joins in the same way. Its votes are gone, so the cluster first removes its former self.
// That needs a quorum of the others. If its Peers cannot help, it also joins a cluster that has a member at its address
// and its name or, without names, was formed by its Peers. If its Peers are silent and one is or was a member, Add
// brings it back. No other cluster can absorb it without Add, so addresses may be reused.
//
// # Leaving and moving
//
// [Replica.Remove] takes a server out. It is told, at the latest when it next reaches the cluster, and stops with
// [ErrRemoved]. A dead server is never removed by itself, and counts towards the size of the quorum until you do.
//
// A server's ID is in its folder. [Move] lets it continue at another address.
//
// # Backups and recovery
//
// After a loss of disks, the first of these that applies loses least. The other servers then join with empty folders.
//
//   - A quorum of the voters has its folders: start them.
//   - At least one server has its folder: call [Recover] on the newest.
//   - You have what [Replica.Backup] wrote: pass it to [Form].
//
// Wherever this page or an error asks for an empty folder, move the old one aside, and keep it until you have checked the
// cluster's state. Never start a server from a copy of its folder: that undoes its votes.
//
// Terms and indexes may be in use as fencing tokens, so Recover and Form from a backup skip a million terms. With
// Config.Floor.SkipIndexes they skip 10^12 indexes too. Store both in 64 bits. A token is still issued twice in these
// cases:
//
//   - It is an index, and you set no [Floor]. The restore logs a warning.
//   - You restore the same backup again, or any state from before the last restore. Set Config.Floor to the highest term
//     and index that were issued.
//   - The lost cluster had advanced by more than that step, or you call Form without a backup. Set the [Floor], too.
//   - Your machine counts its own tokens. Derive them from the index instead.
//
// # Old servers after a recovery
//
// Old servers learn of a recovery if they find the recovered cluster at the address of a member or, while they have no
// leader, of a peer.
//
// If the old cluster has a leader then, or is only in an election, it keeps running, also through later restarts. Both
// clusters accept writes, and log a warning. Take a Backup of both, keep one, and let the other's servers join it with
// empty folders.
//
// Old servers that have had no leader since their start, or for 25 election timeouts, elect none, and stop after ten more.
// The error is [ErrRemoved] if the recovered log was at least as new as their own. Otherwise it is [ErrReplaced], and the
// folder may have the only copy of acknowledged commands. You can then
//
//   - continue the old cluster: stop the recovered servers, and start a quorum of the old ones; or
//   - keep the new one: to read what it lacks, call Recover on the old folder at an unused address, without Peers.
//
// # Snapshots and disk space
//
// When the log has grown by Options.SnapshotBytes, a server writes a snapshot in the background, and drops the entries
// that the one before covers. A snapshot that fails is deleted and retried, and the log grows meanwhile. On Linux, a
// large one fails before it takes the last 4 MiB of the disk. A write to the log that fails stops the server.
//
// A leader verifies a snapshot before it sends it. It logs a damaged or missing one, and replaces it from its machine.
// Otherwise only Start finds such damage, and then refuses the folder.
//
// For a machine in memory, leave room for two snapshots, and a log of three times SnapshotBytes or three snapshots,
// whichever is more. A Durable machine needs its own files and that log. While a follower gets a snapshot, the leader
// and the follower each keep it in a file, beside what Restore writes. The log is longer while the machine is behind
// or a follower catches up.
//
// # Misuse is an error
//
// Start refuses a folder that is in use, damaged, incomplete, or of another address or cluster. It calls Restore before
// the first Apply of a machine in memory, so one that already holds state gets no command twice.
//
// # Divergence
//
// The servers compare checksums of their results, at the next command. A difference that no result shows stays unseen
// here: the lab finds those. A server that differs from the leader asks the voters for their results:
//
//   - If a majority of the voters agrees, those that differ from it stop with [ErrDiverged], also the leader. The
//     majority goes on, also after restarts. A sole voter is a majority.
//   - If no majority is known to agree, those that differ from the leader stop. They wait ten election timeouts for a
//     voter that is silent or stuck, and longer for one that catches up.
//   - A server votes only on entries that were new when it applied them: not on those that it had at its start, got in
//     a snapshot, or that precede its addition. So servers that restart with a program that misreads the log stop, and
//     you can go back to the earlier version. They also stop if they restart before they have outvoted a wrong leader.
//     The last commands before a restart may never be compared, because only the next one brings their checksum. A
//     Durable machine that has saved a misread command also stops with the earlier version, so upgrade one at a time.
//
// Meanwhile the server serves no command, read or backup, and neither does a leader that has no quorum without it.
// Status.Stalled says so. Before the difference is found, the callers at a wrong server get wrong results.
//
// A restart compares again, by the checksums of the server's last 65,536 entries. A server whose replay now agrees goes
// on. One whose snapshot or Durable machine holds the differing results stops again. Then, if the majority runs and is
// right, move that server's folder aside, and start it with an empty one. Recover compares nothing.
//
// Otherwise any server may be the wrong one, so delete no folder yet. Fix the machine, and start all servers with
// Options.AllowDivergence. Compare their states with [Replica.ReadStale]. Transfer leadership to a right one, and start
// the wrong ones with empty folders, one at a time. Turn the option off when each has taken another snapshot.
//
// A server of concord.5 also votes with its replays, and its snapshots have no checksums of results.
//
// A server of concord.4 or earlier does not vote. It stops at each leader's checksum that differs from its own, also
// in the replay after a rollback. As a wrong leader it serves until the others depose it or stop.
//
// # Limits
//
// Whoever the transport admits is trusted, so give it a secret or TLS. A name guards against mistakes, not attackers.
//
// The estimate of the lag takes all commands for equally expensive. So beside slow commands, a burst of cheap ones can
// fail at deadlines that it would have met. Give those a longer deadline, or none.
//
// Servers of concord.4 work with this release, and each can be rolled back. But in the entries of a leader of concord.4
// or earlier, the size of results can decide whether a command is applied. So change results in a rollout of their own:
// after all servers run this release and have applied a command, and when you will not roll it back any more.
//
// Recover and Form of concord.4 skip no terms and indexes, but its servers follow those that this release has skipped.
// After a recovery by this release, an old voter of concord.4 stops only if its cluster has shown no leader and its folder
// has nothing to lose. Stop the other old servers yourself. If both sides run concord.4, even a cluster with a leader
// stops with ErrRemoved: keep its folders.
//
// Servers of concord.3 work too. Upgrade all of them before you use Cluster, Nonvoter or Move. concord.3 cannot start
// from the folder of a Durable machine, or from one that Form, Recover or Move has changed. It forms no cluster
// at the address of another cluster's dead member: Remove that member first.
package replica
