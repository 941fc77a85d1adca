// Messages, the state of one server, and the form of its rules and actions. All times are on the server's own clock.
module server {
  import log.* from "./log"

  /// Each kind of message uses a few of the fields.
  ///
  ///     PreVote, PreVoteReply        thesis 9.6
  ///     Vote, VoteReply              RequestVote, in figure 2 of the paper
  ///     Append, AppendReply          AppendEntries there; without entries it is a heartbeat
  ///     Snapshot, SnapshotReply      InstallSnapshot, in figure 13
  ///     TimeoutNow                   thesis 3.10
  ///     ReadIndex, ReadIndexReply    thesis 6.4
  ///     Witness                      only carries testimony: see witness.qnt
  type Message = {
    kind: str,
    from: str,
    to: str,
    // The sender's term. A PreVote and its grant have the term that the pre-candidate would campaign in.
    term: int,
    // The entries of an Append, or a snapshot. In a PreVote or a Vote, `base` is the sender's last entry.
    log: Log,
    commit: int,
    reject: bool,
    // The last entry that a response acknowledges, or the index in a ReadIndexReply.
    index: int,
    // The leader's time, and its newest round of heartbeats. A response echoes both.
    sentAt: int,
    round: int,
    // The leader is handing over, or it has asked for this Vote.
    transfer: bool,
    // In an Append, a Snapshot or a ReadIndexReply: the receiver is no voter, so its log may be empty.
    newcomer: bool,
    // In a response: the sender has lost its log. In a request: the sender counts on the log of another machine.
    lost: bool,
    // These name a ReadIndex and its response, and say whether the leader may answer from its lease.
    readID: int,
    lease: bool,
  }

  /// It stands in where no message causes an action.
  pure val NO_MESSAGE: Message = {
    kind: "", from: "", to: "", term: 0, log: NO_LOG, commit: 0, reject: false, index: 0, sentAt: 0, round: 0,
    transfer: false, newcomer: false, lost: false, readID: 0, lease: false,
  }

  pure def asksForVote(m: Message): bool = m.kind == "PreVote" or m.kind == "Vote"

  /// The constants of a server. With all extensions off, it is the Raft of figure 2.
  type Settings = {
    electionTimeout: int, // the shortest one
    leaseTimeout: int,    // how long a follower's promise lasts; 0: there are no leases
    driftPercent: int,    // how much faster one clock may run than another
    preVote: bool,
    sticky: bool,         // removed servers cannot raise the term
    checkQuorum: bool,
    exact: bool,          // a trace has each input as a step of its own, so it shows what the server has left undone
  }

  pure val NO_SETTINGS: Settings = {
    electionTimeout: 0, leaseTimeout: 0, driftPercent: 0,
    preVote: false, sticky: false, checkQuorum: false, exact: false,
  }

  /// A lease leaves out the part of a promise that a faster clock may already have counted (thesis 6.4.1).
  pure def leaseLength(c: Settings): int = c.leaseTimeout * (100 - c.driftPercent) / 100

  /// The persistent state of figure 2, or a write of it. A write has the entries that replace those behind its base.
  type Disk = { term: int, vote: str, log: Log, admittedAt: Point, commit: int, stateless: bool, rolledBack: bool }

  /// What the server knows of its disk at one moment: `last` is how much of its present log is there.
  type Mark = { term: int, vote: str, last: int, rolledBack: bool }

  /// What a response echoes, for leases and reads.
  type Stamp = { sentAt: int, round: int }

  /// A snapshot that the leader of a term has sent.
  type Offer = { snapshot: Log, term: int }

  /// A follower's side of a lease. See terms.qnt.
  type Promise = {
    length: int,
    until: int,
    // The newest message that has asked for it.
    term: int,
    sentAt: int,
    // Until then the server may be bound by a promise from before its restart.
    unknownUntil: int,
  }

  /// What a leader knows of a follower in this term.
  type Peer = {
    matched: int, // matchIndex of figure 2
    echo: int,    // the newest `sentAt` that it has echoed; -1: none
    round: int,   // the newest `round` that it has echoed
    // The times of the last message to it, and from it.
    sentAt: int,
    heardAt: int,
  }

