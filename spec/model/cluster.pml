// A whole Raft cluster from its founding on, with Concord's rules. DESIGN.md explains the abstractions.
//
// A run sets these bounds:
//
//     SERVERS     identities, at most 5
//     FOUNDERS    how many of them are the first voters, at most SERVERS
//     TERMS       terms after the founding, at most 3. One more election is checked, but has no effect.
//     ENTRIES     the length of a log, at most 7
//     LOST_DISKS  how often a disk is lost, or set aside as damaged. ANY is no limit.
//     LOST_TAILS  how often a server finds the end of its log damaged, and knows where that was. ANY is no limit.
//     STATELESS   how many servers may be without a state at once. It needs SNAPSHOTS.
//     ROLLBACKS   how often a server takes an image of its disk, to which it may return later
//     COPIES      how many servers get a second machine from such an image. The two take turns, any number of times.
//
// It sets each of these to 1 or 0:
//
//     REMOVALS    leaders demote or remove any voter, and not only one that has lost its disk
//     COMMANDS    leaders also append entries that leave the voters as they are
//     SLOW_DISKS  a write becomes durable in a step of its own
//     SNAPSHOTS   a snapshot is installed in two steps. In one step it would do the same as its entries.
//     SLOW_VOTES  each vote may be a step of its own, and an admission takes two
//     COMMIT_FILE a server stores its commit index apart from its log, and restarts with it
//     FOUND_LOGS  a lost log may become readable again, and its server then takes it back
//     WITNESSES   servers keep testimony of each other's disks. ROLLBACKS and COPIES imply it.
//
// A disk goes back only if it then lacks a witnessed entry, and its server is shown that entry at once. Each of these
// lifts a part of that assumption, and so has a counterexample:
//
//     LATE_WITNESSES    the server may act before it is shown the entry
//     FORGOTTEN_VOTES   with ROLLBACKS, the image may lack only a term or a vote
//     FORGOTTEN_ENTRIES with ROLLBACKS, the image may lack only entries that are in no testimony
//     CURRENT_COPIES    with COPIES, a machine may take its turn although it lacks no witnessed entry
#include "common.pml"

mtype = {
  current_term, one_vote_per_term, log_up_to_date, election_quorum, vote_from_voter, consistency_check,
  acknowledges_match, commit_quorum, commit_own_term, commit_from_leader,
  own_term_committed__changes, one_change_at_a_time, single_server_change, promotes_with_log,
  voters_campaign__when_asked, own_term_committed__reads, read_quorum,
  disk_not_lost__votes, disk_not_lost__heartbeats, admitted_first, admitted_as_newcomer, names_voter, caught_up,
  candidate_caught_up,
  vote_on_disk, own_vote_on_disk, acknowledges_durable, keeps_term_and_vote, keeps_log,
  sends_own_snapshot, snapshot_is_news, snapshot_term_on_disk, no_installation,
  snapshot_is_news__stateless, voter_has_timer__stateless, own_state_is_needed,
  snapshot_term_on_disk__own_states, starts_committed, keeps_log__found_logs, keeps_log__lost_tails,
  notices_rollback, disk_not_lost__rollbacks, caught_up__rollbacks, candidate_caught_up__rollbacks, admitted_first__rollbacks,
  no_false_alarm__commits, no_false_alarm__late_commits, no_false_alarm__empty_logs, no_false_alarm__admissions
};

#include "cluster_state.pml"
#include "cluster_properties.pml"

// Disks.

inline sync(s) { copy(DISK(s), s) }

#define MAY_SYNC (term[self] != term[DISK(self)] || voted[self] != voted[DISK(self)] || last[self] != last[DISK(self)] || \
  IS_ROLLED_BACK(self) != IS_ROLLED_BACK(DISK(self)))

inline restart() {
  stepDown(self);
  copy(self, DISK(self));
  WHEN(WAIVED(keeps_term_and_vote), voted[self] = false);
  WHEN(WAIVED(keeps_log) && LENGTH(self) > 1, last[self] = POSITION_IN(TERM(last[self]), LENGTH(self) - 1));
  WHEN(last[self] == 0 && !IS_ROLLED_BACK(self), admittedAt[self] = 0);
  readmittedAt[self] = 0;
  question[self] = 0;
  installing[self] = 0;
  sync(self);
  n = MIN(storedCommit[self], LENGTH(self));
  WHEN(n > 0, checkApplied(POSITION_IN(TERM(last[self]), n)))
}

// A server stores the highest commit index that it may, at once. A lower one would claim less.
inline storeCommit(s) {
  n = term[s];
  k = (WAIVED(starts_committed) -> last[s] : last[DISK(s)]);
  findCommonPrefix(k, n);
  storedCommit[s] = MAX(storedCommit[s], MIN(common, committed[n]))
}

