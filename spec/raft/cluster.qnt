// Machines on a network that loses, duplicates and reorders messages, and the properties that must hold among them.
//
// `quint run` chooses random events, checks the invariants after each step, and counts the runs that reach each
// observation. That is a simulation and no proof.
module cluster {
  import raft.* from "../raft"
  import machine.* from "./machine"

  pure val FOUNDERS = Set("a", "b", "c")
  /// The fourth server starts empty, and may be added.
  pure val SERVERS = FOUNDERS.union(Set("d"))

  /// What has happened so far. No server sees it.
  type History = {
    elected: List[{ id: str, term: int }],
    committed: Set[{ point: Point, term: int }], // with the term in which a leader committed them
    applied: Set[Point],
    began: int -> int,                           // for each read, the highest index that was committed by then
    answers: Set[Read],
    wiped: bool,
  }

  type Cluster = { machines: str -> Machine, network: List[Message], history: History }

  type Event =
    // Units of time pass. Each is 10 on the fast clocks and 9 on the others, which is the greatest drift allowed.
    | Pass({ units: int, fast: Set[str] })
    // A server's clock stands still for an election timeout, and it notices that afterwards.
    | Suspend(str)
    // The server attempts to campaign, whatever its timer says.
    | TimeOut(str)
    // The message at a position of the network arrives. With `keep`, a copy stays on its way.
    | Deliver({ position: int, keep: bool })
    // The disks of these servers finish their work, and then the messages among them arrive.
    | Exchange(Set[str])
    // All messages to and from a server are lost.
    | Drop(str)
    // The oldest write of a server becomes durable.
    | Sync(str)
    | Reboot({ id: str, compact: bool })
    | Wipe(str)
    | Propose(str)
    | Broadcast(str)
    | Send({ id: str, peer: str, prev: int, count: int })
    | SendSnapshot({ id: str, peer: str })
    | Change({ id: str, peer: str, remove: bool })
    | Transfer({ id: str, peer: str })
    | Ask({ id: str, lease: bool })

  /// The founders begin with the first configuration in their logs (thesis 4.4).
  pure def newCluster(without: Set[str]): Cluster =
    val log = { base: NO_POINT, terms: [1], configs: [{ index: 1, voters: FOUNDERS, nonvoters: Set() }] }
    {
      machines: SERVERS.mapBy(id =>
        newMachine(id, if (id.in(FOUNDERS)) { ...EMPTY_DISK, term: 1, log: log } else EMPTY_DISK, without)),
      network: [],
      history: { elected: [], committed: Set(), applied: Set(), began: Map(), answers: Set(), wiped: false },
    }

  pure def pointsOf(log: Log, first: int, last: int): Set[Point] =
    max(first, log.base.index).to(last).map(i => log.pointAt(i))

  pure def noted(h: History, before: Server, s: Server): History = {
    ...h,
    elected: if (s.role == "leader" and before.role != "leader") h.elected.append({ id: s.id, term: s.term })
      else h.elected,
    committed: if (s.termStart == 0) h.committed
      else h.committed.union(s.log.pointsOf(before.commit + 1, s.commit).map(p => { point: p, term: s.term })),
    applied: h.applied.union(s.log.pointsOf(before.applied + 1, s.applied)),
  }

  /// One machine takes an input.
  pure def input(c: Cluster, id: str, f: Machine => Machine): Cluster =
    val before = c.machines.get(id)
    val x = f(before).proceed()
    {
      machines: c.machines.set(id, { ...x, sent: [], answers: Set() }),
      network: c.network.concat(x.sent),
      history: { ...c.history.noted(before.server, x.server), answers: c.history.answers.union(x.answers) },
    }

  pure def deliver(c: Cluster, m: Message): Cluster = c.input(m.to, x => x.receive(m))

  pure def pass(c: Cluster, ticks: str => int): Cluster =
    { ...c, machines: SERVERS.mapBy(id => { ...c.machines.get(id), clock: c.machines.get(id).clock + ticks(id) }) }

