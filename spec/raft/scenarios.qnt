// Scripted runs of cluster.qnt. Most of them happen twice: with all rules, and without the one that prevents the harm.
module scenarios {
  import raft.* from "../raft"
  import machine.* from "./machine"
  import cluster.* from "./cluster"

  val safe = and { electionSafety, logMatching, leaderCompleteness, stateMachineSafety, freshReads, leaseIsExclusive }

  def refused(name: str): bool =
    SERVERS.exists(id => world.machines.get(id).attempts.select(a => a.broken == [name] and not(a.taken)) != [])

  /// The series happen one after the other, in one step.
  action play(series: List[List[Event]]): bool = occur(series.foldl([], (sofar, more) => sofar.concat(more)))

  pure val AB = Set("a", "b")
  pure val AC = Set("a", "c")
  pure val BC = Set("b", "c")

  /// Server a leads in term 2. All know that its first entry is committed, and it has a lease.
  action aLeads =
    play([[PROMISES_END], election("a", FOUNDERS), replication("a", FOUNDERS), replication("a", FOUNDERS)])

  /// A server learns the present term from a rejected pre-vote, and then wins the next one.
  pure def comeback(id: str, group: Set[str]): List[Event] =
    [PROMISES_END, Drop(id), TimeOut(id)].concat(group.exchanges(2)).concat(election(id, group))

  // Figure 8 of the paper, with three servers. Servers a and c each have an entry of their own at index 2. Server a
  // leads again, and copies its old entry to b. A majority has it now, and yet c can win, and replace it.

  action oldEntryOnMajority = play([
    [PROMISES_END], election("a", AB), comeback("c", BC), comeback("a", AB),
    [Send({ id: "a", peer: "b", prev: 1, count: 1 })], AB.exchanges(2),
  ])

  action cReplacesIt = play([comeback("c", BC), replication("c", BC)])

  run figure8Test = init
    .then(oldEntryOnMajority).expect(at("b").log.terms == [1, 2] and refused("commit-own-term"))
    .then(cReplacesIt).expect(at("b").log.terms == [1, 3, 5] and safe)

  run figure8HarmTest = initWithout(Set("commit-own-term"))
    .then(oldEntryOnMajority).expect(at("a").commit == 2)
    .then(cReplacesIt).expect(not(leaderCompleteness) and not(stateMachineSafety))

  // Servers a and b campaign in the same term. Server c grants a its vote, and crashes before that is durable.

  action voterForgets = play([
    [PROMISES_END, TimeOut("a"), TimeOut("b")], BC.exchanges(2), AC.exchanges(3),
    [Reboot({ id: "c", compact: false }), Exchange(AC), PROMISES_END], BC.exchanges(2),
  ])

  run forgottenVoteTest = init.then(voterForgets).expect(leaders == Set("b") and refused("vote-on-disk") and safe)

  run forgottenVoteHarmTest = initWithout(Set("vote-on-disk")).then(voterForgets).expect(not(electionSafety))

  // Server a is cut off. The others try to replace it at once, and then a client reads at a.

  action bTakesOver = play([election("b", BC), replication("b", BC)])

  run leaseTest = init.then(aLeads)
    .then(bTakesOver).expect(refused("promise-kept"))
    .then(occur([Ask({ id: "a", lease: true })])).expect(justTook("answerRead") and safe)

  run leaseHarmTest = initWithout(Set("promise-kept")).then(aLeads)
    .then(bTakesOver).expect(not(leaseIsExclusive))
    .then(occur([Ask({ id: "a", lease: true })])).expect(not(freshReads))

  // The same, but the others wait until their promises have ended. Their clocks are fast, and that of a is slow.

  action staleLeaderReads =
    play([[Pass({ units: 10, fast: BC })], election("b", BC), replication("b", BC), [Ask({ id: "a", lease: true })]])

  run staleLeaderTest = init.then(aLeads).then(staleLeaderReads).expect(staleLeader and refused("read-quorum") and safe)

  run staleLeaderHarmTest = initWithout(Set("read-quorum")).then(aLeads).then(staleLeaderReads).expect(not(freshReads))

  // Servers a and c commit an entry. Then c loses its disk, and b campaigns, which lacks the entry.

  action emptyVoterIsAsked = play([[Propose("a")], replication("a", AC), [Wipe("c"), PROMISES_END], election("b", BC)])

  run lostDiskTest = init.then(aLeads).then(emptyVoterIsAsked).expect(refused("disk-not-lost") and safe)

  run lostDiskHarmTest = initWithout(Set("disk-not-lost")).then(aLeads).then(emptyVoterIsAsked)
    .expect(not(leaderCompleteness))

  // An Append from the time when c was a nonvoter stays on its way. It arrives after c has been promoted, has helped to
  // commit an entry, and has lost its disk.

  pure val SWITCH_C = Change({ id: "a", peer: "c", remove: false })
  pure val SECOND_ARRIVES = Deliver({ position: 1, keep: false })

  action appendIsLate = play([
    [SWITCH_C], replication("a", FOUNDERS), [Send({ id: "a", peer: "c", prev: 0, count: 1 })],
    [SWITCH_C, Send({ id: "a", peer: "b", prev: 3, count: 1 })], AB.exchanges(2),
    [Propose("a"), Sync("a"), Send({ id: "a", peer: "c", prev: 3, count: 2 })],
    [SECOND_ARRIVES, Sync("c"), SECOND_ARRIVES, Wipe("c"), Deliver({ position: 0, keep: false })],
    [PROMISES_END], election("b", BC),
  ])

  run lateAppendTest = init.then(aLeads).then(appendIsLate).expect(refused("admitted-first") and safe)

  run lateAppendHarmTest = initWithout(Set("admitted-first")).then(aLeads).then(appendIsLate)
    .expect(not(leaderCompleteness))

  // Of two voters, the leader removes itself. The other is the sole voter at once, but the lease rests on its promise.

  action leaderRemovesItself = play([
    [Change({ id: "a", peer: "c", remove: true })], replication("a", AB),
    [Change({ id: "a", peer: "a", remove: true }), Broadcast("a"), Exchange(AB), TimeOut("b"), Exchange(Set("b"))],
  ])

  run soleVoterTest = init.then(aLeads).then(leaderRemovesItself)
    .expect(at("b").isSoleVoter() and refused("promise-kept") and heldLease and safe)

  run soleVoterHarmTest = initWithout(Set("promise-kept")).then(aLeads).then(leaderRemovesItself)
    .expect(not(leaseIsExclusive))

  // A new server is admitted, gets a snapshot, becomes a voter, serves a read, and takes over.

  pure val SWITCH_D = Change({ id: "a", peer: "d", remove: false })

  run newServerTest = init.then(aLeads)
    .then(play([[SWITCH_D], replication("a", SERVERS), replication("a", SERVERS), [Exchange(SERVERS)]]))
    .expect(at("d").admitter == "a")
    .then(play([[SendSnapshot({ id: "a", peer: "d" })], SERVERS.exchanges(3)])).expect(installation)
    .then(play([replication("a", SERVERS), [SWITCH_D], replication("a", SERVERS)])).expect(changedVoters)
    .then(play([[Ask({ id: "d", lease: false }), Exchange(SERVERS)], replication("a", SERVERS), [Exchange(SERVERS)]]))
    .expect(followerRead)
    .then(play([[Transfer({ id: "a", peer: "d" })], SERVERS.exchanges(3)]))
    .expect(handedOver and leaders == Set("d") and safe)
}
