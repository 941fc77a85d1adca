// Package raft is the Raft consensus algorithm as a pure state machine. It follows two texts by Diego Ongaro:
//
//   - "In Search of an Understandable Consensus Algorithm (Extended Version)", with John Ousterhout, 2014, cited as
//     "section";
//   - his thesis, "Consensus: Bridging Theory and Practice", 2014, cited as "thesis section".
//
// DESIGN.md lists where the package departs from them, and why.
//
// To replicate a state machine, use package concord/replica, which does everything that this page describes. Read on if
// you want to write your own driver.
//
// A [Node] is one server. It does no I/O, starts no goroutine and reads no clock. The program around it, its driver,
// provides the disk, the network and the time. "The core" in these comments is the Node, as opposed to its driver.
// Times are monotonic durations since any origin, such as time.Since(start). A Node is not safe for concurrent use.
//
// # Starting
//
// [New] takes what the server's disk holds:
//
//   - The first servers of a new cluster each write the result of [Bootstrap] to their disks, and start from it. Do
//     that once. A server that is bootstrapped again has forgotten its votes, and could undo what was committed.
//   - A server that restarts reads its [InitialState] from the disk. Package concord/store/raftlog/wal implements such
//     storage.
//   - A server that joins starts with an empty InitialState. The leader adds it with [Node.ProposeChange]: first with
//     [AddNonvoter], and with [AddVoter] once it has caught up. Package concord/raft/autopilot can decide when.
//
// # The loop
//
// The driver gives the node its inputs, and then does what the node asks for in a [Ready]:
//
//	for {
//		select {
//		case m := <-messages:
//			node.Step(now(), m)
//		case command := <-commands:
//			index, term, err := node.Propose(now(), command)
//		case <-time.After(node.NextDeadline() - now()):
//		}
//		node.Tick(now())
//		for node.HasReady() {
//			rd := node.Ready()
//			send(rd.Messages)               // 1. at once
//			write(rd.HardState, rd.Entries) // 2. with a sync
//			send(rd.AfterPersist)           // 3. only now: they tell other servers what is on the disk
//			node.Persisted(now(), rd.ID)
//			for _, e := range rd.Committed { // 4. in this order
//				apply(e) // if its type is EntryCommand
//				node.Applied(now(), e.Index)
//			}
//			for _, r := range rd.LogReads { // 5. old entries, for a follower that is far behind
//				entries, err := read(r.Lo, r.Hi, r.MaxBytes)
//				node.LogRead(now(), r, entries, err)
//			}
//			for _, id := range rd.Lost { // 6. see "Membership"
//				demoteAndPromoteLater(id)
//			}
//		}
//	}
//
// Ready.Entries replace the entries on the disk, starting at the index of Entries[0]. After a failed write the server
// must stop. The network may lose, duplicate and reorder messages, but must not change them. Package
// concord/wire/raftwire encodes messages. On slow links, send the messages for which [Message.Urgent] is true over a
// separate connection.
//
// This loop waits for its disk. A faster loop gives steps 2 and 3 to another goroutine, which syncs all waiting Readys
// at once. Meanwhile the node goes on sending heartbeats.
//
// # Writes and reads
//
// A command has succeeded when Ready.Committed has an entry with the index and the term that [Node.Propose] returned.
// If the driver gives up before that index is committed, the outcome is unknown.
//
// Even a leader's state may be stale, because another leader may have been elected. For a linearizable read call
// [Node.ReadIndex], on any server. Wait for the result in Ready.Reads, and read once its index is applied. The leader's
// response may arrive after this server has restarted, so count the IDs of reads from a random number.
//
// # Snapshots
//
// A driver that deletes old entries calls [Node.Compacted]. From then on it must also handle Ready.ChunkReads and
// Ready.ChunkWrite, which transfer a snapshot of the state machine, chunk by chunk, to followers that need deleted
// entries.
//
// Save the [SnapshotMeta] together with the state, and restart from both: Resume of package wal takes the SnapshotMeta.
// The log alone does not say which of its entries the state already contains.
//
// A server whose state machine is damaged, but whose log is intact, is called stateless. It still votes and
// acknowledges entries, but applies no entries until it has installed a snapshot. See [Node.SetStateless].
//
// # Membership
//
// A voter that comes back with an empty disk has forgotten its votes, so it refuses all entries. The leader reports
// that server in Ready.Lost. The leader's driver must then propose [DemoteVoter], and retry until the demotion is
// committed. Only then does the server catch up, after which [AddVoter] can make it a voter again.
//
// A server with an empty log accepts entries only after its admission: the leader, confirmed by a quorum, tells it that
// it is not a voter. The server records the last entry that was committed at that moment in HardState.Admission. Until
// its log reaches that entry the server does not campaign, and it votes for no candidate whose log is less up to date
// than that entry. So the driver must store the whole [HardState], including Admission.
//
// A leader sends nothing to a server that it has removed, not even the entry that removes it. So the removed server
// still considers itself a member. It cannot disrupt the cluster, but the driver has to tell it to stop.
//
// # Disks that go back
//
// A server that is reverted to an image of its disk has forgotten votes and acknowledgements too. So servers tell each
// other how far their disks have come. A server that is shown a committed entry which it has had, and now lacks, reports
// the witness in Ready.Witness, and stores the admission [RolledBack]. From then on it responds as a server with an
// empty disk does: the leader reports it in Ready.Lost, and it catches up after its demotion. The driver has three duties:
//
//   - Store [Node.Testimony] every few seconds, and pass it to New in InitialState.Testimony. Otherwise a witness
//     forgets at each start what it knew.
//   - Deliver [MsgWitness], and Message.Reached and Message.Disks of all messages.
//   - If the same IDs can occur in two clusters, set Message.Cluster. A server of the other cluster would otherwise be
//     taken for a witness.
//
// DESIGN.md lists the rollbacks that no server can notice.
//
// # Whole drivers
//
// This package's example runs in memory, and the example of concord/store/raftlog uses a disk. Package concord/replica
// is a complete driver.
package raft
