// Leases and transfers, with time and without logs. While a leader holds a lease, no later one may be elected.
//
// A run sets these bounds:
//
//     SERVERS      voters, at most 5
//     TERMS        at most 3
//     TRANSFERS    how many each leader may begin
//
// It sets each of these to 1 or 0:
//
//     REMOVALS     the removal of server a is not committed, so a majority with or without it is a quorum
//     SUSPENSIONS  one clock at a time stands still or leaps ahead, and its server notices that afterwards
//     RELOADS      the servers get a longer or a shorter timeout, one after the other
//
// There is no election timer, so a server campaigns as soon as its promise allows, as after a false hint.
#include "common.pml"

mtype = {
  promise_kept__campaigns, promise_kept__votes, promise_kept__late_campaigns, promise_kept__late_votes,
  promise_kept__restarts, promise_kept__transfers_after_restarts, promise_kept__jumps, promise_kept__reloads,
  lease_from_quorum, lease_from_quorum__drift, lease_from_quorum__transfers, lease_from_quorum__aborts,
  lease_from_quorum__jumps, lease_from_quorum__reloads
};

// In a unit of time, each promise runs down on the fastest clock, and each lease on the slowest.
#define FAST  10
#define SLOW  9
#define SHORT 10
#define LONG  20

byte term[SERVERS], votes[SERVERS];
byte leaders, elected;                        // those that lead, and the newest term that has had a leader
byte firstTimeout, reloaded, suspended;       // the first LeaseTimeout, and two sets of servers
byte leaseLength[SERVERS], promiseLength[SERVERS];

// Of a leader's timestamps, only the order matters. So its clock is the number of its next or present transfer.
byte clock[SERVERS], handingOver;
byte orders[(TERMS + 1) * SERVERS], ages[SERVERS * SERVERS] = LONG;
#define ORDER(t, s) orders[(t) * SERVERS + (s)]  // the time of the newest TimeoutNow to s, which may still arrive
#define AGE(l, s)   ages[(l) * SERVERS + (s)]    // of the newest heartbeat of l that s has acknowledged

byte promise[SERVERS], unknownPromise[SERVERS];  // the time that is left of each. The second is from before a restart.
byte promisedIn[SERVERS], promisedAt[SERVERS];   // the term and the timestamp of the heartbeat that asked for it
byte orderedAt[SERVERS];                         // the timestamp of the TimeoutNow for which a candidate campaigns

hidden byte i, j;

#define IS_QUORUM(set) (QUORUM(set, ALL) || REMOVALS && QUORUM(set, ALL - 1))
#define TIMEOUT        (IN(self, reloaded) -> SHORT + LONG - firstTimeout : firstTimeout)
#define LEASE(l)       (WAIVED(lease_from_quorum__drift) -> leaseLength[l] : leaseLength[l] * SLOW / FAST)
#define GRANTS(s, l)   (s == l || AGE(l, s) < LEASE(l))
#define HOLDS_LEASE(l) \
  (RULE(lease_from_quorum__transfers, !IN(l, handingOver)) && RULE(lease_from_quorum, IS_QUORUM(THOSE(GRANTS, l))))

inline endLease() { for (i : 0 .. SERVERS - 1) { AGE(self, i) = LONG } skip }

inline stepDown() {
  endLease();
  leaders = leaders & ~ONLY(self); handingOver = handingOver & ~ONLY(self);
  clock[self] = 0; votes[self] = 0; orderedAt[self] = 0
}

// A heartbeat arrives at once. A delay would only prolong the promise, or shorten the lease.
#define MAY_HEAR(l) (l < SERVERS && l != self && IN(l, leaders & ~suspended) && term[l] >= term[self])

inline hearLeader(l) {
  printf("hearLeader %c from %c\n", NAME(self), NAME(l));
  stepDown();
  term[self] = term[l];
  AGE(l, self) = 0;
  if
  :: !IN(l, handingOver) ->
    promise[self] = MAX(promise[self], promiseLength[self]); promisedIn[self] = term[l]; promisedAt[self] = clock[l]
  :: else
  fi
}

// Whether the leader of term t has asked this server for no lease since it ordered a transfer.
#define RELEASED(t, order, part) (order > 0 && RULE(promise_kept__transfers_after_restarts, !unknownPromise[self]) && \
  RULE(part, promisedIn[self] < t || promisedIn[self] == t && promisedAt[self] <= order))

#define MAY_CAMPAIGN  (term[self] < TERMS && RULE(promise_kept__campaigns, !promise[self]))
#define MAY_TAKE_OVER (term[self] < TERMS && RELEASED(term[self], ORDER(term[self], self), promise_kept__late_campaigns))
#define MAY_VOTE(c) (c < SERVERS && votes[c] && term[c] > term[self] && \
  (RULE(promise_kept__votes, !promise[self]) || RELEASED(term[c] - 1, orderedAt[c], promise_kept__late_votes)))

