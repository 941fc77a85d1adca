// A server that has its log, and no state machine to apply it to.
//
// DEPARTURE: the papers' state machines are never damaged. Here a server may start without one, or pause one that is to
// be replaced. No rule for votes or acknowledgements asks about that, so the server still counts in each quorum. It may
// lead, because its log may be the only one that can win. See also has-state and commands-need-state.
module stateless {
  import log.* from "./log"
  import server.* from "./server"
  import follower.* from "./follower"

  // Actions.

  /// The server stops applying entries, to wait for a snapshot.
  pure def pauseState(s: Server): Outcome = guarded([], { ...s, stateless: true })

  /// It goes on with the state that was paused.
  pure def resumeState(s: Server): Outcome = guarded([], { ...s, stateless: false })

  /// The server takes a snapshot as if the leader of its term had sent it.
  /// DEPARTURE: a stateless leader has none to send. So a driver may offer one that it knows to be committed.
  pure def offerOwn(s: Server, log: Log): Outcome = guarded(
    [followerInstalls(s), ownStateIsNeeded(s), ownStateHasOldTerm(s, log)],
    s.noteOffer({ ...NO_MESSAGE, term: s.term, log: log }))

  /// A snapshot replaces the state machine, and the log stays.
  /// DEPARTURE: step 6 of figure 13 keeps both.
  pure def installState(s: Server, point: Point): Outcome = guarded(
    [stateFitsLog(s, point)],
    { ...s, applied: point.index, stateless: false })

  // Rules.

  /// A server with a log takes a state of its own only if it is stateless, and an empty one only if its leader has
  /// admitted it. Otherwise that one would vote with an old part of its former log. Only exact steps show either.
  pure def ownStateIsNeeded(s: Server): Rule = rule("own-state-is-needed",
    s.settings.exact implies (if (s.last() > 0) s.stateless else s.leader != "" and s.admitter == s.leader))

  /// A server takes no state whose last entry has a higher term than its own. (paper figure 2)
  pure def ownStateHasOldTerm(s: Server, log: Log): Rule = rule("own-state-has-old-term", log.base.term <= s.term)

  /// A snapshot beside the log ends with a committed entry on the disk, and has all that the server has applied.
  pure def stateFitsLog(s: Server, point: Point): Rule = rule("state-fits-log",
    s.applied <= point.index and point.index <= min(s.commit, s.disk.last) and s.log.has(point))
}
