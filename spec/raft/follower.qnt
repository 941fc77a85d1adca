// Replication at a follower (paper 5.3), and snapshots (paper 7).
module follower {
  import log.* from "./log"
  import server.* from "./server"
  import terms.* from "./terms"
  import elections.* from "./elections"

  // Actions of an empty server.
  //
  // DEPARTURE: the papers have no admission, because their disks lose nothing. A message that calls the server a
  // newcomer may be late, or from a deposed leader. If an empty voter believed it, it would take a part of the log, and
  // vote again. So it first makes a linearizable read (reads.qnt) of whether it is a voter.

  /// The server sends a ReadIndex.
  pure def askAdmission(s: Server, m: Message): Outcome = guarded([], { ...s, admission: m.readID })

  /// The server takes the ReadIndexReply.
  pure def admit(s: Server, m: Message): Outcome = guarded(
    [currentTerm(s, m), admittedAsNewcomer(s, m)],
    { ...s, admission: 0, admitter: m.from, grantedAt: { index: m.index, term: m.term } })

  /// The server keeps the position of its admission when it takes its first entries or chunks. See caught-up.
  pure def beginLog(s: Server, m: Message): Server =
    if (s.last() > 0 or s.rolledBack or m.log.lastIndex() == 0) s
    else { ...s, admittedAt: if (s.forming) NO_POINT else s.grantedAt }

  // Actions for entries.

  /// Steps 1 to 4 of AppendEntries in figure 2. Entries are deleted only from a conflict on, so a late copy of an
  /// Append shortens nothing. The leader's commit index holds only as far as this message shows the logs to match.
  pure def appendEntries(s: Server, m: Message): Outcome = guarded(
    [currentTerm(s, m), fromLeader(s, m), diskNotLost(s, m), admittedFirst(s, m), noInstallation(s),
      consistencyCheck(s, m), keepsCommitted(s, m)],
    val begun = s.beginLog(m)
    val kept = if (s.log.agrees(m.log)) begun else begun.truncate(s.log.conflict(m.log) - 1)
    {
      ...kept, log: kept.log.extended(m.log),
      matched: max(s.matched, m.log.lastIndex()), learned: max(s.learned, min(m.commit, m.log.lastIndex())),
    })

  pure def rejectEntries(s: Server, m: Message): Outcome = guarded([entriesAreDue(s, m)], s)

  /// The follower sends a response that accepts entries or a snapshot.
  pure def acknowledge(s: Server, m: Message): Outcome = guarded(
    [currentTerm(s, m), echoesLeader(s, m), acknowledgesMatch(s, m), acknowledgesDurable(s, m)],
    s)

  /// Step 5 of AppendEntries.
  pure def learnCommit(s: Server, index: int): Outcome = guarded([commitFromLeader(s, index)], s.commitTo(index))

  /// What the disk has, or will get, behind the index is no longer part of the log.
  pure def truncate(s: Server, index: int): Server = {
    ...s, log: s.log.upTo(index), written: min(s.written, index), disk: { ...s.disk, last: min(s.disk.last, index) },
    writes: s.writes.mapList(w => { ...w, last: min(w.last, index) }),
  }

  // Actions for snapshots.
  //
  // DEPARTURE: figure 13 installs a snapshot in one step. Here that takes time, in which the server goes on responding,
  // and it may fail.

  /// The follower receives any chunk of a snapshot.
  pure def receiveSnapshot(s: Server, m: Message): Outcome = guarded(
    [currentTerm(s, m), fromLeader(s, m), diskNotLost(s, m), admittedFirst(s, m)],
    s.noteOffer(m))

  pure def noteOffer(s: Server, m: Message): Server =
    if (m.log.base.index <= s.commit or s.wasOffered(m.log.base)) s.beginLog(m)
    else { ...s.beginLog(m), offers: s.offers.append({ snapshot: m.log, term: m.term }) }

  pure def beginInstall(s: Server, point: Point): Outcome = guarded(
    [followerInstalls(s), snapshotIsNews(s, point), snapshotTermOnDisk(s, point)],
    { ...s, installing: point })

  /// The write has failed.
  pure def abandonInstall(s: Server): Outcome = guarded([], { ...s, installing: NO_POINT })