  pure def exchange(c: Cluster, group: Set[str]): Cluster =
    val synced = group.fold(c, (d, id) =>
      val x = d.machines.get(id)
      if (x.writes == [] and x.server.offers == [] and x.server.installing == NO_POINT) d
      else d.input(id, _ => x.writes.foldl(x, (y, _) => y.syncOne()).workOnSnapshot()))
    pure def isInside(m: Message): bool = m.from.in(group) and m.to.in(group)
    synced.network.select(isInside).foldl({ ...synced, network: synced.network.select(m => not(isInside(m))) }, deliver)

  pure def happen(c: Cluster, event: Event): Cluster = match event {
    | Pass(e) => c.pass(id => e.units * (if (id.in(e.fast)) 10 else 9))
    | Suspend(id) => c.pass(other => if (other == id) 0 else 200).input(id, x => x.attempt("jumpClock", NO_ARGS))
    | TimeOut(id) => c.input(id, timeOut)
    | Deliver(e) =>
        if (c.network == []) c else {
          val count = c.network.length()
          val i = e.position % count
          val rest = if (e.keep) c.network else c.network.slice(0, i).concat(c.network.slice(i + 1, count))
          deliver({ ...c, network: rest }, c.network[i])
        }
    | Exchange(group) => c.exchange(group)
    | Drop(id) => { ...c, network: c.network.select(m => m.from != id and m.to != id) }
    | Sync(id) => c.input(id, syncOne)
    | Reboot(e) => c.input(e.id, x => x.reboot(e.compact))
    | Wipe(id) => input({ ...c, history: { ...c.history, wiped: true } }, id, wipe)
    | Propose(id) => c.input(id, proposeOne)
    | Broadcast(id) => c.input(id, broadcast)
    | Send(e) => c.input(e.id, x => x.sendEntries(e.peer, e.prev, e.count))
    | SendSnapshot(e) => c.input(e.id, x => x.offerSnapshot(e.peer))
    | Change(e) => c.input(e.id, x => x.changeMember(e.peer, e.remove))
    | Transfer(e) => c.input(e.id, x => x.transferTo(e.peer))
    | Ask(e) =>
        val number = c.history.began.keys().size() + 1
        val began = c.history.began.put(number, c.history.committed.fold(0, (i, entry) => max(i, entry.point.index)))
        input({ ...c, history: { ...c.history, began: began } }, e.id, x => x.startRead(number, e.lease))
  }

  // Series of events that take the cluster somewhere. Single random events would hardly ever elect a leader.

  pure def exchanges(group: Set[str], count: int): List[Event] =
    1.to(count).fold([], (l, _) => l.append(Exchange(group)))

  /// Two exchanges are for the pre-votes, and two for the votes.
  pure def election(id: str, group: Set[str]): List[Event] = [TimeOut(id)].concat(group.exchanges(4))

  pure def replication(id: str, group: Set[str]): List[Event] = [Broadcast(id)].concat(group.exchanges(2))

  /// This is just long enough for each promise to end.
  pure val PROMISES_END = Pass({ units: 10, fast: SERVERS })

  // The state machine.

  var world: Cluster
  /// The events of the last step. A test lets them happen to real servers too.
  var events: List[Event]

  action initWithout(rules: Set[str]): bool = all { world' = newCluster(rules), events' = [] }

  action init = initWithout(Set())

  action occur(series: List[Event]): bool = all {
    val machines = SERVERS.mapBy(id => { ...world.machines.get(id), attempts: [] })
    world' = series.foldl({ ...world, machines: machines }, happen),
    events' = series,
  }

  def at(id: str): Server = world.machines.get(id).server

  val leaders = SERVERS.filter(id => at(id).role == "leader")

  /// Anything may happen to any server.
  action disturb = {
    nondet id = oneOf(SERVERS)
    nondet group = oneOf(SERVERS.powerset())
    nondet number = oneOf(0.to(11))
    nondet coin = oneOf(Bool)
    any {
      occur([Pass({ units: number, fast: group })]),
      occur([Suspend(id)]),
      occur([TimeOut(id)]),
      occur([Deliver({ position: number, keep: coin })]),
      occur([Exchange(group)]),
      occur([Drop(id)]),
      occur([Sync(id)]),
      occur([Reboot({ id: id, compact: coin })]),
      all { not(world.history.wiped), occur([Wipe(id)]) }, // ASSUMPTION: only one disk is lost
      occur([Ask({ id: id, lease: coin })]),
    }
  }