// Any disk may be lost at any time, even the last copy of an entry. Then nobody must be elected any more.
#define MAY_LOSE_DISK (lostDisks < LOST_DISKS && (!BLANK(self) || term[self] > 0))

inline loseDisk() {
  printf("loseDisk %c\n", NAME(self));
#if FOUND_LOGS
  copy(ASIDE(self), DISK(self));
#endif
  stepDown(self);
  erase(self);
  storedCommit[self] = 0;
  stateless = stateless & ~ONLY(self);
  sync(self);
  restart();
  forming = forming & ~ONLY(self);
  lost = lost | ONLY(self);
  WHEN(LOST_DISKS != ANY, lostDisks++)
}

// The server gets its former term and vote back, too. The empty disk that has stood in must still have no entry.
#define MAY_TAKE_LOG_BACK (last[ASIDE(self)] > 0 && RULE(keeps_log__found_logs, last[DISK(self)] == 0))

inline takeLogBack() {
  printf("takeLogBack %c\n", NAME(self));
  stepDown(self);
  copy(DISK(self), ASIDE(self));
  erase(ASIDE(self));
  restart()
}

// A server keeps its term and its vote when it loses the tail of its log, and the former end becomes its admission. Any
// older log may remain, because the lost write may have replaced entries. Even the last copy of a commit may go.
#define MAY_LOSE_TAIL(p) (lostTails < LOST_TAILS && !MAY_SYNC && p < last[self] && INDEX(p) > 0 && INDEX(p) <= ENTRIES && \
  ENTRY(TERM(p), INDEX(p)) && TERM_AT(TERM(p), INDEX(p)) == TERM(p))

inline loseTail(p) {
  printf("loseTail %c after %d of term %d\n", NAME(self), INDEX(p), TERM(p));
  WHEN(!WAIVED(keeps_log__lost_tails), admittedAt[DISK(self)] = MAX(admittedAt[self], last[self]));
  last[DISK(self)] = p;
  storedCommit[self] = 0;
  restart();
  WHEN(LOST_TAILS != ANY, lostTails++)
}

// Elections. There are no timers and no pre-votes: they can only prevent a campaign.

// A server that has restarted may not know which changes are committed, so a voter of any log may campaign.
#define MAY_CAMPAIGN \
  (last[self] > 0 && IN(self, promoted) && CAUGHT_UP(self) && HAS_TIMER(self) && RULE(no_installation, !installing[self]))

inline campaign(t) {
  adoptTerm(self, t);
  voted[self] = true;
  WHEN(!WAIVED(own_vote_on_disk), sync(self))
}

inline grantVote(s, t) {
  adoptTerm(s, t);
  voted[s] = true;
  WHEN(!WAIVED(vote_on_disk), sync(s))
}

// The lowest term in which a server may still vote.
#define FREE_TERM(s) (term[s] + !RULE(one_vote_per_term, !voted[s]))

#define ELECTORATE (WAIVED(vote_from_voter) -> ALL : VOTERS(self))
#define MAJORITY   (size[VOTERS(self)] / 2 + !WAIVED(election_quorum))

inline lead() {
  for (i : 1 .. LENGTH(self)) { ENTRY(term[self], i) = ENTRY(TERM(last[self]), i) }
  leader[term[self]] = self;
  append(0)
}

// In an atomic election, a smallest quorum votes in the lowest term that is possible.
#define MAY_ELECT(q) (q <= ALL && MAY_CAMPAIGN && size[q] == MAJORITY && \
  (q & ~ELECTORATE) == 0 && IN(self, q) == IN(self, ELECTORATE))

inline elect(q) {
  findSupporters(self);
  if
  :: (q & ~supporters) == 0 ->
    printf("elect %c by", NAME(self));
    n = term[self] + 1;
    for (j : 0 .. SERVERS - 1) { WHEN(IN(j, q), printf(" %c", NAME(j)); n = MAX(n, FREE_TERM(j))) }
    printf("\n");
    checkElection(n);
    if
    :: n <= TERMS && LENGTH(self) < ENTRIES ->
      campaign(n);
      for (j : 0 .. SERVERS - 1) { WHEN(j != self && IN(j, q), grantVote(j, n)) }
      lead()
    :: else
    fi
  :: else
  fi
}

