// One way to drive a server by the actions of ../raft.qnt, with a disk and a clock.
//
// The machine has no caution of its own. It attempts whatever might fit an input, and leaves it to the rules to refuse.
// So a rule that is too weak shows as harm in cluster.qnt.
module machine {
  import raft.* from "../raft"

  /// The arguments of any action. Each action uses one or two of them.
  type Args = {
    m: Message, request: Message, index: int, point: Point, log: Log, config: Config, disk: Disk, settings: Settings,
    read: Read,
  }

  /// An action that was attempted, with the rules that it broke.
  type Attempt = { name: str, now: int, args: Args, broken: List[str], taken: bool }

  type Machine = {
    server: Server,
    clock: int,
    starts: int,
    without: Set[str],      // rules that are left out, to show the harm
    disk: Disk,
    writes: List[Disk],     // what the disk will hold after each write that is on its way
    held: List[Message],    // they may have to wait for the disk
    // Since the cluster last looked:
    sent: List[Message],
    answers: Set[Read],
    // In this step of the cluster. A test gives them to the judge in Go.
    attempts: List[Attempt],
  }

  pure val SETTINGS: Settings = {
    electionTimeout: 200, leaseTimeout: 100, driftPercent: 10,
    preVote: true, sticky: true, checkQuorum: true, exact: true,
  }
  pure val EMPTY_DISK: Disk = { term: 0, vote: "", log: NO_LOG, admittedAt: NO_POINT }
  pure val NO_ARGS: Args = {
    m: NO_MESSAGE, request: NO_MESSAGE, index: 0, point: NO_POINT, log: NO_LOG, config: NO_CONFIG, disk: EMPTY_DISK,
    settings: SETTINGS, read: { from: "", id: 0, lease: false, index: 0 },
  }

  pure def perform(s: Server, now: int, name: str, a: Args): Outcome =
    if (name == "restart") restart(s, now, a.disk, a.settings)
    else if (name == "loseDisk") loseDisk(s)
    else if (name == "write") write(s, a.disk)
    else if (name == "sync") sync(s)
    else if (name == "apply") apply(s, a.log)
    else if (name == "adoptTerm") adoptTerm(s, now, a.m)
    else if (name == "hearLeader") hearLeader(s, now, a.m)
    else if (name == "stepDown") stepDown(s)
    else if (name == "sendRejection") sendRejection(s, a.m)
    else if (name == "preCampaign") preCampaign(s, now)
    else if (name == "campaign") campaign(s, now, a.m)
    else if (name == "requestPreVote") requestPreVote(s, a.m)
    else if (name == "requestVote") requestVote(s, a.m)
    else if (name == "grantPreVote") grantPreVote(s, now, a.m)
    else if (name == "grantVote") grantVote(s, now, a.m)
    else if (name == "sendPreVote") sendPreVote(s, a.m, a.request)
    else if (name == "sendVote") sendVote(s, a.m)
    else if (name == "countVote") countVote(s, a.m)
    else if (name == "lead") lead(s, now)
    else if (name == "propose") propose(s, a.log, a.index)
    else if (name == "change") change(s, now, a.config)
    else if (name == "replicate") replicate(s, now, a.m)
    else if (name == "sendSnapshot") sendSnapshot(s, now, a.m)
    else if (name == "handOver") handOver(s, now, a.m)
    else if (name == "countResponse") countResponse(s, now, a.m)
    else if (name == "commit") commit(s, a.index)
    else if (name == "sendReadIndex") sendReadIndex(s, a.m)
    else if (name == "askAdmission") askAdmission(s, a.m)
    else if (name == "admit") admit(s, a.m)
    else if (name == "appendEntries") appendEntries(s, a.m)
    else if (name == "acknowledge") acknowledge(s, a.m)
    else if (name == "learnCommit") learnCommit(s, a.index)
    else if (name == "receiveSnapshot") receiveSnapshot(s, a.m)
    else if (name == "beginInstall") beginInstall(s, a.point)
    else if (name == "abandonInstall") abandonInstall(s)
    else if (name == "install") install(s, a.point)
    else if (name == "beginRead") beginRead(s, a.read)
    else if (name == "confirmRead") confirmRead(s, now, a.read)
    else if (name == "askLeader") askLeader(s, a.m)
    else if (name == "takeReadIndex") takeReadIndex(s, a.m, a.read)
    else if (name == "answerRead") answerRead(s, a.read)
    else if (name == "jumpClock") jumpClock(s, now)
    else { broken: ["there is no such action"], next: s }

