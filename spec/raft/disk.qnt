// The disk and the state machine.
//
// DEPARTURE: in figure 2 a server updates its disk before it responds to anything. Here a write begins, and becomes
// durable later, so that an fsync delays neither heartbeats nor other inputs. In return, each action that relies on the
// disk has a rule that says so, such as vote-on-disk and acknowledges-durable.
module disk {
  import log.* from "./log"
  import server.* from "./server"

  // Actions.

  /// The server starts as a follower, with what it finds on its disk. What lies before the log there is applied.
  /// DEPARTURE: it may have made a promise just before it stopped, so it is bound for the length of one. The thesis
  /// does not say what a restart does to a lease.
  pure def restart(s: Server, now: int, disk: Disk, settings: Settings): Outcome = guarded(
    [keepsTermAndVote(s, disk), keepsLog(s, disk), startsCommitted(s, disk), staysRolledBack(s, disk)],
    val base = disk.log.base.index
    val bound = if (disk.term > 0 and settings.leaseTimeout > 0) now + settings.leaseTimeout else 0
    // To forget the position of its admission excuses nothing.
    val forgotten = disk.admittedAt == NO_POINT and (s.last() > 0 or s.installing != NO_POINT)
    {
      ...newServer(s.id), settings: settings, term: disk.term, vote: disk.vote, log: disk.log,
      commit: max(base, disk.commit), learned: max(base, disk.commit), earlierCommit: max(s.earlierCommit, s.commit),
      applied: base, stateless: disk.stateless, admittedAt: if (forgotten) s.admittedAt else disk.admittedAt,
      disk: { term: disk.term, vote: disk.vote, last: disk.log.lastIndex(), rolledBack: disk.rolledBack },
      written: disk.log.lastIndex(), rolledBack: disk.rolledBack,
      timerMayRestart: true, heardAt: now, lease: settings.leaseLength(),
      promise: { length: settings.leaseTimeout, until: bound, term: 0, sentAt: 0, unknownUntil: bound },
      questions: s.questions.keys().mapBy(_ => { number: 0, lease: false }),
    })

  /// This precedes a restart from another disk: an empty one, or one that an operator has changed.
  /// DEPARTURE: the paper's disks lose nothing. See disk-not-lost.
  pure def loseDisk(s: Server): Outcome = guarded(
    [],
    { ...s, disk: NO_MARK, log: NO_LOG, admittedAt: NO_POINT, commit: 0, earlierCommit: 0 })

  /// The server begins a write.
  pure def write(s: Server, disk: Disk): Outcome = guarded(
    [writesOwnState(s, disk)],
    val written = if (disk.log.terms == []) s.written else disk.log.lastIndex()
    val mark = { term: disk.term, vote: disk.vote, last: written, rolledBack: disk.rolledBack }
    { ...s, written: written, writes: s.writes.append(mark) })

  /// The oldest write becomes durable, as a whole.
  pure def sync(s: Server): Outcome = guarded(
    [syncFollowsWrite(s)],
    if (s.writes == []) s else { ...s, disk: s.writes.head(), writes: s.writes.tail() })

  /// The entries of `log` go to the state machine.
  pure def apply(s: Server, log: Log): Outcome = guarded(
    [hasState(s), appliesInOrder(s, log), appliesCommitted(s, log), appliesDurable(s, log)],
    { ...s, applied: log.lastIndex() })

  // Rules.

  /// A server restarts with the term and the vote that were on its disk, or with later ones. (paper figure 2)
  /// A write may have reached the disk although the server never learned of it.
  pure def keepsTermAndVote(s: Server, disk: Disk): Rule = rule("keeps-term-and-vote",
    disk.term > s.disk.term or disk.term == s.disk.term and (s.disk.vote == "" or disk.vote == s.disk.vote))

  /// A server restarts with all entries that were on its disk, with an admission that covers them, or with the snapshot
  /// that it was installing. (paper figure 2)
  pure def keepsLog(s: Server, disk: Disk): Rule = rule("keeps-log",
    val end = s.log.pointAt(s.disk.last)
    disk.log.has(end) or disk.admittedAt.asUpToDateAs(end) or s.installing != NO_POINT and disk.log.has(s.installing))

  /// A server restarts with a commit index only if it has committed that entry, and the same entry is on its disk.
  /// DEPARTURE: in figure 2 the commit index is volatile. A stored one lets a server apply its log without a leader. But
  /// the disk may still have the entries that committed ones were about to replace. Of a new disk nothing is known.
  pure def startsCommitted(s: Server, disk: Disk): Rule = rule("starts-committed",
    disk.commit > disk.log.base.index implies and {
      s.last() == 0 or disk.commit <= min(max(s.earlierCommit, s.commit), s.last()),
      disk.commit <= disk.log.lastIndex(),
      s.log.agrees(disk.log.upTo(disk.commit)),
    })

  /// A server whose disk says that it is rolled back is so after a restart too.
  /// A later write may have reached the disk although the server never learned of it.
  pure def staysRolledBack(s: Server, disk: Disk): Rule = rule("stays-rolled-back",
    s.disk.rolledBack implies disk.rolledBack or s.writes.select(w => not(w.rolledBack)) != [])

  /// A server writes its term, its vote, whether it is rolled back, and the entries of its log without a gap.
  /// (paper figure 2)
  pure def writesOwnState(s: Server, disk: Disk): Rule = rule("writes-own-state", and {
    disk.log.terms != [] implies
      disk.log.base.index <= s.written and disk.log.lastIndex() <= s.last() and s.log.agrees(disk.log),
    s.settings.exact implies disk.term == s.term and disk.vote == s.vote and disk.rolledBack == s.rolledBack,
  })

  /// Only what was written becomes durable. (paper figure 2)
  pure def syncFollowsWrite(s: Server): Rule = rule("sync-follows-write", s.writes != [])

  /// A server applies each entry once, in the log's order. (paper figure 2)
  pure def appliesInOrder(s: Server, log: Log): Rule = rule("applies-in-order", log.base.index == s.applied)

  /// A server applies only entries that are committed. (paper figure 2)
  pure def appliesCommitted(s: Server, log: Log): Rule = rule("applies-committed",
    log.lastIndex() <= s.commit and s.log.agrees(log))

  /// A server applies only entries that are on its own disk.
  /// DEPARTURE: in figure 2 all of them are. Here other disks can commit an entry first, and the state machine is
  /// persistent (thesis 3.8). After a crash it would be ahead of the log.
  pure def appliesDurable(s: Server, log: Log): Rule = rule("applies-durable", log.lastIndex() <= s.disk.last)
}