// With SLOW_VOTES, a vote still counts after its sender has restarted or lost its disk.
#define MAY_REQUEST_VOTES(t) (t > term[self] && t <= TERMS && MAY_CAMPAIGN)
#define MAY_VOTE(c) \
  (c < SERVERS && votes[c] && IN(self, VOTERS(c) & ~votes[c]) && term[c] >= FREE_TERM(self) && SUPPORTS(self, c))
#define MAY_WIN (votes[self] && size[votes[self] & ELECTORATE] >= MAJORITY)

inline requestVotes(t) {
  printf("campaign %c in term %d\n", NAME(self), t);
  campaign(t);
  votes[self] = ONLY(self)
}

inline vote(c) {
  printf("grantVote %c to %c\n", NAME(self), NAME(c));
  grantVote(self, term[c]);
  votes[c] = votes[c] | ONLY(self)
}

inline win() {
  printf("lead %c\n", NAME(self));
  checkElection(term[self]);
  votes[self] = 0;
  WHEN(LENGTH(self) < ENTRIES, lead())
}

// The leader.

#define MAY_APPEND (LEADS(self) && LENGTH(self) < ENTRIES)

// The entry adds the given servers to the voters, or takes them out.
inline append(changed) {
  ENTRY(term[self], LENGTH(self) + 1) = NEW_ENTRY(term[self], VOTERS(self) ^ changed);
  last[self] = POSITION(term[self], LENGTH(self) + 1)
}

#define SETTLED_VOTERS(t) VOTERS_AT(t, (committed[t] > 0 -> committed[t] : TERM_START(t)))

// A change gives a server the vote, or takes it away. A removed server is a nonvoter that gets no more messages.
#define MAY_CHANGE(s) (s < SERVERS && MAY_APPEND && (REMOVALS || IN(s, lost | ~VOTERS(self)) || IS_ROLLED_BACK(s)) && \
  RULE(own_term_committed__changes, IS_READY(term[self])) && \
  RULE(one_change_at_a_time, VOTERS(self) == SETTLED_VOTERS(term[self])) && \
  (IN(s, VOTERS(self)) -> VOTERS(self) != ONLY(s) : RULE(promotes_with_log, MATCHED(term[self], s) > 0)))

inline change(s) {
  if
  :: IN(s, VOTERS(self)) -> printf("demote %c at %c\n", NAME(s), NAME(self))
  :: else -> printf("promote %c at %c\n", NAME(s), NAME(self))
  fi;
  n = (WAIVED(single_server_change) -> VOTERS(self) ^ ONLY(s) : ONLY(s));
  promoted = promoted | ONLY(s);
  append(n)
}

#define HAS_ACKNOWLEDGED(s, index) (MATCHED(term[self], s) >= index)
#define MAY_COMMIT(index) (LEADS(self) && index > committed[term[self]] && index <= LENGTH(self) && \
  RULE(commit_own_term, TERM_AT(term[self], index) == term[self]) && \
  RULE(commit_quorum, QUORUM(THOSE(HAS_ACKNOWLEDGED, index), VOTERS(self))))

inline commit(index) {
  printf("commit %c up to %d\n", NAME(self), index);
  committed[term[self]] = index;
  checkCommit(term[self], index);
  WHEN(!IN(self, POSSIBLE_VOTERS(term[self])), stepDown(self))
}

// The admission of an empty server, by the leader of term t. Unused identities are alike, so they join in their order.

#define MAY_ASK(t) (t <= TERMS && NEEDS_ADMISSION && self <= joined && t >= term[self] && \
  MAY_READ(t) && (SLOW_VOTES || NEWCOMER(t)) && RULE(read_quorum, QUORUM(THOSE(RESPONDS, t), VOTERS(leader[t]))))

#define NEEDS_ADMISSION (BLANK(self) && admittedAt[self] == 0 || IS_ROLLED_BACK(self))

#define NEWCOMER(t) \
  RULE(admitted_as_newcomer, !IN(self, (WAIVED(names_voter) -> VOTERS(leader[t]) : POSSIBLE_VOTERS(t))))

inline askAdmission(t) {
  adoptTerm(self, t);
  joined = MAX(joined, self + 1);
  if
  :: SLOW_VOTES || IS_ROLLED_BACK(self) ->
    printf("askAdmission %c in term %d\n", NAME(self), t);
    question[self] = POSITION(t, committed[t])
  :: else -> admit(POSITION(t, committed[t]))
  fi
}

// The answer has the commit index from the beginning of its round of heartbeats, and the voters from its end. At most
// one change commits in between: the next is sent within the round, so its acknowledgements complete the round first.
#define MAY_BE_ADMITTED (question[self] && HAS_LEADER(term[self]) && NEWCOMER(term[self]) && \
  CHANGES_BETWEEN(term[self], INDEX(question[self]), committed[term[self]]) <= 1)

