// Terms (paper 5.1), and the promise on which leases rest (thesis 6.4.1).
//
// With each message from its leader, a follower promises to help no candidate for `leaseTimeout`. Each quorum that
// elects has a server of each quorum that has promised. So a leader that has heard from a quorum knows a time before
// which it has no successor. reads.qnt has the leader's side.
//
// DEPARTURE: the thesis uses the election timeout for that. A promise has its own, shorter timeout, so that followers
// which know that their leader is gone can elect another before the election timeout ends.
module terms {
  import log.* from "./log"
  import server.* from "./server"

  // Actions.

  /// A message with a higher term makes the server a follower in that term.
  /// DEPARTURE: its election timer may then start again, although it has granted no vote. That gives the new term's
  /// candidate time to win.
  pure def adoptTerm(s: Server, now: int, m: Message): Outcome = guarded(
    [realTerm(s, m), termFromMember(s, m), promiseKept(s, now, m)],
    s.enterTerm(m.term))

  /// The server leaves its term as it is, although a message has a higher one.
  pure def ignoreTerm(s: Server, now: int, m: Message): Outcome = guarded([higherTermWins(s, now, m)], s)

  /// The server takes the sender of an Append or a Snapshot for the leader, and promises it a lease. A leader that is
  /// handing over asks for none.
  pure def hearLeader(s: Server, now: int, m: Message): Outcome = guarded(
    [currentTerm(s, m), oneLeaderPerTerm(s, m)],
    {
      ...s.become("follower").restartTimer(), leader: m.from, heardAt: now, countedOn: false,
      asked: { sentAt: max(s.asked.sentAt, m.sentAt), round: max(s.asked.round, m.round) },
      promise: if (m.transfer or s.promise.length == 0) s.promise else s.promise.renewed(now, m),
    })

  /// The server gives up a campaign or the leadership, which is always safe.
  pure def stepDown(s: Server): Outcome = guarded([], s.become("follower"))

  /// The server sends no response.
  pure def ignoreRequest(s: Server, m: Message): Outcome = guarded([requestGetsResponse(s, m)], s)

  /// A rejection has the server's own term, from which a stale candidate or leader learns that it is stale.
  pure def sendRejection(s: Server, m: Message): Outcome = guarded([currentTerm(s, m), echoesLeader(s, m)], s)

  // Rules.

  /// A server acts only on messages of its current term. (paper 5.1)
  pure def currentTerm(s: Server, m: Message): Rule = rule("current-term", m.term == s.term)

  /// A term only rises, and never by a pre-vote, whose term does not exist yet. (thesis 9.6)
  pure def realTerm(s: Server, m: Message): Rule = rule("real-term",
    m.term > s.term and m.kind != "PreVote" and (m.kind == "PreVoteReply" implies m.reject))

  /// The response of a server outside the configuration does not raise the term.
  /// DEPARTURE: thesis 4.2.3 guards only against the vote requests of a removed server. Its responses would depose the
  /// leader just as well. Requests from outside do count, since a new leader may be in no configuration that the server
  /// has yet (thesis 4.1).
  pure def termFromMember(s: Server, m: Message): Rule = rule("term-from-member",
    val isResponse = m.kind.in(Set("PreVoteReply", "VoteReply", "AppendReply", "SnapshotReply"))
    s.settings.sticky and isResponse implies s.hasMember(m.from))

  /// A server that sees a higher term adopts it. (paper 5.1)
  /// It may ignore a candidate while it believes in a leader (thesis 4.2.3), and the messages that are meant only for a
  /// server of their own term.
  pure def higherTermWins(s: Server, now: int, m: Message): Rule = rule("higher-term-wins",
    if (m.kind == "Vote") s.believesInLeader(now)
    else m.kind.in(Set("TimeoutNow", "ReadIndex", "ReadIndexReply")) or not(adoptTerm(s, now, m).isEnabled()))

  /// A response echoes only a time and a round that the leader of its own term has sent. (thesis 6.4)
  /// Otherwise the response to an old message could renew a lease, or confirm a read that began later.
  pure def echoesLeader(s: Server, m: Message): Rule = rule("echoes-leader",
    m.sentAt <= s.asked.sentAt and m.round <= s.asked.round)

  /// A server knows one leader in a term. (paper 5.2)
  pure def oneLeaderPerTerm(s: Server, m: Message): Rule = rule("one-leader-per-term",
    s.leader == "" or s.leader == m.from)

  /// A server responds to each request for a vote, and to each append. (paper figure 2)
  /// It owes nothing to a candidate whose term it has ignored. An append from a second leader, or one that contradicts
  /// a committed entry, can only be from another cluster. An empty server may be silent until it is admitted.
  pure def requestGetsResponse(s: Server, m: Message): Rule = rule("request-gets-response",
    if (m.kind == "Append")
      m.term == s.term and (s.leader != m.from or s.contradictsCommitted(m.log) or s.needsAdmission(m))
    else m.kind == "Vote" and m.term > s.term)

  /// While a leader may hold a lease, a server neither campaigns nor helps a candidate, unless that leader asks it to.
  /// (thesis 6.4.1)
  /// The leader counts itself in the quorum of its lease, so it helps no candidate either. A sole voter need not wait,
  /// unless its leader may have removed itself, and still lead.
  pure def promiseKept(s: Server, now: int, m: Message): Rule = rule("promise-kept",
    val p = s.promise
    if (m.kind == "") now >= p.until or s.possibleVoters().subseteq(Set(s.id))
    else if (not(m.asksForVote() or m.kind == "TimeoutNow")) true
    else if (s.role == "leader") m.transfer or p.length == 0
    else if (m.kind == "TimeoutNow") now >= p.until or p.released(now, m.term, m.sentAt)
    else now >= p.until or m.transfer and p.released(now, m.term - 1, m.sentAt))

  /// Whether the leader of a term has asked for no lease since it ordered a transfer.
  /// DEPARTURE: in thesis 3.10 and 4.2.3 a transfer always overrides the followers' wait. But its messages may be late,
  /// and the leader may have given the transfer up and begun a new lease. So they carry the time of the order.
  pure def released(p: Promise, now: int, term: int, orderedAt: int): bool =
    now >= p.unknownUntil and (p.term < term or p.term == term and p.sentAt <= orderedAt)

  pure def renewed(p: Promise, now: int, m: Message): Promise = {
    ...p, until: max(p.until, now + p.length),
    term: m.term, sentAt: if (p.term == m.term) max(p.sentAt, m.sentAt) else m.sentAt,
  }

  /// Whether the server may still ignore candidates (thesis 4.2.3).
  /// DEPARTURE: there it must. Here only its promise binds it, because it may have evidence that the leader is gone.
  pure def believesInLeader(s: Server, now: int): bool =
    s.role == "leader" or now < s.heardAt + s.settings.electionTimeout
}
