// Package raft is the Raft consensus algorithm as a pure state machine. It follows two texts by Diego Ongaro:
//
//   - "In Search of an Understandable Consensus Algorithm (Extended Version)", with John Ousterhout, 2014, cited as
//     "section";
//   - his thesis, "Consensus: Bridging Theory and Practice", 2014, cited as "thesis section".
//
// DESIGN.md lists where the package departs from them, and why.
//
// To replicate a state machine, use package concord/replica, which does all that follows. This page is for who writes
// a driver of their own.
//
// A [Node] is one server. It does no I/O, starts no goroutine and reads no clock. The program around it, its driver,
// brings the disk, the network and the time. Times are monotonic durations since any origin, such as
// time.Since(start). A Node is not safe for concurrent use.
//
// # Starting
//
// [New] takes what the server's disk holds:
//
//   - The first servers of a new cluster each write the result of [Bootstrap] to their disks, and start from it. Do
//     that once. A server that is bootstrapped again has forgotten its votes, and could undo what was committed.
//   - A server that restarts reads its [InitialState] from the disk. Package concord/store/raftlog/wal is such a disk.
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
//			send(rd.AfterPersist)           // 3. only now: they tell others what is on the disk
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
// Entries replace those on the disk from the first one's index on. After a failed write the server must stop. The
// network may lose, repeat and reorder messages, but must not change them. Package concord/wire/raftwire encodes them.
// On slow links, give those that are [Message.Urgent] a connection of their own.
//
// This loop waits for its disk. A faster one gives steps 2 and 3 to another goroutine, which syncs all waiting Readys
// at once. Meanwhile the node goes on sending heartbeats.
//
// # Writes and reads
//
// A command has succeeded when Ready.Committed has an entry with the index and the term that [Node.Propose] returned.
// If the driver gives up before that index is committed, the outcome is unknown.
//
// Even a leader's state may be old, because it may have a successor. For a linearizable read call [Node.ReadIndex], on
// any server. Wait for its answer in Ready.Reads, and read when the index in it is applied. An answer may arrive after
// a restart, so count the IDs of reads from a random number.
//
// # Snapshots
//
// A driver that deletes old entries calls [Node.Compacted]. From then on it must also answer Ready.ChunkReads and
// Ready.ChunkWrite, which carry its state to followers that need deleted entries.
//
// Save the [SnapshotMeta] together with the state, and restart from both: Resume of package wal takes it. The log alone
// does not say which of its entries the state already contains.
//
// # Membership
//
// A voter that comes back with an empty disk has forgotten its votes, so it refuses all entries. The leader reports it
// in Ready.Lost. It stays empty until the driver proposes [DemoteVoter], again and again until that is committed. Then
// it catches up, and may get its vote back with [AddVoter]. An empty server catches up only while the leader has a
// quorum, which must confirm that it is no voter. Until it has all that was committed then, it neither campaigns nor
// votes for a log that lacks some of that. So the driver must store the whole [HardState], with its Admission.
//
// A leader sends nothing to a server that it has removed, not even that entry. So the server still takes itself for a
// member. It cannot disturb the others, but the driver has to tell it to stop.
//
// # Whole drivers
//
// The example here runs in memory, and that of concord/store/raftlog on disk. Package concord/replica is complete.
package raft
