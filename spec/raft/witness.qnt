// Disks that go back.
//
// DEPARTURE: the papers' disks lose nothing. A server that is reverted to an image has forgotten votes and
// acknowledgements, but looks like one that has lagged. So servers tell each other the last committed entry that each
// disk has had. Such an entry never leaves an honest log. A server that lacks it counts as having lost its disk
// (disk-not-lost, admitted-first, caught-up and candidate-caught-up).
module witness {
  import log.* from "./log"
  import server.* from "./server"
  import terms.* from "./terms"
  import leader.* from "./leader"
  import follower.* from "./follower"

  /// A server has had a committed entry on its disk.
  type Reach = { server: str, entry: Point }

  // Actions of a witness. Any of its messages may repeat what it knows.

  /// The server notes what a leader has told, or what it has stored before a restart.
  pure def hearTestimony(s: Server, reach: Reach): Outcome = guarded([], s.noteReach(reach))

  /// The server tells more than it has heard or told before.
  pure def testify(s: Server, reach: Reach): Outcome = guarded(
    [isLeader(s), testifiesCommitted(s, reach), testifiesAcknowledged(s, reach)],
    s.noteReach(reach))

  pure def noteReach(s: Server, reach: Reach): Server =
    if (s.witnessed.keys().contains(reach.server) and s.witnessed.get(reach.server).asUpToDateAs(reach.entry)) s
    else { ...s, witnessed: s.witnessed.put(reach.server, reach.entry) }

  // Actions of a server that is shown an entry. They come before all else that a message causes, whatever its term.

  pure def noticeRollback(s: Server, point: Point): Outcome = guarded(
    [noFalseAlarm(s, point)],
    {
      ...if (s.role == "follower") s else s.become("follower"),
      rolledBack: true, admission: 0, admitter: "", grantedAt: NO_POINT, dropped: 0,
    })

  /// The server changes nothing.
  pure def passWitness(s: Server, point: Point): Outcome = guarded([noticesRollback(s, point)], s)

  // Actions of a server that is rolled back.

  /// The server takes the answer to askAdmission, and keeps its log up to the index.
  pure def readmit(s: Server, m: Message, index: int): Outcome = guarded(
    [currentTerm(s, m), admittedAsNewcomer(s, m), dropsUnsureEntries(s, index)],
    val admitted = admit(s, m).next
    if (index >= s.last()) admitted else {
      ...admitted.truncate(index), dropped: index + 1, matched: min(s.matched, index), learned: min(s.learned, index),
    })

  /// From now on the position of its admission binds the server, as it binds one that began with an empty log.
  pure def endRollback(s: Server): Outcome = guarded(
    [rollbackIsRepaired(s)],
    { ...s, rolledBack: false, admittedAt: s.grantedAt })

  // Rules.

  /// A leader testifies only to an entry that it has committed.
  /// Any other entry may rightly be replaced.
  pure def testifiesCommitted(s: Server, reach: Reach): Rule = rule("testifies-committed",
    reach.entry.index <= s.commit and s.log.has(reach.entry))

  /// A leader testifies only to an entry that the server has acknowledged, or that is on the leader's own disk.
  pure def testifiesAcknowledged(s: Server, reach: Reach): Rule = rule("testifies-acknowledged",
    reach.entry.index <= s.peer(reach.server).matched or reach.server == s.id and reach.entry.index <= s.disk.last)

  /// A server is rolled back once it is shown a committed entry which it lacks, and which its admission does not cover.
  /// It need not know the terms of the entries that it has committed itself.
  pure def noticesRollback(s: Server, point: Point): Rule = rule("notices-rollback",
    point.index <= s.commit or not(s.hasForgotten(point)))

  /// A server is rolled back only if it is shown a committed entry which it lacks, and which its admission does not
  /// cover.
  pure def noFalseAlarm(s: Server, point: Point): Rule = rule("no-false-alarm", s.hasForgotten(point))

  /// A leader whose memory went back too may have other entries in the same places, but has not committed them.
  pure def hasForgotten(s: Server, had: Point): bool =
    if (s.rolledBack or s.last() == 0 and not(s.forming) or s.admittedAt.asUpToDateAs(had)) false
    else if (s.role == "leader" and had.term == s.term) had.index > s.commit
    else not(s.log.has(had))

  /// At its admission, a server that is rolled back keeps only its first entry, and those that it knows to be committed.
  /// It may have filled an index twice in one term, so the consistency check would not find the difference.
  pure def dropsUnsureEntries(s: Server, index: int): Rule = rule("drops-unsure-entries",
    index == min(max(s.commit, 1), s.last()))

  /// A server is rolled back until it is admitted, and its disk has a log without the entries that it has dropped.
  /// Only the write of another entry deletes them there, and a crash before that brings them back.
  pure def rollbackIsRepaired(s: Server): Rule = rule("rollback-is-repaired",
    s.admitter != "" and s.disk.last >= max(s.dropped, 1))
}