  /// A linearizable read. `from` is the follower that has asked for it, or any other word for a local one. With
  /// `lease`, the leader's lease may confirm it. In an answer, `index` is what must be applied before the read.
  type Read = { from: str, id: int, lease: bool, index: int }

  /// A read that has no answer yet.
  type OpenRead = {
    from: str,
    id: int,
    lease: bool,
    // The server's newest round, and the number of its questions, when the read began.
    round: int,
    asked: int,
    confirmed: bool,
    floor: int, // the lowest index that may answer it
  }

  /// A ReadIndex that a follower has sent. `number` counts from 1, and is 0 if it is from before a restart.
  type Question = { number: int, lease: bool }

  type Server = {
    id: str,
    settings: Settings,

    // Figure 2. An empty `vote` or `leader` means none.
    role: str,             // "follower", "pre-candidate", "candidate" or "leader"
    term: int,
    vote: str,
    leader: str,
    log: Log,
    commit: int,
    applied: int,
    forming: bool,         // it is one of a cluster's first voters, so an empty log is no sign of a lost disk
    stateless: bool,       // it applies no entries until it has a snapshot

    disk: Mark,            // what is durable
    writes: List[Mark],    // what is on its way to the disk, oldest first
    written: int,          // the last entry that is on the disk or on its way
    earlierCommit: int,    // the highest commit index of its earlier lives on this disk

    timer: int,            // the end of the election timeout, as last reported
    timerMayRestart: bool, // since that report
    timerMustRestart: bool,
    votes: Set[str],       // that others have granted in this campaign
    orderedBefore: int,    // a leader has ordered this campaign before that time of its own; 0: none has
    countedOn: bool,       // as a nonvoter it has refused an older log, and has heard no leader since

    // As a follower.
    matched: int,          // the log equals that of this term's leader up to here
    asked: Stamp,          // the newest of this term's leader
    learned: int,          // a leader has said that the log is committed up to here
    offers: List[Offer],
    installing: Point,     // the snapshot that is replacing the log on the disk
    admission: int,        // the ID of an empty server's question; 0: none is open
    admitter: str,         // the leader that has answered it
    grantedAt: Point,      // the last entry that was committed then
    admittedAt: Point,     // the same for the admission with which the log began; it is persistent
    promise: Promise,
    heardAt: int,          // the time of the last reason to believe in a leader

    // As a witness, and before one. See witness.qnt.
    witnessed: str -> Point, // the newest that it has heard or told of each server
    rolledBack: bool,      // it knows that its disk went back
    dropped: int,          // the first of the entries that it has dropped for that reason; 0: none

    // As a leader.
    termStart: int,        // the index of this term's first entry; 0: the server has not led in this term
    peers: str -> Peer,
    graceEnds: int,        // until then it need not have reached its followers
    round: int,            // the newest that it has sent
    lease: int,            // how long one lasts
    leaseFrom: int,        // messages that were sent earlier grant no lease
    handingOver: bool,

    reads: List[OpenRead],
    questions: int -> Question, // by their IDs; a real server forgets them at a restart, the specification does not
  }

  pure val NO_MARK: Mark = { term: 0, vote: "", last: 0, rolledBack: false }
  pure val NO_STAMP: Stamp = { sentAt: 0, round: 0 }

  /// A server that has never started. Its first action is restart.
  pure def newServer(id: str): Server = {
    id: id, settings: NO_SETTINGS,
    role: "follower", term: 0, vote: "", leader: "", log: NO_LOG, commit: 0, applied: 0, forming: false, stateless: false,
    disk: NO_MARK, writes: [], written: 0, earlierCommit: 0,
    timer: 0, timerMayRestart: false, timerMustRestart: false, votes: Set(), orderedBefore: 0, countedOn: false,
    matched: 0, asked: NO_STAMP, learned: 0, offers: [], installing: NO_POINT,
    admission: 0, admitter: "", grantedAt: NO_POINT, admittedAt: NO_POINT,
    heardAt: 0, promise: { length: 0, until: 0, term: 0, sentAt: 0, unknownUntil: 0 },
    witnessed: Map(), rolledBack: false, dropped: 0,
    termStart: 0, peers: Map(), graceEnds: 0, round: 0, lease: 0, leaseFrom: 0, handingOver: false,
    reads: [], questions: Map(),
  }