inline admit(position) {
  printf("admit %c in term %d\n", NAME(self), term[self]);
  admittedAt[self] = position;
  question[self] = 0
}

// A follower. All that the leader of a term has ever had may arrive at any time, also after that leader's end.

#define TAKES_FROM(t) (t <= TERMS && RULE(current_term, t >= term[self]) && ENTRY(t, 1) && leader[t] != self && ADMITTED)

// Without an admission, an empty server would believe any old message that calls it no voter.
#define ADMITTED (MAY_ACKNOWLEDGE(self) && (!BLANK(self) || admittedAt[self] || WAIVED(admitted_first) && self >= FOUNDERS))
#define MAY_ACKNOWLEDGE(s) RULE(admitted_first__rollbacks, !AWAITS_READMISSION(s))

// Only a nonvoter gains by a heartbeat, because its response permits a promotion.
#define MAY_HEAR(t) (t > term[self] && TAKES_FROM(t) && HAS_LEADER(t) && !IN(self, VOTERS(leader[t])))

inline hearLeader(t) {
  printf("hearLeader %c in term %d\n", NAME(self), t);
  adoptTerm(self, t)
}

// The entry is the first that the follower lacks. It replaces the rest of the follower's log.
#define MAY_TAKE_ENTRY(t) (TAKES_FROM(t) && RULE(no_installation, !installing[self]))

inline appendEntry(t) {
  findCommonPrefix(last[self], t);
  n = (WAIVED(consistency_check) -> LENGTH(self) : common) + 1;
  if
  :: n <= ENTRIES && ENTRY(t, n) ->
    printf("appendEntry %c in term %d at %d\n", NAME(self), t, n);
    WHEN(WAIVED(commit_from_leader), common = LENGTH(self));
    checkAppend(t, n, common);
    adoptTerm(self, t);
    last[self] = POSITION_IN(t, n)
  :: else
  fi
}

// The argument is the leader's term and the snapshot's index, as a position. The last chunk may wait into a later term.
#define MAY_BEGIN_INSTALL(p) (INDEX(p) > 0 && INDEX(p) <= ENTRIES && TERM(p) <= TERMS && !installing[self] && ADMITTED && \
  ENTRY(TERM(p), INDEX(p)) && RULE(sends_own_snapshot, INDEX(p) <= committed[TERM(p)]) && \
  RULE(snapshot_is_news, REPLACES_LOG(p)))

#define REPLACES_LOG(p) (!HAS(last[self], TERM(p), INDEX(p)) || WAIVED(snapshot_is_news__stateless) && IN(self, stateless))

inline beginInstall(p) {
  printf("beginInstall %c in term %d at %d\n", NAME(self), TERM(p), INDEX(p));
  adoptTerm(self, TERM(p));
  WHEN(!WAIVED(snapshot_term_on_disk), sync(self));
  installing[self] = POSITION_IN(TERM(p), INDEX(p))
}

inline install() {
  printf("install %c\n", NAME(self));
  checkApplied(installing[self]);
  last[self] = installing[self];
  last[DISK(self)] = last[self];
  installing[self] = 0;
  stateless = stateless & ~ONLY(self)
}

// A stateless server. It has lost its state or has paused it, and takes all the steps of any other server.

#define MAY_LOSE_STATE (last[self] > 0 && !IN(self, stateless) && size[stateless] < STATELESS)

inline loseState() {
  printf("loseState %c\n", NAME(self));
  stateless = stateless | ONLY(self)
}

// It resumes, or installs a state whose last entry is in its log. Both leave the log as it is, so one step will do.
inline regainState() {
  printf("regainState %c\n", NAME(self));
  stateless = stateless & ~ONLY(self)
}

// The server's own state may be any that was ever committed, and no leader knows of its installation. An empty
// server needs its admission even if it is stateless, too.
#define MAY_INSTALL_OWN(p) (TERM(p) <= TERMS && INDEX(p) > 0 && INDEX(p) <= committed[TERM(p)] && !installing[self] && \
  (BLANK(self) -> RULE(own_state_is_needed, admittedAt[self]) : IN(self, stateless)) && \
  TERM_AT(TERM(p), INDEX(p)) <= term[self] && REPLACES_LOG(p))

inline beginOwnInstall(p) {
  printf("beginOwnInstall %c at %d\n", NAME(self), INDEX(p));
  stepDown(self);
  WHEN(!WAIVED(snapshot_term_on_disk__own_states), sync(self));
  installing[self] = POSITION_IN(TERM(p), INDEX(p))
}

#include "cluster_witnesses.pml"

