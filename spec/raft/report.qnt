// The end of a real server's step. It must be in the state that its actions predict, and have left nothing undone.
//
// These two actions tie an implementation to the specification. They are no part of the algorithm, except that the
// rules of wait are the duties that figure 2 lists under "Rules for Servers".
module report {
  import log.* from "./log"
  import server.* from "./server"
  import elections.* from "./elections"
  import leader.* from "./leader"

  /// What a server says of itself.
  type State = {
    role: str,
    term: int,
    vote: str,
    leader: str,
    log: Log,             // any end of it, with the configuration that is in force
    commit: int,
    durable: int,         // the last entry that it takes to be on its disk; 0: none, or unknown
    votes: List[str],     // that a candidate or pre-candidate has counted
    matches: List[Match], // that a leader has noted
    timer: int,           // the end of the election timeout, or NEVER; 0: unknown
    handingOver: bool,    // a leader has begun a transfer, and has not given it up
    forming: bool,
    stateless: bool,
  }

  /// The end of a timer that does not run.
  pure val NEVER = 2^63 - 1

  // Actions.

  /// The server shows its state. One that does not lead may have forgotten its leader.
  pure def report(s: Server, now: int, state: State): Outcome = guarded(
    [termAsPredicted(s, state), roleAsPredicted(s, state), logAsPredicted(s, state), commitAsPredicted(s, state),
      durableWasSynced(s, state), newestConfig(s, state), votesWereGranted(s, state), matchesWereAcknowledged(s, state),
      timerRestarts(s, now, state), timerNeedsReason(s, now, state), statelessAsPredicted(s, state)],
    {
      ...s, timer: state.timer, timerMayRestart: false, timerMustRestart: false, forming: state.forming,
      leader: if (s.role == "leader") s.leader else state.leader,
      handingOver: s.role == "leader" and state.handingOver,
    })

  /// The server waits for its next input. `news` says that a write has become durable, or that a match has risen.
  pure def wait(s: Server, state: State, news: bool): Outcome = guarded(
    [campaignIsWon(s, state), termBeginsWithEntry(s), commitIsDue(s, news), removedLeaderGoes(s),
      voterHasTimer(s, state)],
    s)

  // Rules for the state.

  /// The term changes only by a campaign or a higher term, and the vote only with the term or by a first vote.
  /// (paper figure 2)
  pure def termAsPredicted(s: Server, state: State): Rule = rule("term-as-predicted",
    state.term == s.term and state.vote == s.vote)

  /// A server follows when it learns of a higher term or of its term's leader, and knows no other leader than that one.
  /// (paper figure 4)
  pure def roleAsPredicted(s: Server, state: State): Rule = rule("role-as-predicted",
    state.role == s.role and (state.leader == "" or state.leader == s.leader))

  /// A log gains the entries that were proposed or accepted, and loses entries only from a conflict on, or to a
  /// snapshot. (paper figure 2)
  pure def logAsPredicted(s: Server, state: State): Rule = rule("log-as-predicted",
    state.log.lastIndex() == s.last() and s.log.agrees(state.log))

  /// The commit index never falls while a server runs, and covers its snapshot. (paper figure 2)
  pure def commitAsPredicted(s: Server, state: State): Rule = rule("commit-as-predicted", state.commit == s.commit)

  /// A server takes an entry to be on its disk only when the write of that very entry is durable. (paper figure 2)
  pure def durableWasSynced(s: Server, state: State): Rule = rule("durable-was-synced", state.durable <= s.disk.last)

  /// A server uses the newest configuration in its log or snapshot, whether or not that is committed. (thesis 4.1)
  pure def newestConfig(s: Server, state: State): Rule = rule("newest-config", state.log.newest() == s.log.newest())

  /// A candidate counts only votes that were granted in this campaign, and each of them once. (paper 5.2)
  pure def votesWereGranted(s: Server, state: State): Rule = rule("votes-were-granted",
    state.counted().subseteq(s.votes.union(Set(s.id))) and state.counted().size() == state.votes.length())

  /// A leader takes a follower to have only what that follower has acknowledged in this term. (paper 5.3)
  pure def matchesWereAcknowledged(s: Server, state: State): Rule = rule("matches-were-acknowledged",
    state.matches.select(noted => noted.index > s.peer(noted.follower).matched) == [])

  /// The election timeout starts again when a server hears from its leader, grants a vote or campaigns. (paper 5.2)
  pure def timerRestarts(s: Server, now: int, state: State): Rule = rule("timer-restarts",
    s.timerMustRestart and state.timer != 0 implies state.timer >= now + s.settings.electionTimeout)

  /// A request that is refused, or a message from an old leader, does not put off the election timeout.
  /// (paper figure 2)
  /// Otherwise a candidate that cannot win could keep all others from campaigning.
  pure def timerNeedsReason(s: Server, now: int, state: State): Rule = rule("timer-needs-reason",
    state.timer > s.timer implies s.timerMayRestart or now >= s.timer)

  /// A server is stateless from the loss or pause of its state until it resumes, or installs a snapshot.
  pure def statelessAsPredicted(s: Server, state: State): Rule = rule("stateless-as-predicted",
    state.stateless == s.stateless)

  pure def counted(state: State): Set[str] = state.votes.foldl(Set(), (ids, id) => ids.union(Set(id)))

  // Rules for what is due.

  /// A server that has counted a quorum of votes wins. (paper 5.2)
  pure def campaignIsWon(s: Server, state: State): Rule = rule("campaign-is-won",
    val mayWin = s.role == "pre-candidate" or s.role == "candidate" and ownVoteOnDisk(s).holds
    not(mayWin and s.quorum(id => id == s.id or id.in(state.counted()))))

  /// A new leader appends an entry at once. (paper 8)
  /// It can commit nothing, and serve no read, without an entry of its own term.
  pure def termBeginsWithEntry(s: Server): Rule = rule("term-begins-with-entry",
    s.role == "leader" implies s.last() >= s.termStart)

  /// A server raises its commit index as soon as a quorum or its leader allows it. (paper figure 2)
  pure def commitIsDue(s: Server, news: bool): Rule = rule("commit-is-due",
    s.commit >= s.learned and not(s.role == "leader" and news and s.isReplicated(max(s.commit + 1, s.termStart))))

  /// A leader without a vote steps down when it has committed its configuration and an entry. (thesis 4.2.2)
  pure def removedLeaderGoes(s: Server): Rule = rule("removed-leader-goes",
    s.role == "leader" implies (s.mayBeVoter(s.id) or s.commit < s.termStart))

  /// The election timer of a voter runs unless it leads. (paper 5.2)
  pure def voterHasTimer(s: Server, state: State): Rule = rule("voter-has-timer",
    s.role != "leader" and s.mayBeVoter(s.id) implies state.timer != NEVER)
}
