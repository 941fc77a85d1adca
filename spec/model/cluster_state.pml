// The state of cluster.pml, and the terms in which its rules speak of it.

#define ANY 255

#if FOUNDERS < 1 || FOUNDERS > SERVERS || ENTRIES < 2 || ENTRIES > 7 || SLOW_DISKS > 1
#error "choose 1 to SERVERS FOUNDERS, 2 to 7 ENTRIES, and 0 or 1 for SLOW_DISKS"
#endif
#if STATELESS && !SNAPSHOTS
#error "choose SNAPSHOTS with STATELESS"
#endif
#if ROLLBACKS && COPIES
#error "choose ROLLBACKS or COPIES"
#endif

#if ROLLBACKS || COPIES
#define IMAGES 1
#else
#define IMAGES 0
#endif
#define TESTIMONY (WITNESSES || IMAGES)

// A position is the term and the index of an entry. The greater of two is the more up to date. 0 is an empty log.
#define POSITION(t, index) ((t) * 8 + (index))
#define TERM(position)     ((position) / 8)
#define INDEX(position)    ((position) % 8)

// A server's log is a prefix of the log of the leader that has made its last entry, so one position describes it. That
// is Log Matching, which checkAppend checks before a step relies on it.
#define DISK(s) ((s) + SLOW_DISKS * SERVERS) // where these arrays have the durable state of a server
#define ASIDE(s) (DISK(s) + FOUND_LOGS * SERVERS) // and the one that it has lost last
#define IMAGE(s) (ASIDE(s) + IMAGES * SERVERS)    // and its image, or the disk of its other machine
byte last[IMAGE(SERVERS)], term[IMAGE(SERVERS)], voted[IMAGE(SERVERS)], admittedAt[IMAGE(SERVERS)];

#define ROLLED_BACK 255 // an admission that no log reaches

inline erase(d) { last[d] = 0; term[d] = 0; voted[d] = false; admittedAt[d] = 0 }

inline copy(to, from) {
  last[to] = last[from]; term[to] = term[from]; voted[to] = voted[from]; admittedAt[to] = admittedAt[from]
}

// What the leader of each term knows. Its log and its commit index outlive it, in the messages that it has sent.
byte logs[(TERMS + 1) * ENTRIES];  // an entry is its term, and the voters from there on
byte committed[TERMS + 1];         // 0 until an entry of the term is committed
byte leader[TERMS + 1] = NOBODY;
byte matched[TERMS * SERVERS];
byte responders[TERMS + 1];        // see noteResponses
#define MATCHED(t, s) matched[((t) - 1) * SERVERS + (s)]

// A run that does not use one of these keeps it out of its states.
#if !SLOW_VOTES
hidden
#endif
byte votes[SERVERS];     // that a candidate has got
#if !SLOW_VOTES && !IMAGES
hidden
#endif
byte question[SERVERS];  // the position that the answer to a request for admission will have
#if !TESTIMONY
hidden
#endif
byte witnessed[SERVERS]; // the last committed entry that any server knows to have been on this one's disk
#if !IMAGES
hidden
#endif
byte readmittedAt[SERVERS], // the admission that will replace ROLLED_BACK. It is not durable.
     images,             // how many have been taken
     imaged,             // the servers that have one
     formingImages,      // those whose image may vote with an empty log
     overtaken,          // those whose running machine may have promised what the other one does not know
     wentBack;           // those that have ever started from an image
#if !SNAPSHOTS
hidden
#endif
byte installing[SERVERS],
     stateless;          // the servers that have a log, and no state to apply it to
#if !COMMIT_FILE
hidden
#endif
byte storedCommit[SERVERS];
#if !LOST_TAILS
hidden
#endif
byte lostTails;
byte forming;            // the founders that may vote with an empty log
byte lost;               // the servers that have lost their disks, and have stored no entry since
byte promoted;           // the servers that are voters in any entry
byte lostDisks;
byte joined;             // how many identities have been used

hidden byte i, j, k, n, common, supporters;

// The log of term t.
#define NEW_ENTRY(t, voters)  ((t) * 32 + (voters))
#define ENTRY(t, index)       logs[(t) * ENTRIES + (index) - 1]
#define TERM_AT(t, index)     (ENTRY(t, index) / 32)
#define VOTERS_AT(t, index)   (ENTRY(t, index) % 32)
#define POSITION_IN(t, index) POSITION(TERM_AT(t, index), index)
#define HAS(end, t, index)    (INDEX(end) >= index && TERM_AT(TERM(end), index) == TERM_AT(t, index))

// FOLD combines f(t, index) over the indexes from low to high.
#define FOLD(op, f, t, low, high) (AT(f, t, 1, low, high) op AT(f, t, 2, low, high) op AT(f, t, 3, low, high) op \
  AT(f, t, 4, low, high) op AT(f, t, 5, low, high) op AT(f, t, 6, low, high) op AT(f, t, 7, low, high))
