// How a member answers the probes of others, and helps with them (SWIM 3.1). `m` is the message that it sends, and
// `cause` the one that it has received.
module responses {
  import member.* from "./member"
  import identity.* from "./identity"
  import probes.* from "./probes"

  pure val MAX_RELAYS = 256

  /// The positions of the relays that the nack may be for.
  pure def nackedBy(s: Member, now: int, m: Message): List[int] = range(0, s.relays.length()).select(i =>
    val r = s.relays[i]
    r.theirs == m.seq and r.origin == m.peer and r.nackAt != NEVER and
      if (m.refused) r.dialed != "" and r.dialed == s.refuser else now >= r.nackAt)

  // Actions.

  pure def sendAck(s: Member, m: Message, cause: Message): Outcome = guarded(
    [pingNamesMember(s, cause), pingNamesID(s, cause), challengeIsFromRival(s, cause), ackEchoesPing(m, cause)],
    s)

  /// DEPARTURE: the member sends a nack for an inquiry about another node of its name.
  pure def denyID(s: Member, m: Message, cause: Message): Outcome = guarded(
    [denialShowsID(s, m, cause), ackEchoesPing(m, cause)],
    s)

  /// The member pings the target of a ping-req. A nack is due at 80 % of the timeout (Lifeguard IV-A).
  /// DEPARTURE: or of the rest of the origin's period, if that is shorter. One that wants a claim confirmed gets none.
  pure def relayPing(s: Member, now: int, m: Message, cause: Message): Outcome = guarded(
    [freshSequence(s, m), relayNamesID(m, cause)],
    val wait = least(s.settings.probeTimeout, s.settings.probeInterval - s.settings.probeTimeout) * 4 / 5
    val dials = cause.refused and s.knows(cause.target) and s.held(cause.target).addr == cause.addr
    {
      ...s, relays: s.relays.append({ seq: m.seq, theirs: cause.seq, origin: cause.peer,
        nackAt: if (s.settings.nacks and cause.list == []) now + wait else NEVER,
        expires: now + s.settings.probeTimeout, dialed: if (dials) cause.addr else "" }),
    })

  /// This also forwards the nack of denyID.
  pure def forwardAck(s: Member, m: Message, cause: Message): Outcome = guarded(
    [answersRelay(s, m, cause)],
    { ...s, relays: s.relays.select(r => r.seq != cause.seq) })

  pure def sendNack(s: Member, now: int, m: Message): Outcome = guarded(
    [nackHasReason(s, now, m)],
    val at = s.nackedBy(now, m)
    if (at == []) s else { ...s, relays: s.relays.replaceAt(at[0], { ...s.relays[at[0]], nackAt: NEVER }) })

  /// The member forgets its oldest relay.
  pure def endRelay(s: Member, now: int, ticked: bool): Outcome = guarded(
    [relayHasExpired(s, now), nackIsDue(s, now, ticked)],
    if (s.relays == []) s else { ...s, relays: s.relays.tail() })

  /// The member leaves a Ping, a PingReq, an Ack or a Nack without a response.
  pure def ignore(s: Member, cause: Message): Outcome = guarded(
    [ackIsDue(s, cause), denialIsDue(s, cause), relayIsDue(s, cause), forwardingIsDue(s, cause)],
    s)

  // Rules.

  /// DEPARTURE: a member acks only a ping that names it, because another member may have had its address before.
  pure def pingNamesMember(s: Member, cause: Message): Rule = rule("ping-names-member",
    cause.kind == "Ping" and cause.target == s.me())

  /// An ack goes to the sender of the ping, with its sequence number. (SWIM 3.1)
  pure def ackEchoesPing(m: Message, cause: Message): Rule = rule("ack-echoes-ping",
    m.seq == cause.seq and m.peer == cause.peer)

  /// A helper forwards only the response to its own ping, once, with the sequence number of the member that asked.
  /// (SWIM 3.1)
  pure def answersRelay(s: Member, m: Message, cause: Message): Rule = rule("answers-relay",
    m.kind == cause.kind and s.relays.some(r => r.seq == cause.seq and r.theirs == m.seq and r.origin == m.peer))

  /// A helper nacks once, if its ping has no ack after 80 % of the timeout, or the target's host refuses it.
  /// (Lifeguard IV-A)
  pure def nackHasReason(s: Member, now: int, m: Message): Rule = rule("nack-has-reason", s.nackedBy(now, m) != [])

  /// A helper waits for the ack until the timeout. (SWIM 3.1)
  pure def relayHasExpired(s: Member, now: int): Rule = rule("relay-has-expired",
    s.relays != [] and now >= s.relays[0].expires and not(s.isLeaving()))

  /// A helper that gets no ack in time sends a nack. (Lifeguard IV-A)
  pure def nackIsDue(s: Member, now: int, ticked: bool): Rule = rule("nack-is-due",
    not(ticked) or s.isLeaving() or not(s.relays.some(r => now >= r.nackAt)))

  /// A member acks each ping that is meant for it, whatever it believes of the sender. (SWIM 3.1)
  pure def ackIsDue(s: Member, cause: Message): Rule = rule("ack-is-due",
    not(pingNamesMember(s, cause).holds and pingNamesID(s, cause).holds and challengeIsFromRival(s, cause).holds))

  /// A member pings the target of each ping-req, unless too many wait. (SWIM 3.1)
  pure def relayIsDue(s: Member, cause: Message): Rule = rule("relay-is-due",
    cause.kind != "PingReq" or s.relays.length() >= MAX_RELAYS)

  /// A helper forwards the response to its ping. (SWIM 3.1)
  pure def forwardingIsDue(s: Member, cause: Message): Rule = rule("forwarding-is-due",
    (cause.kind != "Ack" and cause.kind != "Nack") or s.isLeaving() or not(s.relays.some(r => r.seq == cause.seq)))
}
