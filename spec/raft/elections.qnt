// Elections (paper 5.2 and 5.4.1) and pre-votes (thesis 9.6).
//
// A server first asks whether it could win, and raises its term only if a quorum says so. A pre-vote changes nothing
// that is persistent, so a server that was cut off cannot depose a leader when it returns.
module elections {
  import log.* from "./log"
  import server.* from "./server"
  import terms.* from "./terms"

  // Actions of a candidate.

  pure def preCampaign(s: Server, now: int): Outcome = guarded(
    [votersCampaign(s), caughtUp(s), noInstallation(s), promiseKept(s, now, NO_MESSAGE)],
    s.become("pre-candidate"))

  /// The server raises its term, and votes for itself. `m` is the TimeoutNow of a transfer, or else NO_MESSAGE.
  pure def campaign(s: Server, now: int, m: Message): Outcome = guarded(
    [votersCampaign(s), caughtUp(s), noInstallation(s), preVoteQuorum(s, m), promiseKept(s, now, m)],
    {
      ...s.enterTerm(s.term + 1).restartTimer(), role: "candidate", vote: s.id,
      orderedBefore: if (m.kind == "") 0 else m.sentAt + 1,
    })

  pure def requestPreVote(s: Server, m: Message): Outcome = guarded([ownCampaign(s, m), namesLastEntry(s, m)], s)

  pure def requestVote(s: Server, m: Message): Outcome = guarded(
    [ownCampaign(s, m), namesLastEntry(s, m), candidateLogOnDisk(s), transferWasOrdered(s, m)],
    s)

  /// The server counts a granted vote, or a granted pre-vote.
  pure def countVote(s: Server, m: Message): Outcome = guarded(
    [ownCampaign(s, m), voteFromVoter(s, m), voteCountsOnce(s, m)],
    { ...s, votes: s.votes.union(Set(m.from)) })

  /// The election shows that no earlier lease lasts, so the server's own promise ends. Any round of this term can
  /// confirm the reads that are waiting.
  pure def lead(s: Server, now: int): Outcome = guarded(
    [electionQuorum(s), ownVoteOnDisk(s)],
    {
      ...s.become("leader").beginGrace(now), leader: s.id, termStart: s.last() + 1, leaseFrom: now,
      promise: { ...s.promise, until: 0, unknownUntil: 0 },
      reads: s.reads.mapList(r => { ...r, round: 0 }),
    })

  // Actions of a voter. It does not ask whether its own configuration has the candidate, or itself (thesis 4.1).

  /// A pre-vote says that the server would grant the vote.
  /// DEPARTURE: it may put off the server's own campaign, which makes split votes rarer.
  pure def grantPreVote(s: Server, now: int, m: Message): Outcome = guarded(
    [oneVotePerTerm(s, m), diskNotLost(s, m), logUpToDate(s, m), candidateCaughtUp(s, m), promiseKept(s, now, m)],
    { ...s, timerMayRestart: true })

  pure def grantVote(s: Server, now: int, m: Message): Outcome = guarded(
    [currentTerm(s, m), oneVotePerTerm(s, m), diskNotLost(s, m), logUpToDate(s, m), candidateCaughtUp(s, m),
      promiseKept(s, now, m)],
    { ...s.restartTimer(), vote: m.from })

  /// The server grants no vote, or no pre-vote.
  pure def denyVote(s: Server, now: int, m: Message): Outcome = guarded(
    [voteIsDue(s, now, m)],
    { ...s, countedOn: s.countedOn or not(s.mayBeVoter(s.id)) and not(logUpToDate(s, m).holds) })

  pure def sendPreVote(s: Server, m: Message, request: Message): Outcome = guarded([preVoteNamesTerm(m, request)], s)

  pure def sendVote(s: Server, m: Message): Outcome = guarded([voteOnDisk(s, m)], s)

  // Rules for a candidate.

  /// A server campaigns only if it may still be a voter, or if a candidate with an older log has taken it for one.
  /// (thesis 4.2.1 and 4.2.2)
  /// In both cases it may have the only log that can win.
  /// DEPARTURE: the thesis lacks the second case, in which the candidate has a promotion that was never committed.
  pure def votersCampaign(s: Server): Rule = rule("voters-campaign", s.mayBeVoter(s.id) or s.countedOn)

  /// A server that began with an empty log campaigns only when it has all that was committed at its admission.
  /// DEPARTURE: it may have had a log before (disk-not-lost). The first part of the new one has old configurations that
  /// call it a voter, and in those it would stand for acknowledgements that it has forgotten.
  pure def caughtUp(s: Server): Rule = rule("caught-up", s.reachesAdmission(s.log.lastPoint()))

  pure def reachesAdmission(s: Server, end: Point): bool =
    not(s.rolledBack) and (s.last() == 0 or end.asUpToDateAs(s.admittedAt))

  /// A server raises its term only with the pre-votes of a quorum, or when its leader asks it to. (thesis 9.6 and 3.10)
  pure def preVoteQuorum(s: Server, m: Message): Rule = rule("pre-vote-quorum",
    if (m.kind != "") m.kind == "TimeoutNow" and m.term == s.term
    else s.settings.preVote implies s.quorum(id => id == s.id or s.role == "pre-candidate" and id.in(s.votes)))