  // Rules and actions.

  type Rule = { name: str, holds: bool }

  /// An action is enabled if no rule is `broken`, and only then does `next` count. A violation names the first one.
  type Outcome = { broken: List[str], next: Server }

  pure def rule(name: str, holds: bool): Rule = { name: name, holds: holds }

  pure def guarded(rules: List[Rule], effect: Server): Outcome =
    { broken: rules.foldl([], (names, r) => if (r.holds) names else names.append(r.name)), next: effect }

  pure def isEnabled(o: Outcome): bool = o.broken == []

  // What several topics need to know of a server.

  pure def last(s: Server): int = s.log.lastIndex()

  pure def voters(s: Server): Set[str] = s.log.newest().allVoters()

  pure def hasMember(s: Server, id: str): bool = s.log.newest().members().contains(id)

  /// Whether a majority of the newest configuration's voters have a property. The server itself counts only if it is
  /// one of them (thesis 4.2.2).
  pure def quorum(s: Server, counts: str => bool): bool =
    val c = s.log.newest()
    c.voters.hasMajority(counts) and (c.outgoing == Set() or c.outgoing.hasMajority(counts))

  pure def hasMajority(ids: Set[str], counts: str => bool): bool = 2 * ids.filter(counts).size() > ids.size()

  pure def isSoleVoter(s: Server): bool = s.log.newest().voters == Set(s.id) and s.log.newest().outgoing == Set()

  /// The voters of the committed configuration and of all later ones, since any of them may last.
  pure def possibleVoters(s: Server): Set[str] =
    s.log.configs.foldl(Set(), (older, c) => if (c.index <= s.commit) c.allVoters() else older.union(c.allVoters()))

  pure def mayBeVoter(s: Server, id: str): bool = id.in(s.possibleVoters())

  pure def peer(s: Server, id: str): Peer =
    if (s.peers.keys().contains(id)) s.peers.get(id) else { matched: 0, echo: -1, round: 0, sentAt: 0, heardAt: 0 }

  pure def contradictsCommitted(s: Server, entries: Log): bool =
    val at = s.log.conflict(entries)
    at > 0 and at <= s.commit

  pure def needsAdmission(s: Server, m: Message): bool =
    s.admitter != m.from and (s.rolledBack or s.last() == 0 and not(s.forming) and m.log.lastIndex() > 0)

  /// A stateless server neither applies entries nor sends a snapshot. See stateless.qnt.
  pure def hasState(s: Server): Rule = rule("has-state", not(s.stateless))

  // What several actions do to it.

  /// A new role ends what belonged to the last one.
  pure def become(s: Server, role: str): Server = {
    ...s, role: role, leader: "", votes: Set(), orderedBefore: 0, timerMayRestart: true,
    peers: Map(), leaseFrom: 0, graceEnds: 0, handingOver: false,
  }

  pure def enterTerm(s: Server, term: int): Server =
    { ...s.become("follower"), term: term, vote: "", matched: 0, asked: NO_STAMP, termStart: 0, round: 0 }

  pure def restartTimer(s: Server): Server = { ...s, timerMayRestart: true, timerMustRestart: true }

  /// A leader gets an election timeout to reach its followers.
  pure def beginGrace(s: Server, now: int): Server =
    { ...s, graceEnds: max(s.graceEnds, now + s.settings.electionTimeout) }

  pure def commitTo(s: Server, index: int): Server = {
    ...s, commit: index, learned: max(s.learned, index), offers: s.offers.select(o => o.snapshot.base.index > index),
  }

  pure def mapList(list: List[a], f: a => a): List[a] = list.foldl([], (mapped, e) => mapped.append(f(e)))
}
