// What a member believes of the others (SWIM 4.2), and how they leave its list.
//
// Claims have a total order, and a member keeps the highest that it has seen. So members that have received the same
// claims agree, in whatever order these came.
module precedence {
  import member.* from "./member"
  import suspicion.* from "./suspicion"

  /// The member takes a claim about another. `handled` says that it has received the claim, and `quiet` that it was in
  /// the long list that a new member gets. Neither that nor an old departure need be gossiped.
  pure def accept(s: Member, now: int, latest: int, c: Claim, handled: bool, quiet: bool): Outcome = guarded(
    [claimOverrides(s, c), claimWasReceived(handled), claimIsCredible(s, latest, c), failureIsFinal(s, c),
      departureIsRecent(s, c), listHasRoom(s, c)],
    val old = s.held(c.name)
    val isNew = old.state == "unknown"
    // A final failure applies to the present incarnation.
    val t = s.hold(now,
      if (isNew or c.overrides(old)) c else { ...c, incarnation: old.incarnation, id: old.id, addr: old.addr })
    val unspread = quiet or not(s.settings.piggyback)
    t.update(c.name,
      { ...t.belief(c.name), quiet: unspread, news: if (unspread or (isNew and c.age != 0)) "may" else "must" }))

  /// DEPARTURE: SWIM has no push/pull. The member treats each claim in the list, as `fromList` reads it, like gossip.
  pure def mergeList(s: Member, m: Message): Outcome = guarded([listNamesMember(s, m), nameIsFree(s, m)], s)

  /// DEPARTURE: after a partition each side lists the other as failed. So the member takes that for its own suspicion,
  /// which leaves time to refute.
  pure def fromList(s: Member, c: Claim): Claim =
    if ((c.state == "failed" or c.isForced()) and s.knows(c.name) and s.settings.suspicion)
      { ...NO_CLAIM, name: c.name, state: "suspect", incarnation: c.incarnation, from: s.me(), id: c.id, addr: c.addr,
        scope: c.scope, void: c.void }
    else c

  /// DEPARTURE: nobody leaves in the papers. Here an operator claims that a member has left.
  pure def forceLeave(s: Member, now: int, latest: int, c: Claim): Outcome = guarded(
    [claimOverrides(s, c), claimIsCredible(s, latest, c)],
    s.hold(now, c))

  /// The time in which a member could refute a forced leave is over.
  pure def letGo(s: Member, now: int, name: str): Outcome = guarded(
    [timeToRefute(s, now, name)],
    s.changeList(s.beliefs.put(name, { ...s.belief(name), deadline: 0, since: now - s.held(name).age })))

  /// DEPARTURE: a node may be renamed. It then claims that its former name has left.
  pure def retire(s: Member, now: int, c: Claim): Outcome = guarded(
    [ownFormerName(s, c), claimOverrides(s, c)],
    s.hold(now, c))

  /// DEPARTURE: SWIM deletes a failed member at once. Here it stays for long, so that no delayed claim revives it.
  pure def forget(s: Member, now: int, name: str, late: int, expelled: bool): Outcome = guarded(
    [tombstoneIsKept(s, now, name, late, expelled)],
    {
      ...s.changeList(s.beliefs.keys().exclude(Set(name)).mapBy(other => s.belief(other))),
      probe: { ...s.probe, waiting: s.probe.waiting and s.probe.target != name },
    })

  pure def isFull(s: Member): bool = s.settings.maxMembers > 0 and s.beliefs.keys().size() + 1 >= s.settings.maxMembers

  /// How long a member that is gone stays in the list.
  pure def keep(s: Member, state: str, patience: int): int =
    if (state == "left") s.settings.keepLeft
    else if (patience > 0) least(patience, s.settings.keepFailed) else s.settings.keepFailed

  /// A time, less what the members may disagree on.
  pure def nearly(time: int): int = time - least(time / 16, 300 * 10^9)

  /// Two live nodes at two addresses share either the name or the id.
  pure def twins(a: Claim, b: Claim): bool =
    a.isLive() and b.isLive() and a.addr != b.addr and a.id != 0 and b.id != 0 and (a.name == b.name) != sameID(a, b)

  // Rules.

  /// A belief gives way only to a higher incarnation, or within one from alive to suspect to failed to left. (SWIM 4.2)
  /// Without `rejoin`, a failure overrides any incarnation, as in the paper.
  pure def claimOverrides(s: Member, c: Claim): Rule = rule("claim-overrides",
    s.held(c.name).state == "unknown" or c.overrides(s.held(c.name)) or
      (not(s.settings.rejoin) and c.state == "failed" and s.belief(c.name).isPresent()))

  /// A member learns of another one's incarnation only from a claim, and takes that claim as it is. (SWIM 4.2)
  pure def claimWasReceived(handled: bool): Rule = rule("claim-was-received", handled)

  /// DEPARTURE: a member that is about to be forgotten does not enter the list, or members would remind each other
  /// without end.
  pure def departureIsRecent(s: Member, c: Claim): Rule = rule("departure-is-recent",
    c.isLive() or s.held(c.name).state != "unknown" or c.age == 0 or c.age < nearly(s.keep(c.state, c.patience)))

  /// DEPARTURE: a new member enters the list only if that is not full.
  pure def listHasRoom(s: Member, c: Claim): Rule = rule("list-has-room",
    s.held(c.name).state != "unknown" or not(s.isFull()))

  /// DEPARTURE: a push/pull that names its target is merged only by that member, because addresses are reused.
  pure def listNamesMember(s: Member, m: Message): Rule = rule("list-names-member",
    m.kind == "PushPullReply" or m.target == "" or m.target == s.me() or
      (m.targetID != 0 and m.targetID == s.own.claim.id and m.targetScope == s.own.claim.scope))

  /// DEPARTURE: neither side merges a join while another live node has the name or the ID of the newcomer.
  pure def nameIsFree(s: Member, m: Message): Rule = rule("name-is-free",
    val joiners = m.list.select(c => c.name == m.from)
    if (m.join and m.kind == "PushPullReply") not(m.list.some(c => twins(c, s.own.claim)))
    else if (m.join and m.kind == "PushPull" and joiners != [])
      not(s.beliefs.keys().union(Set(s.me())).exists(name => twins(joiners[0], s.held(name))))
    else true)

  /// DEPARTURE: a member that is forced to leave has the shortest suspicion timeout to refute that.
  pure def timeToRefute(s: Member, now: int, name: str): Rule = rule("time-to-refute",
    s.held(name).state == "left" and s.belief(name).deadline != 0 and now >= s.belief(name).deadline)

  /// DEPARTURE: only a node itself says that it has left by itself.
  pure def ownFormerName(s: Member, c: Claim): Rule = rule("own-former-name",
    sameID(c, s.own.claim) and (c.id != 0 or s.poolSize() == 1))

  /// DEPARTURE: a member is forgotten only long after it went, unless the list is full or too old, or the driver expels
  /// it.
  pure def tombstoneIsKept(s: Member, now: int, name: str, late: int, expelled: bool): Rule = rule("tombstone-is-kept",
    val b = s.belief(name)
    val slept = late > 0 and late >= nearly(least(s.settings.keepFailed, s.settings.keepLeft))
    s.beliefs.keys().contains(name) and (expelled or slept or
      (not(b.isPresent()) and (s.isFull() or now - b.since >= s.keep(b.claim.state, b.patience)))))
}