  /// The machine takes the action, unless a rule refuses it.
  pure def attempt(x: Machine, name: str, a: Args): Machine =
    val o = perform(x.server, x.clock, name, a)
    val taken = o.broken.select(r => not(r.in(x.without))) == []
    {
      ...x, server: if (taken) o.next else x.server,
      attempts: x.attempts.append({ name: name, now: x.clock, args: a, broken: o.broken, taken: taken }),
    }

  /// Whether the last attempt was taken.
  pure def took(x: Machine): bool = x.attempts[x.attempts.length() - 1].taken

  pure def attemptOn(x: Machine, name: str, m: Message): Machine = x.attempt(name, { ...NO_ARGS, m: m })

  pure def sendIfTaken(x: Machine, m: Message): Machine = if (x.took()) { ...x, sent: x.sent.append(m) } else x

  pure def send(x: Machine, name: str, m: Message): Machine = x.attemptOn(name, m).sendIfTaken(m)

  pure def hold(x: Machine, m: Message): Machine = { ...x, held: x.held.append(m) }

  pure def message(s: Server, kind: str, receiver: str): Message =
    { ...NO_MESSAGE, kind: kind, from: s.id, to: receiver, term: s.term }

  pure def response(s: Server, kind: str, request: Message): Message =
    val m = s.message(kind, request.from)
    if (request.term == s.term) { ...m, sentAt: request.sentAt, round: request.round } else { ...m, sentAt: -1 }

  // The disk.

  pure def start(x: Machine, disk: Disk): Machine =
    { ...x, starts: x.starts + 1, disk: disk, writes: [], held: [] }.attempt("restart", { ...NO_ARGS, disk: disk })

  pure def newMachine(id: str, disk: Disk, without: Set[str]): Machine = start({
    server: newServer(id), clock: 0, starts: 0, without: without, disk: disk, writes: [], held: [], sent: [],
    answers: Set(), attempts: [],
  }, disk)

  /// The machine crashes, and starts again. With `compact`, a snapshot of the state machine has replaced its entries.
  pure def reboot(x: Machine, compact: bool): Machine =
    val log = x.disk.log
    val applied = x.server.applied
    x.start(if (compact) { ...x.disk, log: log.snapshotAt(applied).extended(log) } else x.disk)

  pure def wipe(x: Machine): Machine = x.attempt("loseDisk", NO_ARGS).start(EMPTY_DISK)

  /// The machine begins to write what has changed.
  pure def persist(x: Machine): Machine =
    val s = x.server
    val state = { term: s.term, vote: s.vote, log: s.log, admittedAt: s.admittedAt }
    if (state == x.writes.foldl(x.disk, (_, w) => w)) x
    else { ...x, writes: x.writes.append(state) }
      .attempt("write", { ...NO_ARGS, disk: { ...state, log: s.log.behind(s.written) } })

  pure def syncOne(x: Machine): Machine =
    if (x.writes == []) x else { ...x.attempt("sync", NO_ARGS), disk: x.writes.head(), writes: x.writes.tail() }

  /// The machine sends what it has held back. What the rules refuse may wait as long as the disk is busy.
  pure def release(x: Machine): Machine =
    x.held.foldl({ ...x, held: [] }, (y, m) =>
      val name = if (m.kind == "Vote") "requestVote" else if (m.kind == "VoteReply") "sendVote" else "acknowledge"
      val tried = y.send(name, m)
      if (tried.took() or x.writes == []) tried else tried.hold(m))

  /// An installation ends, or the next one begins. Neither overlaps with other writes.
  pure def workOnSnapshot(x: Machine): Machine =
    val s = x.server
    if (x.writes != [] or s.offers == [] and s.installing == NO_POINT) x
    else if (s.installing == NO_POINT) x.attempt("beginInstall", { ...NO_ARGS, point: s.offers.head().snapshot.base })
    else {
      val y = x.attempt("install", { ...NO_ARGS, point: s.installing })
      if (y.took()) { ...y, disk: { ...y.disk, log: y.server.log } } else y.attempt("abandonInstall", NO_ARGS)
    }

