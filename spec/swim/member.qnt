// Claims, messages, and the state of one member. Times are in nanoseconds, on the member's own clock.
module member {
  pure val NEVER = 9223372036854775807

  /// A claim says that a member is "alive", "suspect", "failed" or has "left", at one incarnation. The paper's word for
  /// "failed" is Confirm.
  type Claim = {
    name: str, state: str, incarnation: int,
    from: str,                       // the author
    id: int, addr: str,              // they tell two nodes with one name apart; an id of 0 is unknown
    scope: str,                      // the part of the pool that the name belongs to; an id is unique only within it
    tagged: bool, tags: str -> str,  // only "alive" must have tags
    patience: int,                   // how soon its tags ask for the member to be forgotten if it fails
    prune: bool,                     // with "left": hide the member at once
    age: int,                        // how long ago it failed or left
    void: bool,                      // it is malformed, or the driver keeps it out of this pool
  }

  pure val NO_CLAIM: Claim = { name: "", state: "unknown", incarnation: 0, from: "", id: 0, addr: "", tagged: false,
    tags: Map(), patience: 0, prune: false, age: 0, void: false, scope: "" }

  pure def isLive(c: Claim): bool = c.state == "alive" or c.state == "suspect"

  pure def isForced(c: Claim): bool = c.state == "left" and c.from != c.name

  pure def rank(c: Claim): int =
    if (c.state == "left" and c.prune) 5
    else Map("unknown" -> 0, "alive" -> 1, "suspect" -> 2, "failed" -> 3, "left" -> 4).get(c.state)

  /// The order of SWIM 4.2: a higher incarnation wins, and within one, suspect beats alive and failed beats both.
  /// DEPARTURE: a failure overrides only up to its own incarnation, so that a member can come back under its name.
  /// DEPARTURE: the id decides before the state, so that the claims about two nodes with one name do not mix.
  pure def overrides(a: Claim, b: Claim): bool =
    if (a.incarnation != b.incarnation) a.incarnation > b.incarnation
    else if (a.id != b.id) a.id > b.id
    else a.rank() > b.rank()

  pure def ties(a: Claim, b: Claim): bool = not(a.overrides(b) or b.overrides(a))

  /// Two claims are about one node, or about copies of it.
  pure def sameID(a: Claim, b: Claim): bool = a.id == b.id and a.scope == b.scope

  type Message = {
    kind: str,                       // Ping, PingReq, Ack, Nack, PushPull, PushPullReply or Other
    peer: str, from: str,            // the address that it comes from or goes to, and the sender's name
    seq: int,
    target: str, targetID: int,      // the member that a request is for or about
    addr: str,                       // where a PingReq wants it pinged; in a challenge, the sender's own address
    fromScope: str, targetScope: str,
    join: bool,                      // it is the push/pull of a new member, or the reply; a Ping is a challenge
    refused: bool,                   // a PingReq asks whether the target's host refuses connections; a Nack says so
    claims: List[Claim],             // piggybacked
    list: List[Claim],               // the members in a push/pull, or the claim that a PingReq wants confirmed
  }

  pure val NO_MESSAGE: Message = { kind: "", peer: "", from: "", seq: 0, target: "", targetID: 0, addr: "", join: false,
    refused: false, claims: [], list: [], fromScope: "", targetScope: "" }

  type Settings = {
    probeInterval: int, probeTimeout: int,
    indirectChecks: int, retransmitMult: int,                       // k of SWIM 3.1, and lambda of SWIM 4.1
    suspicionMult: int, suspicionMaxMult: int, confirmations: int,  // alpha, beta and K of Lifeguard IV-B
    maxHealth: int,                                                 // the highest multiplier of Lifeguard IV-A
    keepFailed: int, keepLeft: int,                                 // how long a member that is gone stays in the list
    maxMembers: int,                                                // 0: the list has no bound
    // The switches of ../../swim/rules.go.
    suspicion: bool, smoothSuspicion: bool, rejoin: bool, piggyback: bool, buddy: bool, nacks: bool, refusals: bool,
    guards: bool, pauses: bool,
  }

  /// What a member has gathered against one incarnation of another.
  type Suspicion = {
    min: int, max: int, expected: int,       // Min, Max and K
    authors: List[str],                      // the first is the accuser, and each other one has confirmed
    reported: bool,                          // the real member has named a deadline for it
    refusedFirst: int, refusedLast: int,     // when the suspect's host has refused this member; 0: never
    canvass: int, witnesses: Set[str],       // the seq of the question whether it refuses others too, and who says so
  }

  pure val NO_SUSPICION: Suspicion = { min: 0, max: 0, expected: 0, authors: [], reported: false, refusedFirst: 0,
    refusedLast: 0, canvass: 0, witnesses: Set() }

  type Belief = {
    claim: Claim,
    since: int,       // when the suspicion began, or when the member went
    deadline: int,    // of a suspicion or a forced leave; 0: none
    patience: int,    // of the last tags that are known
    suspicion: Suspicion,
    told: str,        // the last event that the driver got
    news: str,        // in this step it has changed, and "may" or "must" be queued for gossip
    turn: int,        // the number of its next transmission; 0: it is not queued; -1: unknown
    quiet: bool,      // it need not have replaced an older claim in the queue
  }

