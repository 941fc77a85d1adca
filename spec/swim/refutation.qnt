// A member's own incarnation (SWIM 4.2). Only the member raises it, so only the member can override an accusation.
module refutation {
  import member.* from "./member"

  /// `own` is the member's first claim about itself, and `kept` the incarnation on its disk.
  type Life = { settings: Settings, own: Claim, kept: int }

  pure def newMember(life: Life): Member = {
    settings: life.settings, own: { ...NO_BELIEF, claim: life.own, news: "must" }, kept: 0, outbid: 0, beliefs: Map(),
    largest: 1, health: 0, probe: NO_PROBE, silent: "", targets: [], relays: [], refuser: "",
    rival: { seq: 0, name: "", id: 0, acked: false },
  }

  pure def claimOwn(s: Member, c: Claim): Member = { ...s, own: { ...s.own, claim: c, news: "must" } }

  pure def raise(s: Member, incarnation: int): Member = s.claimOwn({ ...s.own.claim, incarnation: incarnation })

  /// A claim about this member's name may be true of another live node.
  pure def isRival(s: Member, c: Claim): bool =
    val own = s.own.claim
    c.name == own.name and c.isLive() and c.addr != own.addr and
      if (c.id == own.id) c.overrides(own) else c.id != 0 and own.id != 0

  // Actions.

  /// DEPARTURE: in the papers, a member that restarts is a new one.
  pure def start(s: Member, latest: int, life: Life): Outcome = guarded([newIncarnation(latest, life)], newMember(life))

  /// Being accused is a sign that this member is slow (Lifeguard IV-A).
  pure def refute(s: Member, latest: int, c: Claim): Outcome = guarded(
    [claimIsFalse(s, c), claimIsCredible(s, latest, c), failureIsFinal(s, c), claimIsNoRival(s, c)],
    val t = s.raise(c.incarnation + 1)
    if (c.state == "suspect" or c.state == "failed") t.addHealth(1) else t)

  /// DEPARTURE: the papers have no tags.
  pure def retag(s: Member, c: Claim): Outcome = guarded(
    [],
    s.claimOwn({ ...s.own.claim, tagged: c.tagged, tags: c.tags, patience: c.patience })
      .raise(s.own.claim.incarnation + 1))

  /// DEPARTURE: a member claims that it has left, and probes no more.
  pure def leave(s: Member): Outcome = guarded(
    [],
    { ...s.claimOwn({ ...s.own.claim, state: "left" }), probe: { ...s.probe, waiting: false, ends: 0, due: NEVER } })

  /// DEPARTURE: two live nodes with one name ask each other which was first. The winner may outbid the other.
  pure def meetRival(s: Member, c: Claim): Outcome = guarded([], { ...s, outbid: most(s.outbid, c.incarnation + 1) })

  /// The member takes the incarnation of `c`. That may or may not count as a refutation for its health.
  pure def outbid(s: Member, c: Claim): Outcome = guarded(
    [incarnationHasReason(s, c)],
    { ...s.raise(c.incarnation), health: -1 })

  // Rules.

  /// DEPARTURE: a member starts alive, and above the incarnation on its disk unless that one is not credible.
  pure def newIncarnation(latest: int, life: Life): Rule = rule("new-incarnation",
    life.own.state == "alive" and
      (life.own.incarnation > life.kept or life.kept == 0 or (latest != 0 and life.kept > latest)))

  /// A member refutes a claim about itself that overrides its own, or that ties with it and differs, and no other.
  /// (SWIM 4.2)
  /// A claim from before a restart can tie, if the incarnation on the disk was lost.
  pure def claimIsFalse(s: Member, c: Claim): Rule = rule("claim-is-false",
    val own = s.own.claim
    c.overrides(own) or
      (c.ties(own) and (c.addr != own.addr or ((c.state == "alive" or c.tagged) and c.tags != own.tags))))

  /// DEPARTURE: a claim that may be true of another live node with the same name need not be refuted.
  pure def claimIsNoRival(s: Member, c: Claim): Rule = rule("claim-is-no-rival", not(s.isRival(c)))

  /// A member raises its incarnation only to refute a claim, to change its tags, or to override a rival's claim.
  /// (SWIM 4.2)
  pure def incarnationHasReason(s: Member, c: Claim): Rule = rule("incarnation-has-reason",
    c.incarnation > s.own.claim.incarnation and c.incarnation <= s.outbid)
}