  // Elections.

  pure def voteRequest(s: Server, kind: str, voter: str): Message =
    { ...s.message(kind, voter), log: { ...NO_LOG, base: s.log.lastPoint() } }

  pure def otherVoters(s: Server): Set[str] = s.voters().exclude(Set(s.id))

  pure def startCampaign(x: Machine, order: Message): Machine =
    val y = x.attemptOn("campaign", order)
    if (not(y.took())) y
    else y.server.otherVoters().fold(y, (z, id) =>
      z.hold({ ...z.server.voteRequest("Vote", id), transfer: order.transfer, sentAt: order.sentAt }))

  pure def timeOut(x: Machine): Machine =
    val y = x.attempt("preCampaign", NO_ARGS)
    if (not(y.took())) y
    else y.server.otherVoters()
      .fold(y, (z, id) => z.send("requestPreVote", { ...z.server.voteRequest("PreVote", id), term: z.server.term + 1 }))
      .startCampaign(NO_MESSAGE)

  // Leading.

  pure def proposeOne(x: Machine): Machine =
    val s = x.server
    x.attempt("propose", { ...NO_ARGS, log: s.log.filled(s.last() + 1, s.term), index: s.last() + 1 })

  /// A stranger becomes a nonvoter, a nonvoter a voter, and a voter a nonvoter. With `remove`, a member leaves.
  pure def changeMember(x: Machine, id: str, remove: bool): Machine =
    val c = x.server.log.newest()
    val rest = { index: 0, voters: c.voters.exclude(Set(id)), nonvoters: c.nonvoters.exclude(Set(id)) }
    x.attempt("change", { ...NO_ARGS, config:
      if (remove) rest
      else if (id.in(c.nonvoters)) { ...rest, voters: rest.voters.union(Set(id)) }
      else { ...rest, nonvoters: rest.nonvoters.union(Set(id)) } })

  pure def leaderMessage(x: Machine, kind: str, id: str, log: Log): Message =
    val s = x.server
    {
      ...s.message(kind, id), log: log, commit: s.commit, sentAt: x.clock, round: s.round + 1,
      newcomer: not(s.mayBeVoter(id)),
    }

  /// The machine sends `count` entries from behind the index `prev`.
  pure def sendEntries(x: Machine, id: str, prev: int, count: int): Machine =
    x.send("replicate", x.leaderMessage("Append", id, x.server.log.upTo(prev + count).behind(prev)))

  /// It sends each member all that this member is not known to have.
  pure def broadcast(x: Machine): Machine =
    val s = x.server
    s.log.newest().members().exclude(Set(s.id)).fold(x, (y, id) => y.sendEntries(id, s.peer(id).matched, s.last()))

  pure def offerSnapshot(x: Machine, id: str): Machine =
    x.send("sendSnapshot", x.leaderMessage("Snapshot", id, x.server.log.snapshotAt(x.server.applied)))

  pure def transferTo(x: Machine, id: str): Machine =
    x.send("handOver", { ...x.server.message("TimeoutNow", id), sentAt: x.clock, transfer: true })

  // Reads.

  pure def readOf(r: OpenRead): Read = { from: r.from, id: r.id, lease: r.lease, index: r.floor }

  pure def startRead(x: Machine, id: int, lease: bool): Machine =
    val s = x.server
    val y = x.attempt("beginRead", { ...NO_ARGS, read: { from: "", id: id, lease: lease, index: 0 } })
    if (s.role == "leader" or s.leader == "") y
    else y.send("askLeader", { ...s.message("ReadIndex", s.leader), readID: id, lease: lease })

  /// The machine answers with the lowest index that the rules allow.
  pure def serveRead(x: Machine, read: Read): Machine =
    val y = if (x.server.role == "leader") x.attempt("confirmRead", { ...NO_ARGS, read: read }) else x
    val answer = y.server.opened(read).readOf()
    if (not(y.server.opened(read).confirmed)) y
    else {
      val z = y.attempt("answerRead", { ...NO_ARGS, read: answer })
      if (read.from == "") { ...z, answers: z.answers.union(Set(answer)) }
      else z.send("sendReadIndex", {
        ...z.server.message("ReadIndexReply", read.from),
        readID: read.id, index: answer.index, newcomer: not(z.server.mayBeVoter(read.from)),
      })
    }