// A server acknowledges all that it may, at once. The leader never forgets that, because a late copy may remind it.
inline acknowledge(s) {
  n = term[s];
  if
  :: HAS_LEADER(n) && RULE(acknowledges_durable, term[DISK(s)] == n) && MAY_ACKNOWLEDGE(s) ->
    k = (WAIVED(acknowledges_durable) -> last[s] : last[DISK(s)]);
    findCommonPrefix(k, n);
#if IMAGES && SLOW_DISKS
    k = common; // the disk may still have entries that a readmission has dropped
    findCommonPrefix(last[s], n);
    common = MIN(common, k);
#endif
    WHEN(WAIVED(acknowledges_match), common = LENGTH(s));
    MATCHED(n, s) = MAX(MATCHED(n, s), common);
#if TESTIMONY
    witness(s, n, common)
#endif
  :: else
  fi
}

inline afterStep() {
#if IMAGES
  testify(self); // before it acknowledges anything
#endif
  for (j : 0 .. SERVERS - 1) { acknowledge(j); forgetDetails(j) }
#if TESTIMONY
  for (j : 0 .. SERVERS - 1) { testify(j) }
#endif
#if COMMIT_FILE
  for (j : 0 .. SERVERS - 1) { storeCommit(j) }
#endif
  checkAppendOnly();
  noteResponses()
}

proctype server() {
  do
  :: STEP(true, printf("restart %c\n", NAME(self)); restart())
  :: STEP(MAY_LOSE_DISK, loseDisk())
  :: STEP(COMMANDS && MAY_APPEND, printf("propose %c\n", NAME(self)); append(0))
  :: STEP_WITH(AMONG_8, MAY_CHANGE, change)
  :: STEP_WITH(AMONG_8, MAY_COMMIT, commit)
  :: STEP_WITH(AMONG_4, MAY_ASK, askAdmission)
  :: STEP_WITH(AMONG_4, MAY_HEAR, hearLeader)
  :: STEP_WITH(AMONG_4, MAY_TAKE_ENTRY, appendEntry)
  :: STEP_WITH(AMONG_32, MAY_ELECT, elect)
#if SLOW_VOTES
  :: STEP_WITH(AMONG_4, MAY_REQUEST_VOTES, requestVotes)
  :: STEP_WITH(AMONG_8, MAY_VOTE, vote)
  :: STEP(MAY_WIN, win())
  :: STEP(MAY_BE_ADMITTED && !IS_ROLLED_BACK(self), admit(question[self]))
#endif
#if IMAGES
  :: STEP(MAY_TAKE_IMAGE, takeImage())
  :: STEP_WITH(AMONG_8, MAY_BE_READMITTED, readmit)
  :: STEP(MAY_END_ROLLBACK, endRollback())
#endif
#if ROLLBACKS
  :: STEP(MAY_ROLL_BACK, rollBack())
#endif
#if COPIES
  :: STEP(MAY_TAKE_TURNS, takeTurns())
#endif
#if LATE_WITNESSES
  :: STEP(HAS_FORGOTTEN(self), hearWitness(self))
#endif
#if SLOW_DISKS
  :: STEP(MAY_SYNC, printf("sync %c\n", NAME(self)); sync(self))
#endif
#if SNAPSHOTS
  :: STEP_WITH(AMONG_32, MAY_BEGIN_INSTALL, beginInstall)
  :: STEP(installing[self], install())
  :: STEP(installing[self], printf("abandonInstall %c\n", NAME(self)); installing[self] = 0)
#endif
#if FOUND_LOGS
  :: STEP(MAY_TAKE_LOG_BACK, takeLogBack())
#endif
#if LOST_TAILS
  :: STEP_WITH(AMONG_32, MAY_LOSE_TAIL, loseTail)
#endif
#if STATELESS
  :: STEP(MAY_LOSE_STATE, loseState())
  :: STEP(IN(self, stateless), regainState())
  :: STEP_WITH(AMONG_32, MAY_INSTALL_OWN, beginOwnInstall)
#endif
  od
}

// The first founder writes the first entry, in term 0. The others have promised to form the cluster with it. They may
// write the same entry themselves, as those of the library do, or get it from a leader.
init {
  atomic {
    d_step {
      ENTRY(0, 1) = NEW_ENTRY(0, ONLY(FOUNDERS) - 1);
      last[0] = POSITION(0, 1);
      sync(0);
      forming = ONLY(FOUNDERS) - 2;
      promoted = ONLY(FOUNDERS) - 1;
      joined = FOUNDERS
    }
    do :: _nr_pr <= SERVERS -> run server() :: else -> break od
  }
  do :: d_step { checkState() } od
}
