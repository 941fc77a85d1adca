// A name is not a node. DEPARTURE: in the papers it is, so all of this file is an addition.
//
// Names and addresses change hands, and a copy of a disk has the id of its original. A probe asks for a name. Two other
// pings ask for a node, by its id: a challenge of a rival, and an inquiry whether a claim is true.
module identity {
  import member.* from "./member"

  pure def namesOtherID(s: Member, m: Message): bool = m.targetID != 0 and m.targetID != s.own.claim.id

  pure def mustDeny(s: Member, m: Message): bool =
    m.kind == "Ping" and not(m.join) and m.target == s.me() and s.namesOtherID(m)

  // Actions.

  /// The member asks whether a node with its name or its id is really at an address.
  pure def challenge(s: Member, m: Message): Outcome = guarded(
    [challengeNamesRival(s, m), challengeNamesSender(s, m)],
    { ...s, rival: { seq: m.seq, name: m.target, id: m.targetID, acked: false } })

  pure def hearRival(s: Member, m: Message): Outcome = guarded(
    [ackIsFromRival(s, m)],
    { ...s, rival: { ...s.rival, acked: true } })

  /// The member stops for good. Which of two rivals does so is not specified.
  pure def giveWay(s: Member): Outcome = guarded([rivalHasAcked(s)], s)

  // Rules for the member that asks.

  /// A challenge names the id that it asks about. That node has this member's name, or its id within its scope.
  pure def challengeNamesRival(s: Member, m: Message): Rule = rule("challenge-names-rival",
    (m.targetID == s.own.claim.id and m.targetScope == s.own.claim.scope) or (m.targetID != 0 and m.target == s.me()))

  /// A challenge has its sender's address, so that the sender recognizes it if it comes back.
  pure def challengeNamesSender(s: Member, m: Message): Rule = rule("challenge-names-sender",
    m.addr == s.own.claim.addr)

  /// An ack is the rival's if it has the sequence number of the challenge, and its list shows no other id.
  pure def ackIsFromRival(s: Member, m: Message): Rule = rule("ack-is-from-rival",
    s.rival.name != "" and m.seq == s.rival.seq and
      not(m.list.some(c => c.name == s.rival.name and s.rival.id != 0 and c.id != s.rival.id)))

  /// A member stops only for a rival that has acked its challenge.
  pure def rivalHasAcked(s: Member): Rule = rule("rival-has-acked", s.rival.acked)

  // Rules for the member that is asked. Their actions are in responses.qnt.

  /// Only the node with the id that a ping names acks it.
  pure def pingNamesID(s: Member, cause: Message): Rule = rule("ping-names-id", not(s.namesOtherID(cause)))

  /// A member acks neither its own challenge, nor one from another scope.
  pure def challengeIsFromRival(s: Member, cause: Message): Rule = rule("challenge-is-from-rival",
    not(cause.join) or (cause.addr != s.own.claim.addr and cause.fromScope == s.own.claim.scope))

  /// A member nacks only an inquiry about its name with another id, and shows its own claim.
  pure def denialShowsID(s: Member, m: Message, cause: Message): Rule = rule("denial-shows-id",
    s.mustDeny(cause) and m.claims.some(c => c.name == s.me() and c.id == s.own.claim.id))

  /// A member nacks each inquiry about its name with another id, because silence would prove that the name is gone.
  pure def denialIsDue(s: Member, cause: Message): Rule = rule("denial-is-due", not(s.mustDeny(cause)))

  /// A helper's ping names the id that the ping-req names.
  pure def relayNamesID(m: Message, cause: Message): Rule = rule("relay-names-id", m.targetID == cause.targetID)
}