#define AT(f, t, index, low, high) (index >= low && index <= high -> f(t, (index - 1) % ENTRIES + 1) : 0)
#define IS_INHERITED(t, index)          (ENTRY(t, index) && TERM_AT(t, index) < t)
#define PRECEDES_CHANGE(t, index)       (VOTERS_AT(t, index) != VOTERS_AT(t, (index) % ENTRIES + 1))
#define TERM_START(t)                   (FOLD(+, IS_INHERITED, t, 1, ENTRIES) + 1)
#define VOTERS_SINCE(t, low, high)    FOLD(|, VOTERS_AT, t, low, high)
#define CHANGES_BETWEEN(t, low, high) FOLD(+, PRECEDES_CHANGE, t, low, high - 1)

#define HAS_LEADER(t)      (leader[t] != NOBODY)
#define IS_READY(t)        (committed[t] > 0 && TERM_AT(t, committed[t]) == t)
#define POSSIBLE_VOTERS(t) (VOTERS_AT(t, MAX(committed[t], 1)) | VOTERS(leader[t]))
#define MAY_READ(t)        (HAS_LEADER(t) && RULE(own_term_committed__reads, IS_READY(t)))

// Server s.
#define LENGTH(s) INDEX(last[s])
#define VOTERS(s) (last[s] -> VOTERS_AT(TERM(last[s]), LENGTH(s)) : 0)
#define LEADS(s)  (leader[term[s]] == s)
#define BLANK(s)  (last[s] == 0 && !IN(s, forming))

#define IS_ROLLED_BACK(s)     (IMAGES && admittedAt[s] == ROLLED_BACK)
#define AWAITS_READMISSION(s) (IS_ROLLED_BACK(s) && !readmittedAt[s])

#define REACHES(s, end)    (last[s] >= end)
#define CAUGHT_UP(s)       (IS_ROLLED_BACK(s) -> WAIVED(caught_up__rollbacks) : RULE(caught_up, REACHES(s, admittedAt[s])))
#define HAS_TIMER(s)       !(WAIVED(voter_has_timer__stateless) && IN(s, stateless))
#define RESPONDS(s, t)     (term[s] <= t && RULE(disk_not_lost__heartbeats, !BLANK(s)) && \
  RULE(disk_not_lost__rollbacks, !AWAITS_READMISSION(s)))

// Whether s would vote for candidate c in a new term.
#define SUPPORTS(s, c) (RULE(disk_not_lost__votes, !BLANK(s)) && RULE(log_up_to_date, REACHES(c, last[s])) && \
  (IS_ROLLED_BACK(s) -> WAIVED(candidate_caught_up__rollbacks) : RULE(candidate_caught_up, REACHES(c, admittedAt[s]))))

inline findSupporters(c) { supporters = ONLY(c) | THOSE(SUPPORTS, c) }

// The consistency check of figure 2 compares only the terms at one index.
inline findCommonPrefix(position, t) {
  common = INDEX(position);
  do :: common > 0 && !(ENTRY(t, common) && HAS(position, t, common)) -> common-- :: else -> break od
}

inline stepDown(s) {
  votes[s] = 0;
  if
  :: LEADS(s) ->
    for (k : 0 .. SERVERS - 1) { MATCHED(term[s], k) = 0 }
    responders[term[s]] = 0;
    leader[term[s]] = NOBODY
  :: else
  fi
}

inline adoptTerm(s, t) {
  stepDown(s);
  WHEN(t > term[s], term[s] = t; voted[s] = false; question[s] = 0)
}

// The end of a lost tail need not be committed, so a leader may cut a log that has reached it below it again.
#define IS_FINAL(p) (!LOST_TAILS || INDEX(p) <= committed[TERM(p)])

// States that differ only in what no rule will read again become equal.
inline forgetDetails(s) {
#if FOUND_LOGS
  WHEN(last[ASIDE(s)] == 0 || last[DISK(s)] > 0 && !WAIVED(keeps_log__found_logs), erase(ASIDE(s)));
#endif
  WHEN(last[DISK(s)] > 0, forming = forming & ~ONLY(s); lost = lost & ~ONLY(s));
  WHEN(last[DISK(s)] >= admittedAt[s] && IS_FINAL(admittedAt[s]) && !IS_ROLLED_BACK(DISK(s)),
    admittedAt[s] = 0; admittedAt[DISK(s)] = 0);
  for (i : 1 .. TERMS) { WHEN(MATCHED(i, s) > 0 && MATCHED(i, s) <= committed[i], MATCHED(i, s) = 1) }
  skip
}