  /// A server tries to be elected, and one other server may be cut off.
  action elect = {
    nondet id = oneOf(SERVERS)
    nondet absent = oneOf(SERVERS)
    occur([PROMISES_END].concat(election(id, SERVERS.exclude(Set(absent)))))
  }

  /// A leader, which may be a stale one, does some work.
  action work = {
    nondet id = oneOf(leaders)
    nondet other = oneOf(SERVERS.exclude(Set(id)))
    nondet subject = oneOf(SERVERS)
    nondet prev = oneOf(0.to(at(id).last()))
    nondet coin = oneOf(Bool)
    val everyone = replication(id, SERVERS)
    any {
      occur([Propose(id), Broadcast(id)]),
      occur([Propose(id)].concat(replication(id, SERVERS.exclude(Set(other))))),
      occur([Send({ id: id, peer: other, prev: prev, count: 1 })].concat(Set(id, other).exchanges(2))),
      occur([Drop(other), SendSnapshot({ id: id, peer: other })].concat(Set(id, other).exchanges(if (coin) 3 else 2))),
      occur(everyone.append(Change({ id: id, peer: subject, remove: coin and subject == other }))),
      occur(everyone.append(Transfer({ id: id, peer: other })).concat(SERVERS.exchanges(if (coin) 3 else 0))),
      occur([Ask({ id: subject, lease: coin }), Exchange(SERVERS)].concat(everyone).append(Exchange(SERVERS))),
    }
  }

  action step = {
    nondet dice = oneOf(1.to(10))
    if (dice <= 4) disturb else if (dice == 5 or leaders == Set()) elect else work
  }

  // The properties of figure 3 of the paper. The fifth, Leader Append-Only, is a rule of the action propose.

  /// At most one leader is elected in a term, and only once.
  invariant electionSafety =
    val elected = world.history.elected
    elected.indices().map(i => elected[i].term).size() == elected.length()

  /// If two logs have an entry with the same index and term, they are equal up to there.
  invariant logMatching = tuples(SERVERS, SERVERS).forall(((one, other)) =>
    val a = at(one).log
    val b = at(other).log
    a.agrees(b) or a.conflict(b).to(min(a.lastIndex(), b.lastIndex())).forall(i => a.termAt(i) != b.termAt(i)))

  /// An entry that is committed in a term is in the logs of the leaders of all later terms.
  invariant leaderCompleteness = leaders.forall(id =>
    world.history.committed.forall(entry => at(id).term > entry.term implies at(id).log.has(entry.point)))

  /// No two servers apply different entries at the same index.
  invariant stateMachineSafety =
    val applied = world.history.applied
    applied.map(p => p.index).size() == applied.size()

  // The properties of reads (thesis 6.4).

  /// A read sees all that was committed anywhere when it began.
  invariant freshReads = world.history.answers.forall(read => read.index >= world.history.began.get(read.id))

  def hasLease(id: str): bool =
    val now = world.machines.get(id).clock
    holdLease(at(id), now, now + 1).isEnabled()

  /// While a leader has a lease, no later one has been elected. So there are never two leases.
  invariant leaseIsExclusive = leaders.forall(id =>
    hasLease(id) implies world.history.elected.select(e => e.term > at(id).term) == [])

  // The properties would also hold in a cluster in which nothing happens.

  def justTook(name: str): bool =
    SERVERS.exists(id => world.machines.get(id).attempts.select(a => a.name == name and a.taken) != [])

  observation secondLeader = world.history.elected.length() >= 2
  observation staleLeader = leaders.size() >= 2
  observation commits = world.history.applied.size() >= 4
  observation changedVoters = leaders.exists(id => at(id).voters() != FOUNDERS and oneChangeAtATime(at(id)).holds)
  observation installation = justTook("install")
  observation handedOver = justTook("handOver") and justTook("lead")
  observation followerRead = justTook("takeReadIndex")
  observation heldLease = leaders.exists(hasLease)
  observation lostDisk = world.history.wiped
}