inline campaign(ordered) {
  stepDown();
  orderedAt[self] = ordered * ORDER(term[self], self);
  term[self]++;
  votes[self] = ONLY(self)
}

inline grantVote(c) {
  printf("grantVote %c to %c\n", NAME(self), NAME(c));
  stepDown();
  term[self] = term[c];
  votes[c] = votes[c] | ONLY(self)
}

inline lead() {
  printf("lead %c\n", NAME(self));
  stepDown();
  leaders = leaders | ONLY(self); elected = MAX(elected, term[self]); clock[self] = 1;
  promise[self] = 0; unknownPromise[self] = 0
}

#define MAY_HAND_OVER(s) \
  (s < SERVERS && s != self && IN(self, leaders & ~handingOver) && clock[self] <= TRANSFERS && term[self] < TERMS)

inline handOver(s) {
  printf("handOver %c to %c\n", NAME(self), NAME(s));
  handingOver = handingOver | ONLY(self);
  ORDER(term[self], s) = clock[self]
}

inline abortTransfer() {
  printf("abortTransfer %c\n", NAME(self));
  handingOver = handingOver & ~ONLY(self);
  clock[self]++;
  WHEN(!WAIVED(lease_from_quorum__aborts), endLease())
}

// The fault model assumes that all servers have the same timeout when one of them starts.
#define MAY_RESTART (reloaded == 0 || reloaded == ALL)

inline restart() {
  printf("restart %c\n", NAME(self));
  stepDown();
  leaseLength[self] = TIMEOUT; promiseLength[self] = TIMEOUT;
  promise[self] = (term[self] > 0 && !WAIVED(promise_kept__restarts)) * TIMEOUT;
  unknownPromise[self] = promise[self]; promisedIn[self] = 0; promisedAt[self] = 0
}

inline jumpClock() {
  printf("jumpClock %c\n", NAME(self));
  suspended = suspended & ~ONLY(self);
  WHEN(!WAIVED(lease_from_quorum__jumps), endLease());
  promise[self] = (promise[self] && !WAIVED(promise_kept__jumps)) * promiseLength[self];
  unknownPromise[self] = promise[self]
}

inline retime() {
  printf("retime %c\n", NAME(self));
  reloaded = reloaded | ONLY(self);
  leaseLength[self] = (WAIVED(lease_from_quorum__reloads) -> TIMEOUT : SHORT);
  promiseLength[self] = (WAIVED(promise_kept__reloads) -> TIMEOUT : LONG)
}

inline pass() {
  printf("pass\n");
  for (j : 0 .. SERVERS - 1) {
    if
    :: !IN(j, suspended) ->
      promise[j] = MAX(promise[j] - FAST, 0); unknownPromise[j] = MAX(unknownPromise[j] - FAST, 0);
      for (i : 0 .. SERVERS - 1) { AGE(j, i) = (AGE(j, i) + SLOW < LEASE(j) -> AGE(j, i) + SLOW : LONG) }
    :: else
    fi
  }
}

inline afterStep() {
  for (j : 0 .. SERVERS - 1) {
    CHECK("Fresh Reads", !(term[j] < elected && IN(j, leaders & ~suspended) && HOLDS_LEASE(j)));
    WHEN(!promise[j], promisedIn[j] = 0; promisedAt[j] = 0)
  }
  skip
}

proctype server() {
  do
  :: STEP_WITH(AMONG_8, MAY_HEAR, hearLeader)
  :: STEP(MAY_CAMPAIGN, printf("campaign %c\n", NAME(self)); campaign(false))
  :: STEP(MAY_TAKE_OVER, printf("campaign %c as ordered\n", NAME(self)); campaign(true))
  :: STEP_WITH(AMONG_8, MAY_VOTE, grantVote)
  :: STEP(IS_QUORUM(votes[self]), lead())
  :: STEP_WITH(AMONG_8, MAY_HAND_OVER, handOver)
  :: STEP(IN(self, handingOver), abortTransfer())
  :: STEP(MAY_RESTART, restart())
  :: STEP(RELOADS && !IN(self, reloaded), retime())
  :: STEP(SUSPENSIONS && !suspended, printf("suspend %c\n", NAME(self)); suspended = ONLY(self));
     STEP(true, jumpClock())
  od
}

init {
  atomic {
    if :: firstTimeout = LONG :: RELOADS -> firstTimeout = SHORT fi;
    do
    :: _nr_pr <= SERVERS -> leaseLength[_nr_pr - 1] = firstTimeout; promiseLength[_nr_pr - 1] = firstTimeout; run server()
    :: else -> break
    od
  }
  do :: STEP(true, pass()) od
}
