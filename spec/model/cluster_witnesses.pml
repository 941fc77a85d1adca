// Disks that go back, and the witnesses that notice it (raft/witness.go). A part of cluster.pml.

// The testimony. One entry stands for those of all witnesses: a server that lacks an older entry lacks the newest, too.

// Server s acknowledges this many entries to the leader of term t, which may know the commits of all earlier terms.
// Its older acknowledgements count for nothing here: it may have lost its disk, and been admitted before their commit.
inline witness(s, t, length) {
  k = (WAIVED(no_false_alarm__commits) -> ENTRIES : 0);
  for (i : 1 .. t) { k = MAX(k, committed[i]) }
  k = MIN(k, (WAIVED(no_false_alarm__late_commits) -> MATCHED(t, s) : length));
  WHEN(k > 0 && POSITION_IN(t, k) > witnessed[s], witnessed[s] = POSITION_IN(t, k))
}

#define LACKS(d, had) (had && !HAS(last[d], TERM(had), INDEX(had)))

// This is hasForgotten.
#define HAS_FORGOTTEN(s) (RULE(no_false_alarm__empty_logs, !BLANK(s)) && !IS_ROLLED_BACK(s) && \
  RULE(no_false_alarm__admissions, admittedAt[s] < witnessed[s]) && \
  (ASKS_COMMIT_INDEX(s) -> INDEX(witnessed[s]) > committed[term[s]] : LACKS(s, witnessed[s])))
#define ASKS_COMMIT_INDEX(s) (LEADS(s) && TERM(witnessed[s]) == term[s] && !WAIVED(no_false_alarm__commits))

inline hearWitness(s) {
  printf("hearWitness %c of %d in term %d\n", NAME(s), INDEX(witnessed[s]), TERM(witnessed[s]));
  CHECK("No False Alarm", IN(s, wentBack));
  stepDown(s);
  admittedAt[s] = ROLLED_BACK;
  readmittedAt[s] = 0;
  question[s] = 0
}

// Without LATE_WITNESSES, a server is shown its entry before it takes another step, and again after each restart.
inline testify(s) {
  WHEN(!LATE_WITNESSES && !WAIVED(notices_rollback) && HAS_FORGOTTEN(s), hearWitness(s));
#if COPIES
  WHEN(IN(s, imaged) && !BLANK(s) && !AWAITS_READMISSION(s), overtaken = overtaken | ONLY(s))
#endif
}

// The readmission. It begins with askAdmission, as that of an empty server does.

// The server keeps the entries that it knows to be committed, which may be any number of those that are.
#define MAY_BE_READMITTED(kept) (IS_ROLLED_BACK(self) && MAY_BE_ADMITTED && !installing[self] && \
  kept <= committed[term[self]] && (kept == 0 || HAS(last[self], term[self], MAX(kept, 1))))

inline readmit(kept) {
  printf("readmit %c in term %d, keeping %d\n", NAME(self), term[self], kept);
  readmittedAt[self] = question[self];
  question[self] = 0;
  last[self] = (kept -> POSITION_IN(term[self], kept) : 0);
  storedCommit[self] = MIN(storedCommit[self], kept)
}

// The code also waits until an entry after the kept ones is durable.
#define MAY_END_ROLLBACK (readmittedAt[self] && last[self] > 0)

inline endRollback() {
  printf("endRollback %c\n", NAME(self));
  admittedAt[self] = readmittedAt[self];
  readmittedAt[self] = 0;
  question[self] = 0
}

// The faults. Each server has at most one image at a time. The image of an empty disk would be a lost disk.

#define MAY_TAKE_IMAGE (images < ROLLBACKS + COPIES && !IN(self, imaged) && (last[DISK(self)] > 0 || IN(self, forming)))

inline takeImage() {
  printf("takeImage %c\n", NAME(self));
  copy(IMAGE(self), DISK(self));
  imaged = imaged | ONLY(self);
  formingImages = formingImages | forming & ONLY(self);
  images++
}

// A server that starts from its image knows, or can be shown, that it has forgotten something.
#define IMAGE_GIVES_ITSELF_AWAY (last[IMAGE(self)] == 0 && !IN(self, formingImages) || IS_ROLLED_BACK(IMAGE(self)) || \
  admittedAt[IMAGE(self)] < witnessed[self] && LACKS(IMAGE(self), witnessed[self]))

#define IMAGE_HAS(field) (field[IMAGE(self)] == field[DISK(self)])
#define MAY_ROLL_BACK (IN(self, imaged) && (IMAGE_GIVES_ITSELF_AWAY || FORGOTTEN_VOTES && IMAGE_HAS(last) || \
  FORGOTTEN_ENTRIES && IMAGE_HAS(term) && IMAGE_HAS(voted)))

// A machine has forgotten nothing if the other one has had no say since its last turn.
#define MAY_TAKE_TURNS (IN(self, imaged) && (IMAGE_GIVES_ITSELF_AWAY || !IN(self, overtaken) || CURRENT_COPIES))

#define SWAP(field) n = field[IMAGE(self)]; field[IMAGE(self)] = field[DISK(self)]; field[DISK(self)] = n

// The disk and its image change places.
inline startFromImage() {
  stepDown(self);
  SWAP(last); SWAP(term); SWAP(voted); SWAP(admittedAt);
  n = (forming ^ formingImages) & ONLY(self);
  forming = forming ^ n;
  formingImages = formingImages ^ n;
  storedCommit[self] = 0;
  wentBack = wentBack | ONLY(self);
  restart();
  lost = lost & ~ONLY(self) | BLANK(self) << self
}

inline rollBack() {
  printf("rollBack %c\n", NAME(self));
  startFromImage();
  erase(IMAGE(self));
  imaged = imaged & ~ONLY(self);
  formingImages = formingImages & ~ONLY(self)
}

inline takeTurns() {
  printf("takeTurns %c\n", NAME(self));
  startFromImage();
  overtaken = overtaken & ~ONLY(self)
}