  /// Steps 7 and 8 of figure 13: the snapshot replaces the whole log and the state machine, on the disk too.
  pure def install(s: Server, point: Point): Outcome = guarded(
    [snapshotIsNews(s, point)],
    val index = point.index
    {
      ...s.commitTo(index), log: s.offer(point).snapshot, installing: NO_POINT, applied: index, written: index,
      disk: { ...s.disk, last: index }, writes: s.writes.mapList(w => { ...w, last: index }), stateless: false,
    })

  pure def wasOffered(s: Server, point: Point): bool = s.offers.select(o => o.snapshot.base == point) != []

  pure def offer(s: Server, point: Point): Offer =
    s.offers.foldl({ snapshot: NO_LOG, term: 0 }, (other, o) => if (o.snapshot.base == point) o else other)

  // Rules for an empty server.

  /// A server that is empty or rolled back takes entries only from a leader that, confirmed since, has called it no voter.
  pure def admittedFirst(s: Server, m: Message): Rule = rule("admitted-first", not(s.needsAdmission(m)))

  /// Only a follower is admitted, by the answer to its own question, and only if that calls it no voter.
  pure def admittedAsNewcomer(s: Server, m: Message): Rule = rule("admitted-as-newcomer",
    s.role == "follower" and m.readID == s.admission and not(m.reject) and m.newcomer)

  // Rules for entries.

  /// Only a follower takes entries or snapshots, and only its leader's. (paper 5.3)
  pure def fromLeader(s: Server, m: Message): Rule = rule("from-leader", s.role == "follower" and s.leader == m.from)

  /// A follower takes entries only if it has the entry before them, with the same term. (paper 5.3)
  pure def consistencyCheck(s: Server, m: Message): Rule = rule("consistency-check", s.log.has(m.log.base))

  /// No entry replaces one that is committed. (paper 5.4)
  /// DEPARTURE: the paper proves this, and does not check it. The check stops the leader of another cluster.
  pure def keepsCommitted(s: Server, m: Message): Rule = rule("keeps-committed", not(s.contradictsCommitted(m.log)))

  /// A follower accepts each append of its leader that passes the consistency check. (paper figure 2)
  pure def entriesAreDue(s: Server, m: Message): Rule = rule("entries-are-due", not(appendEntries(s, m).isEnabled()))

  /// A follower acknowledges only entries that it knows to be in its leader's log. (paper 5.3)
  /// The rest of its log may be left from another leader.
  pure def acknowledgesMatch(s: Server, m: Message): Rule = rule("acknowledges-match",
    m.index <= max(s.matched, s.commit))

  /// A follower acknowledges only when the entries and the leader's term are on its disk. (paper figure 2)
  /// Without the term it could crash, and then let an older leader replace them.
  pure def acknowledgesDurable(s: Server, m: Message): Rule = rule("acknowledges-durable",
    m.index <= s.disk.last and s.disk.term == s.term)

  /// A follower commits only what a leader has called committed, and only as far as their logs are known to match.
  /// (paper figure 2)
  /// A snapshot whose last entry is in the log says both (step 6 of figure 13).
  pure def commitFromLeader(s: Server, index: int): Rule = rule("commit-from-leader",
    val covering = s.offers.select(o => index <= o.snapshot.base.index and s.log.has(o.snapshot.base))
    index > s.commit and (index <= s.learned or covering != []))

  // Rules for snapshots.

  /// A snapshot replaces the log only if a leader has sent it, and the log lacks its last entry. (paper figure 13)
  /// Otherwise a late snapshot would delete entries that the server has acknowledged.
  pure def snapshotIsNews(s: Server, point: Point): Rule = rule("snapshot-is-news",
    s.wasOffered(point) and not(s.log.has(point)))

  /// A server installs a snapshot only when the term of the leader that sent it is on its disk. (paper figure 2)
  /// So it never restarts with an entry of a higher term than its own.
  pure def snapshotTermOnDisk(s: Server, point: Point): Rule = rule("snapshot-term-on-disk",
    s.disk.term >= s.offer(point).term)

  /// Only a follower's log is replaced by a snapshot. (paper 7)
  pure def followerInstalls(s: Server): Rule = rule("follower-installs", s.role == "follower")
}
