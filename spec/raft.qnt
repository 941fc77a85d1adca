// Raft as Concord runs it: with pre-votes, leases, ReadIndex, nonvoters, snapshots, leadership transfer, lost disks,
// disks that go back, and writes that become durable later.
//
// "Paper" is the extended Raft paper of 2014, by Ongaro and Ousterhout. "Thesis" is Ongaro's dissertation of the same
// year. The word DEPARTURE marks each place where Concord differs from both. ../raft/DESIGN.md has the longer reasons.
//
// # How to read it
//
// The text describes ONE server. An action is one thing that it may do: a list of named rules, and an effect.
//
//     pure def sync(s: Server): Outcome = guarded(
//       [syncFollowsWrite(s)],              the rules, which must all hold
//       { ...s, disk: ..., writes: ... })   the server afterwards
//
// Figure 2 of the paper says what a server does on each message. Here the handling of one message is several actions,
// such as adoptTerm, grantVote, write, sync and sendVote. So a crash can come between any two of them. Most rules say
// what a server MAY do, and keep Raft safe. The actions that leave something undone, such as denyVote and wait, have
// the rules that say what it MUST do.
//
//     raft/log.qnt         logs and configurations
//     raft/server.qnt      messages, and the state of a server
//     raft/terms.qnt       terms, and the promise on which leases rest
//     raft/elections.qnt   pre-votes and votes
//     raft/leader.qnt      replication, commits, membership changes and transfers
//     raft/follower.qnt    appends, snapshots, and the admission of an empty server
//     raft/disk.qnt        writes, restarts and the state machine
//     raft/witness.qnt     a server whose disk went back, and its witnesses
//     raft/stateless.qnt   a server that has lost its state machine, and not its log
//     raft/reads.qnt       ReadIndex and leases
//     raft/report.qnt      what a real server must show after a step
//
// The models in the folder `model` put servers together, and show what the rules achieve.
//
// The Go package raftspec has the same actions and rules, and judges each step of the real servers in the tests.
//
// # What it leaves out
//
// - Commands. An entry is only its term: a term has one leader, which fills each index once.
// - Other quorums than majorities. The judge has them.
// - Flow control, retransmission and the chunks of a snapshot. A leader may send any part of its log at any time.
// - The time at which a server campaigns. Safety needs only the promise of terms.qnt.
module raft {
  import log.* from "./raft/log"
  import server.* from "./raft/server"
  import terms.* from "./raft/terms"
  import elections.* from "./raft/elections"
  import leader.* from "./raft/leader"
  import follower.* from "./raft/follower"
  import disk.* from "./raft/disk"
  import witness.* from "./raft/witness"
  import stateless.* from "./raft/stateless"
  import reads.* from "./raft/reads"
  import report.* from "./raft/report"

  export log.*
  export server.*
  export terms.*
  export elections.*
  export leader.*
  export follower.*
  export disk.*
  export witness.*
  export stateless.*
  export reads.*
  export report.*
}
