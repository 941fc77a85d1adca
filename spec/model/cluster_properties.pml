// What must hold in cluster.pml: figure 3 of the paper, fresh reads, and that a leader can be elected.
// No False Alarm is in cluster_witnesses.pml.

hidden byte newest, candidates, winners, promised;

// Sets newest to the position of the last entry that any leader has committed.
inline findNewestCommit() {
  newest = POSITION(0, 1);
  for (k : 1 .. TERMS) { WHEN(committed[k] > INDEX(newest), newest = POSITION_IN(k, committed[k])) }
}

// This server has won term t.
inline checkElection(t) {
  for (k : 1 .. TERMS) {
    CHECK("Leader Completeness", k > t || committed[k] == 0 || HAS(last[self], k, committed[k]))
  }
  CHECK("Election Safety", t > TERMS || ENTRY(t, 1) == 0)
}

// A leader may commit by late acknowledgements, when it has successors already.
inline checkCommit(t, index) {
  for (k : 1 .. TERMS) {
    CHECK("Leader Completeness", k <= t || ENTRY(k, 1) == 0 || ENTRY(k, index) == ENTRY(t, index))
  }
  checkApplied(POSITION_IN(t, index))
}

// All servers apply prefixes of one log.
inline checkApplied(position) {
  findNewestCommit();
  CHECK("State Machine Safety", HAS(newest, TERM(position), INDEX(position)))
}

// This server takes an entry from the leader of term t. It may apply what that has committed, up to a limit.
inline checkAppend(t, index, limit) {
  for (k : 1 .. index - 1) { CHECK("Log Matching", ENTRY(TERM(last[self]), k) == ENTRY(t, k)) }
  for (i : 1 .. limit) { WHEN(i <= committed[t], checkApplied(POSITION_IN(TERM(last[self]), i))) }
}

// A leader still has all that it has had in its term.
inline checkAppendOnly() {
  CHECK("Leader Append-Only",
    !LEADS(self) || TERM(last[self]) == term[self] && (LENGTH(self) == ENTRIES || !ENTRY(term[self], LENGTH(self) + 1)))
}

// A read is stale if it begins when its leader lacks a commit. From that moment on, each server that could respond to a
// heartbeat counts as if it had, and so does each nonvoter, which may yet be promoted. That covers all reads at once.
#define IS_STALE(t) (MAY_READ(t) && INDEX(newest) > MAX(committed[t], 1))

inline noteResponses() {
  findNewestCommit();
  for (i : 1 .. TERMS) {
    WHEN(IS_STALE(i), responders[i] = responders[i] | THOSE(RESPONDS, i) | ALL & ~POSSIBLE_VOTERS(i))
  }
  skip
}

// The worst case for an election is that each server knows all commits in its log, and so that its vote has ended. Besides
// those that still stand then, a server campaigns if it has to refuse one of them.
#define STANDS(s) (CAUGHT_UP(s) && IN(s, VOTERS_SINCE(TERM(last[s]), INDEX(newest), LENGTH(s))))
#define STAND_INS(s) (WAIVED(voters_campaign__when_asked) -> 0 : VOTERS(s) & ~supporters)

#define IS_DAMAGED(s, _) (LOST_TAILS && !REACHES(s, admittedAt[s]) || IS_ROLLED_BACK(s))
#define WHOLE            (~lost & ~THOSE(IS_DAMAGED, 0))

// The fault model promises a leader if a majority has its whole logs, in each configuration that may be in force.
// A cluster that has committed nothing, and whose first entry is in no whole log, has not been founded.
//
// Some server must have a state. The winner need not be that one: it has a quorum with disks, so it can commit, give that
// server its log and a vote, and hand over. Those are the steps of any leader.
inline checkProgress() {
  candidates = 0; winners = 0;
  promised = QUORUM(WHOLE, VOTERS_AT(TERM(newest), INDEX(newest))) && (INDEX(newest) > 1 || WHOLE & THOSE(REACHES, newest));
  promised = promised && ALL & ~stateless;
  for (j : 0 .. SERVERS - 1) {
    if
    :: REACHES(j, newest) ->
      findSupporters(j);
      promised = promised && QUORUM(WHOLE, VOTERS(j));
      WHEN(QUORUM(supporters, VOTERS(j)) && CAUGHT_UP(j) && HAS_TIMER(j), winners = winners | ONLY(j));
      WHEN(STANDS(j), candidates = candidates | ONLY(j) | STAND_INS(j))
    :: else
    fi
  }
  CHECK("Progress", candidates & winners || !promised)
}

inline checkState() {
  findNewestCommit();
  for (i : 1 .. TERMS) {
    CHECK("Fresh Reads", !(responders[i] && RULE(read_quorum, QUORUM(responders[i], VOTERS(leader[i])))))
  }
  checkProgress()
}
