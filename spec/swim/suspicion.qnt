// Suspicion (SWIM 4.2), and its timeout (Lifeguard IV-B).
//
// A member that fails a probe is only suspect, and has some time to refute that. The time is long at first, and shrinks
// as other members find the same. So a member that is slow itself hardly ever declares a healthy one failed.
module suspicion {
  import member.* from "./member"

  /// Min = alpha * log10(n) * the protocol period. Without `smoothSuspicion` the factor grows in steps (SWIM 5).
  /// DEPARTURE: the logarithm is at least 1, so that a small pool waits for a refutation too.
  pure def shortest(s: Member): int =
    val scale = if (s.settings.smoothSuspicion) most(ONE, log10(s.poolSize())) else ONE * digits(s.poolSize())
    s.settings.suspicionMult * s.settings.probeInterval * scale / ONE

  /// Max = beta * Min. DEPARTURE: if too few members could confirm, Min holds from the start.
  pure def newSuspicion(s: Member, accuser: str): Suspicion =
    val k = s.settings.confirmations
    val u = { ...NO_SUSPICION, min: s.shortest(), max: s.shortest(), authors: [accuser] }
    if (k > 0 and s.poolSize() - 2 >= k) { ...u, expected: k, max: s.settings.suspicionMaxMult * u.min } else u

  /// max(Min, Max - (Max - Min) * log(C+1) / log(K+1)), for C confirmations.
  pure def timeout(u: Suspicion): int =
    val c = u.authors.length() - 1
    if (c >= u.expected or u.expected == 0) u.min else u.max - (u.max - u.min) * log10(c + 1) / log10(u.expected + 1)

  /// The member replaces its belief about another. A suspicion begins anew, and a forced leave gets a deadline too.
  pure def hold(s: Member, now: int, c: Claim): Member =
    val old = s.belief(c.name)
    // The driver hears nothing of a member that it has never seen alive.
    val unseen = old.claim.state == "unknown" and not(c.isLive() or c.prune)
    val b = { ...old, claim: c, since: 0, deadline: 0, suspicion: NO_SUSPICION, news: "must", quiet: false,
      told: if (unseen) c.state else old.told }
    val u = { ...s, beliefs: s.beliefs.put(c.name, b) }.newSuspicion(c.from)
    s.changeList(s.beliefs.put(c.name,
      if (c.state == "alive") b
      else if (c.state == "suspect") { ...b, since: now, suspicion: u, deadline: now + u.timeout() }
      else if (c.isForced() and old.isPresent()) { ...b, deadline: now + s.shortest() }
      else { ...b, since: now - c.age }))

  /// This member's own claim about the present incarnation of another.
  pure def accusation(s: Member, name: str, state: str): Claim =
    val c = s.held(name)
    { ...NO_CLAIM, name: name, state: state, incarnation: c.incarnation, from: s.me(), id: c.id, addr: c.addr,
      scope: c.scope }

  pure def confirmedBy(b: Belief, author: str): Belief =
    val u = { ...b.suspicion, authors: b.suspicion.authors.append(author) }
    { ...b, suspicion: u, deadline: b.since + u.timeout(), news: "must" }

  pure def refusedBy(b: Belief, now: int, addr: str): Belief =
    val u = b.suspicion
    if (addr == "" or addr != b.claim.addr) b
    else { ...b, suspicion: { ...u, refusedLast: now, refusedFirst: if (u.refusedFirst == 0) now else u.refusedFirst } }

  pure def declareFailed(s: Member, now: int, name: str): Member =
    { ...s.hold(now, s.accusation(name, "failed")), silent: "" }

  pure def changeTimed(s: Member, f: Belief => Belief): Member =
    { ...s, beliefs: s.beliefs.keys().mapBy(name =>
      if (s.belief(name).deadline == 0) s.belief(name) else f(s.belief(name))) }

  // Actions.

  /// The member's own accusation. If another member was first, it confirms that one's. `addr` has just refused it.
  pure def suspect(s: Member, now: int, name: str, addr: str): Outcome = guarded(
    [suspicionHasReason(s, name, addr)],
    val b = s.belief(name)
    val counts = b.suspicion.authors.length() <= b.suspicion.expected and not(b.suspicion.authors.has(s.me()))
    val t = if (b.claim.state == "alive") s.hold(now, s.accusation(name, "suspect"))
      else if (counts) s.update(name, b.confirmedBy(s.me())) else s
    { ...t.update(name, t.belief(name).refusedBy(now, addr)), silent: "" })

  /// The member counts another one's suspicion.
  pure def confirm(s: Member, latest: int, c: Claim): Outcome = guarded(
    [sameSuspicion(s, c), claimIsCredible(s, latest, c), independentConfirmation(s, c), confirmerIsMember(s, c),
      confirmationIsNeeded(s, c)],
    s.update(c.name, s.belief(c.name).confirmedBy(c.from)))