  // Messages.

  pure def refuse(x: Machine, kind: str, request: Message): Machine =
    val s = x.server
    x.send("sendRejection", { ...s.response(kind, request), reject: true, lost: not(diskNotLost(s, request).holds) })

  /// The IDs of admissions differ from those of reads, and from one start to the next.
  pure val FIRST_ADMISSION = 1000000

  pure def receiveFromLeader(x: Machine, m: Message): Machine =
    val y = x.attemptOn("hearLeader", m).attemptOn(if (m.kind == "Append") "appendEntries" else "receiveSnapshot", m)
    val kind = if (m.kind == "Append") "AppendReply" else "SnapshotReply"
    if (y.took()) y.hold({ ...y.server.response(kind, m), index: m.log.lastIndex() })
    else if (m.term == y.server.term and y.server.needsAdmission(m))
      y.send("askAdmission", { ...y.server.message("ReadIndex", m.from), readID: FIRST_ADMISSION + y.starts })
    else y.refuse(kind, m)

  pure def receive(machine: Machine, m: Message): Machine =
    val x = if (m.term > machine.server.term) machine.attemptOn("adoptTerm", m) else machine
    val s = x.server
    if (m.kind == "PreVote") {
      val y = x.attemptOn("grantPreVote", m)
      val grant = { ...s.message("PreVoteReply", m.from), term: m.term }
      if (y.took()) y.attempt("sendPreVote", { ...NO_ARGS, m: grant, request: m }).sendIfTaken(grant)
      else y.refuse("PreVoteReply", m)
    } else if (m.kind == "Vote") {
      val y = x.attemptOn("grantVote", m)
      if (y.took()) y.hold(s.message("VoteReply", m.from)) else y.refuse("VoteReply", m)
    } else if (m.kind == "PreVoteReply" or m.kind == "VoteReply") {
      val y = if (m.reject) x else x.attemptOn("countVote", m)
      if (s.role == "pre-candidate") y.startCampaign(NO_MESSAGE) else y
    }
    else if (m.kind == "Append" or m.kind == "Snapshot") x.receiveFromLeader(m)
    else if (m.kind == "AppendReply" or m.kind == "SnapshotReply") x.attemptOn("countResponse", m)
    else if (m.kind == "TimeoutNow") x.startCampaign(m)
    else if (m.kind == "ReadIndex") {
      val read = { from: m.from, id: m.readID, lease: m.lease, index: 0 }
      if (s.role == "leader" and m.term == s.term) x.attempt("beginRead", { ...NO_ARGS, read: read }) else x
    }
    else if (m.readID == s.admission) x.attemptOn("admit", m)
    else s.reads.foldl(x, (y, r) => y.attempt("takeReadIndex", { ...NO_ARGS, m: m, read: r.readOf() }))

  // After each input.

  pure def tryToLead(x: Machine): Machine =
    if (x.server.role != "candidate") x else {
      val y = x.attempt("lead", NO_ARGS)
      if (y.took()) y.proposeOne() else y
    }

  pure def tryToCommit(x: Machine): Machine =
    val s = x.server
    val leads = s.role == "leader"
    val index =
      if (leads) (s.commit + 1).to(s.last()).filter(i => s.isReplicated(i)).fold(0, max)
      else s.offers.select(o => s.log.has(o.snapshot.base)).foldl(s.learned, (i, o) => max(i, o.snapshot.base.index))
    if (index > s.commit) x.attempt(if (leads) "commit" else "learnCommit", { ...NO_ARGS, index: index }) else x

  pure def tryToApply(x: Machine): Machine =
    val s = x.server
    if (s.applied < s.commit) x.attempt("apply", { ...NO_ARGS, log: s.log.upTo(s.commit).behind(s.applied) }) else x

  /// The machine does all that its input has made possible.
  pure def proceed(machine: Machine): Machine =
    val x = machine.tryToLead().tryToCommit().persist().release().tryToApply()
    val y = x.server.reads.foldl(x, (z, r) => z.serveRead(r.readOf()))
    if (removedLeaderGoes(y.server).holds) y else y.attempt("stepDown", NO_ARGS)
}