  /// A request for a vote and the vote itself belong to one campaign, and a pre-vote is no vote. (paper 5.2)
  pure def ownCampaign(s: Server, m: Message): Rule = rule("own-campaign",
    if (m.kind == "PreVote" or m.kind == "PreVoteReply") s.role == "pre-candidate" and m.term == s.term + 1
    else s.role == "candidate" and m.term == s.term)

  /// A request for a vote names the sender's last entry. (paper 5.4.1)
  pure def namesLastEntry(s: Server, m: Message): Rule = rule("names-last-entry", m.log.base == s.log.lastPoint())

  /// A candidate asks for votes only when its whole log is on its disk.
  /// DEPARTURE: in figure 2 it always is. Here, after a crash, the votes for a longer log could elect the shorter one
  /// that has survived.
  pure def candidateLogOnDisk(s: Server): Rule = rule("candidate-log-on-disk", s.disk.last == s.last())

  /// A request for a vote claims a transfer only if a leader has ordered it, and with no later time than the order's.
  /// (thesis 3.10)
  /// The claim releases the receiver from its promise.
  pure def transferWasOrdered(s: Server, m: Message): Rule = rule("transfer-was-ordered",
    m.transfer implies m.sentAt < s.orderedBefore)

  /// A server neither takes entries nor campaigns while a snapshot is replacing its log. (paper 7)
  /// It would acknowledge entries, or be elected for a log, that the installation then deletes.
  pure def noInstallation(s: Server): Rule = rule("no-installation", s.installing == NO_POINT)

  /// Only the voters of the candidate's configuration count. (thesis 4.1)
  pure def voteFromVoter(s: Server, m: Message): Rule = rule("vote-from-voter", m.from.in(s.voters()))

  /// A vote counts once, however often it arrives. (paper 5.2)
  pure def voteCountsOnce(s: Server, m: Message): Rule = rule("vote-counts-once", not(m.from.in(s.votes)))

  /// A candidate leads only with the votes of a quorum of different voters. (paper 5.2)
  pure def electionQuorum(s: Server): Rule = rule("election-quorum",
    s.role == "candidate" and s.quorum(id => id == s.id or id.in(s.votes)))

  /// A candidate leads only when its term and its own vote are on its disk. (paper figure 2)
  /// Otherwise it could crash, and then vote for another server in the same term.
  pure def ownVoteOnDisk(s: Server): Rule = rule("own-vote-on-disk", s.disk.term == s.term and s.disk.vote == s.id)

  // Rules for a voter.

  /// A server votes for at most one candidate in a term. (paper 5.2)
  pure def oneVotePerTerm(s: Server, m: Message): Rule = rule("one-vote-per-term",
    m.term > s.term or m.term == s.term and (s.vote == "" or s.vote == m.from))

  /// A server that has lost its log, or is rolled back, does not vote, and takes entries only once it is no voter.
  /// DEPARTURE: by thesis 3.8 it must return under a new identity, because it has forgotten its votes and
  /// acknowledgements. Here it keeps its name. A voter never has an empty log (promotes-with-log), so an empty server
  /// stays out of all quorums until a leader says that its vote has ended (names-voter).
  pure def diskNotLost(s: Server, m: Message): Rule = rule("disk-not-lost",
    m.newcomer or not(m.lost) and (s.last() > 0 or s.forming) and (s.rolledBack implies s.admitter == m.from))

  /// A server votes only for a candidate whose last entry has a higher term than its own, or the same and no lower
  /// index. (paper 5.4.1)
  pure def logUpToDate(s: Server, m: Message): Rule = rule("log-up-to-date", m.log.base.asUpToDateAs(s.log.lastPoint()))

  /// A server that began with an empty log votes only for a candidate that has all that was committed at its admission.
  /// A candidate with an old configuration may count its vote (caught-up). It refuses no candidate that could rightly
  /// win, so a promotion before it has caught up costs no election.
  pure def candidateCaughtUp(s: Server, m: Message): Rule = rule("candidate-caught-up", s.reachesAdmission(m.log.base))

  /// A server without a leader grants the first request of a new term, if the candidate's log is up to date.
  /// (paper figure 2)
  pure def voteIsDue(s: Server, now: int, m: Message): Rule = rule("vote-is-due",
    m.term <= s.term or s.believesInLeader(now) or not(grantPreVote(s, now, m).isEnabled()))

  /// A granted pre-vote has the term that was asked for, so that it counts for that campaign alone. (thesis 9.6)
  pure def preVoteNamesTerm(m: Message, request: Message): Rule = rule("pre-vote-names-term",
    request.kind == "PreVote" and m.to == request.from and m.term == request.term)

  /// A server sends only the vote that is on its disk. (paper figure 2)
  /// A higher term there will do as well, because the server can then never vote in the earlier one again.
  pure def voteOnDisk(s: Server, m: Message): Rule = rule("vote-on-disk",
    s.disk.term > m.term or s.disk.term == m.term and s.disk.vote == m.to)
}