  pure def expire(s: Member, now: int, name: str): Outcome = guarded(
    [suspicionHasExpired(s, now, name)],
    s.declareFailed(now, name))

  /// DEPARTURE: a member that was not scheduled could not receive responses. So it abandons its probe, and that time
  /// does not count against suspects.
  pure def pause(s: Member, late: int): Outcome = guarded(
    [pauseIsLong(s, late)],
    {
      ...s.addHealth(1).changeTimed(b =>
        if (b.claim.state == "suspect") { ...b, since: b.since + late, deadline: b.deadline + late } else b),
      probe: { ...s.probe, waiting: false },
    })

  // DEPARTURE: a guard tells a killed process from a silent one by the connections that its host refuses.

  pure def noteRefusal(s: Member, now: int, addr: str): Outcome = guarded(
    [],
    { ...s.changeTimed(b => b.refusedBy(now, addr)), refuser: addr })

  /// The guard asks another member whether the suspect's host refuses it too.
  pure def canvass(s: Member, name: str, seq: int): Outcome = guarded(
    [hostRefusedGuard(s, name)],
    val b = s.belief(name)
    s.update(name, { ...b, suspicion: { ...b.suspicion, canvass: seq } }))

  pure def countWitness(s: Member, name: str, m: Message): Outcome = guarded(
    [independentWitness(s, name, m)],
    val b = s.belief(name)
    s.update(name, { ...b, suspicion: { ...b.suspicion, witnesses: b.suspicion.witnesses.union(Set(m.from)) } }))

  pure def failKilled(s: Member, now: int, name: str): Outcome = guarded(
    [hostRefusedGuard(s, name), killIsWitnessed(s, name)],
    s.declareFailed(now, name))

  // Rules.

  /// A member suspects another only if its probe got no ack, or if that one's host has just refused a connection.
  /// (SWIM 4.2)
  pure def suspicionHasReason(s: Member, name: str, addr: str): Rule = rule("suspicion-has-reason",
    s.settings.suspicion and s.held(name).isLive() and
      (name == s.silent or (s.settings.guards and addr != "" and addr == s.held(name).addr)))

  /// Only a suspicion of the same incarnation confirms a suspicion. (Lifeguard IV-B)
  pure def sameSuspicion(s: Member, c: Claim): Rule = rule("same-suspicion",
    c.state == "suspect" and c.ties(s.held(c.name)))

  /// Each member confirms a suspicion at most once, and its accuser never does. (Lifeguard IV-B)
  pure def independentConfirmation(s: Member, c: Claim): Rule = rule("independent-confirmation",
    not(s.belief(c.name).suspicion.authors.has(c.from)))

  /// DEPARTURE: only a member that is present confirms a suspicion, because names can be invented.
  pure def confirmerIsMember(s: Member, c: Claim): Rule = rule("confirmer-is-member",
    c.from == s.me() or s.knows(c.from))

  /// Only the first K confirmations count, and are gossiped. (Lifeguard IV-B)
  pure def confirmationIsNeeded(s: Member, c: Claim): Rule = rule("confirmation-is-needed",
    s.belief(c.name).suspicion.authors.length() <= s.belief(c.name).suspicion.expected)

  /// A member declares another failed only when a suspicion of it has lasted until its deadline. (SWIM 4.2)
  /// Without `suspicion`, a failed probe is a failure, as in SWIM 3.1.
  pure def suspicionHasExpired(s: Member, now: int, name: str): Rule = rule("suspicion-has-expired",
    (s.held(name).state == "suspect" and now >= s.belief(name).deadline) or
      (not(s.settings.suspicion) and s.held(name).isLive() and name == s.silent))

  /// DEPARTURE: only a delay of more than a protocol period is a pause.
  pure def pauseIsLong(s: Member, late: int): Rule = rule("pause-is-long",
    s.settings.pauses and late > s.settings.probeInterval)

  /// DEPARTURE: a guard acts only against a suspect whose host has refused it during this suspicion.
  pure def hostRefusedGuard(s: Member, name: str): Rule = rule("host-refused-guard",
    s.settings.guards and s.held(name).state == "suspect" and s.belief(name).suspicion.refusedFirst != 0)

  /// DEPARTURE: a witness is a third member that answers the guard's question with a refusal, and it counts once.
  pure def independentWitness(s: Member, name: str, m: Message): Rule = rule("independent-witness",
    val u = s.belief(name).suspicion
    u.canvass != 0 and m.seq == u.canvass and m.refused and m.from != name and s.knows(m.from) and
      not(u.witnesses.contains(m.from)))

  /// DEPARTURE: a suspicion ends early only if the host has refused the guard for 1.1 s, and two witnesses, or one in a
  /// pool of 3.
  pure def killIsWitnessed(s: Member, name: str): Rule = rule("kill-is-witnessed",
    val u = s.belief(name).suspicion
    u.refusedLast >= u.refusedFirst + 1100 * 10^6 and s.poolSize() > 2 and
      u.witnesses.size() >= least(2, s.poolSize() - 2))
}