  pure val NO_BELIEF: Belief = { claim: NO_CLAIM, since: 0, deadline: 0, patience: 0, suspicion: NO_SUSPICION,
    told: "unknown", news: "", turn: 0, quiet: false }

  /// The probe of the last protocol period.
  type Probe = {
    target: str, seq: int, repeatSeq: int, waiting: bool,
    timeout: int,                  // of the direct ping
    ends: int,                     // of the period; 0: it has ended
    due: int,                      // the next period begins no later
    asked: bool, refused: bool,    // the helpers were; the target's host has
    helpers: int, nacks: int,
  }

  pure val NO_PROBE: Probe = { target: "", seq: 0, repeatSeq: 0, waiting: false, timeout: 0, ends: 0, due: NEVER,
    asked: false, refused: false, helpers: 0, nacks: 0 }

  /// A ping that this member has sent for another one, its origin. That may ask whether `dialed` refuses.
  type Relay = { seq: int, theirs: int, origin: str, nackAt: int, expires: int, dialed: str }

  /// The node that this member has challenged last.
  type Rival = { seq: int, name: str, id: int, acked: bool }

  type Member = {
    settings: Settings,
    own: Belief,
    kept: int,                  // its incarnation after the last step
    outbid: int,                // the incarnation that overrides all other nodes with its name
    rival: Rival,
    beliefs: str -> Belief,     // about the others
    largest: int,               // of all sizes of the pool so far
    health: int,                // Lifeguard's local health multiplier; -1: unknown
    probe: Probe,
    silent: str,                // has failed a probe, and is yet to be accused
    targets: List[str],         // of the last n-1 probes, since the list last changed
    relays: List[Relay],
    refuser: str,               // the last address that refused a connection
  }

  type Rule = { name: str, holds: bool }

  /// An action is enabled if no rule is `broken`, and only then does `next` count. A violation names the first one.
  type Outcome = { broken: List[str], next: Member }

  pure def rule(name: str, holds: bool): Rule = { name: name, holds: holds }

  pure def guarded(rules: List[Rule], effect: Member): Outcome =
    { broken: rules.foldl([], (names, r) => if (r.holds) names else names.append(r.name)), next: effect }

  pure def least(a: int, b: int): int = if (a < b) a else b

  pure def most(a: int, b: int): int = if (a > b) a else b

  pure def some(list: List[a], holds: a => bool): bool = list.select(holds).length() > 0

  pure def has(list: List[str], name: str): bool = list.some(n => n == name)

  // What several topics need to know of a member.

  pure def me(s: Member): str = s.own.claim.name

  pure def belief(s: Member, name: str): Belief =
    if (name == s.me()) s.own else if (s.beliefs.keys().contains(name)) s.beliefs.get(name) else NO_BELIEF

  pure def held(s: Member, name: str): Claim = s.belief(name).claim

  pure def update(s: Member, name: str, b: Belief): Member =
    if (name == s.me()) { ...s, own: b } else { ...s, beliefs: s.beliefs.put(name, b) }

  /// A member that is forced to leave is present until its deadline.
  pure def isPresent(b: Belief): bool = b.claim.isLive() or b.deadline != 0

  pure def knows(s: Member, name: str): bool = name != s.me() and s.belief(name).isPresent()

  /// This is n of the papers.
  pure def poolSize(s: Member): int = 1 + s.beliefs.keys().filter(name => s.knows(name)).size()

  pure def isLeaving(s: Member): bool = s.own.claim.state == "left"

  pure def addHealth(s: Member, delta: int): Member =
    { ...s, health: least(most(s.health + delta, 0), s.settings.maxHealth) }

  /// The round of probes begins anew when a member comes or goes.
  pure def changeList(s: Member, beliefs: str -> Belief): Member =
    val t = { ...s, beliefs: beliefs }
    val sameRound = t.poolSize() == s.poolSize() and beliefs.keys().subseteq(s.beliefs.keys())
    { ...t, largest: most(s.largest, t.poolSize()), targets: if (sameRound) s.targets else [] }

  /// log10(n+1), rounded up.
  pure def digits(n: int): int = if (n < 10) 1 else 2

  pure val ONE = 10^12

  /// log10(n), in parts of ONE.
  pure def log10(n: int): int = [
    0, 301029995664, 477121254720, 602059991328, 698970004336, 778151250384, 845098040014, 903089986992, 954242509439,
    1000000000000, 1041392685158, 1079181246048, 1113943352307, 1146128035678, 1176091259056, 1204119982656
  ][least(most(n, 1), 16) - 1]

  // Two rules that claims about the member itself and about others have in common.

  /// DEPARTURE: a claim counts only if it is well-formed, of this pool, and its incarnation one that the clock allows.
  /// The bound, `latest`, grows with the clock. So there is always a higher incarnation to refute a forged claim with.
  pure def claimIsCredible(s: Member, latest: int, c: Claim): Rule = rule("claim-is-credible",
    not(c.void) and
      (latest == 0 or c.incarnation <= latest or (c.name == s.me() and c.incarnation <= s.own.claim.incarnation)))

  /// Unless members may rejoin, no incarnation overrides a failure, and a member does not refute its own. (SWIM 4.2)
  pure def failureIsFinal(s: Member, c: Claim): Rule = rule("failure-is-final",
    s.settings.rejoin or
      if (c.name == s.me()) c.state != "failed" or s.isLeaving()
      else s.held(c.name).state != "failed" or c.state == "left")
}
