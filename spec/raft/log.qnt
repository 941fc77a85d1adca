// Logs (paper 5.3) and configurations (thesis 4.1).
module log {
  /// A point names an entry. By Log Matching it also names all entries before it.
  type Point = { index: int, term: int }

  /// A configuration, with the index of its entry. Nonvoters get the log, and count in no quorum (thesis 4.2.1).
  /// A joint configuration (paper 6) has the old voters as outgoing. Concord makes none, but other programs do.
  type Config = { index: int, voters: Set[str], nonvoters: Set[str], outgoing: Set[str] }

  /// The terms of consecutive entries, and the configurations among them. `base` is the entry before the first, and its
  /// term is 0 if that is unknown.
  ///
  /// The type stands for a server's log, for the entries in a message, and without any entries for a snapshot. A
  /// server's log and a snapshot begin with the configuration that was in force at `base`.
  type Log = { base: Point, terms: List[int], configs: List[Config] }

  pure val NO_POINT: Point = { index: 0, term: 0 }
  pure val NO_CONFIG: Config = { index: 0, voters: Set(), nonvoters: Set(), outgoing: Set() }
  pure val NO_LOG: Log = { base: NO_POINT, terms: [], configs: [] }

  pure def min(a: int, b: int): int = if (a < b) a else b
  pure def max(a: int, b: int): int = if (a > b) a else b

  pure def members(c: Config): Set[str] = c.allVoters().union(c.nonvoters)

  pure def allVoters(c: Config): Set[str] = c.voters.union(c.outgoing)

  pure def lastIndex(l: Log): int = l.base.index + l.terms.length()

  /// The term of an entry, or 0 if the log does not know it.
  pure def termAt(l: Log, index: int): int =
    if (index == l.base.index) l.base.term
    else if (index < l.base.index or index > l.lastIndex()) 0
    else l.terms[index - l.base.index - 1]

  pure def pointAt(l: Log, index: int): Point = { index: index, term: l.termAt(index) }

  pure def lastPoint(l: Log): Point = l.pointAt(l.lastIndex())

  pure def differ(term: int, other: int): bool = term != other and term != 0 and other != 0

  /// The first index at which both logs know a term and the terms differ, or 0 if there is none.
  pure def conflict(l: Log, other: Log): int =
    max(l.base.index, other.base.index).to(min(l.lastIndex(), other.lastIndex()))
      .filter(i => differ(l.termAt(i), other.termAt(i)))
      .fold(0, (first, i) => if (first == 0) i else min(first, i))

  pure def agrees(l: Log, other: Log): bool = l.conflict(other) == 0

  /// Whether the log contains the entry. Those before `base` are committed, so all logs agree on them.
  pure def has(l: Log, p: Point): bool = p.index <= l.lastIndex() and not(differ(l.termAt(p.index), p.term))

  pure def asUpToDateAs(p: Point, q: Point): bool = p.term > q.term or p.term == q.term and p.index >= q.index

  /// The configuration in force at an index.
  pure def configAt(l: Log, index: int): Config =
    l.configs.foldl(NO_CONFIG, (older, c) => if (c.index <= index) c else older)

  /// The newest configuration. It is in force, committed or not (thesis 4.1).
  pure def newest(l: Log): Config = l.configs.foldl(NO_CONFIG, (_, c) => c)

  pure def within(l: Log, index: int): int = max(l.base.index, min(index, l.lastIndex()))

  /// The log without the entries behind an index.
  pure def upTo(l: Log, index: int): Log =
    { ...l, terms: l.terms.slice(0, l.within(index) - l.base.index), configs: l.configs.select(c => c.index <= index) }

  /// The entries behind an index.
  pure def behind(l: Log, index: int): Log = {
    base: l.pointAt(l.within(index)),
    terms: l.terms.slice(l.within(index) - l.base.index, l.terms.length()),
    configs: l.configs.select(c => c.index > index),
  }

  /// The log, followed by those entries of `other` that lie behind its end.
  pure def extended(l: Log, other: Log): Log =
    val more = other.behind(l.lastIndex())
    { ...l, terms: l.terms.concat(more.terms), configs: l.configs.concat(more.configs) }

  /// The log, followed by entries of one term up to an index.
  pure def filled(l: Log, index: int, term: int): Log =
    { ...l, terms: (l.lastIndex() + 1).to(index).fold(l.terms, (sofar, _) => sofar.append(term)) }
}
