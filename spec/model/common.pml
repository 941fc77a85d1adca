// What both models need: guards that a run can waive, properties, sets of servers, and choices.

#if SERVERS < 1 || SERVERS > 5 || TERMS < 1 || TERMS > 3
#error "choose 1 to 5 SERVERS, and 1 to 3 TERMS"
#endif

// A guard has the name of the judge's rule, with _ for -. One part of a rule is called rule__part.
// A run waives the guards that it names in WITHOUT and AND_WITHOUT.
#define WAIVED(name)      (name == WITHOUT || name == AND_WITHOUT)
#define RULE(name, holds) (WAIVED(name) || (holds))

#define WHEN(condition, action) if :: (condition) -> action :: else fi
#define CHECK(property, holds)  WHEN(!(holds), printf("violated: "); printf(property); printf("\n"); assert(false))
#define MAX(x, y)               ((x) > (y) -> (x) : (y))
#define MIN(x, y)               ((x) < (y) -> (x) : (y))

// Each server is a process. A set of servers has one bit for each.
#define self             (_pid - 1)
#define NOBODY           7
#define ONLY(s)          (1 << (s))
#define IN(s, set)       ((set) >> (s) & 1)
#define QUORUM(set, all) (2 * size[(set) & (all)] > size[all])
#define NAME(s)          ('a' + (s))
#define ALL              (ONLY(SERVERS) - 1)

// The set of the servers s for which holds(s, x) is true.
#define THOSE(holds, x) \
  (ONE_OF(holds, 0, x) | ONE_OF(holds, 1, x) | ONE_OF(holds, 2, x) | ONE_OF(holds, 3, x) | ONE_OF(holds, 4, x))
#define ONE_OF(holds, s, x) ((s < SERVERS && holds(s % SERVERS, x)) << s)

// A hidden variable is no part of the state. It is constant, or used only within one step.
hidden byte size[32] = { 0,1,1,2,1,2,2,3, 1,2,2,3,2,3,3,4, 1,2,2,3,2,3,3,4, 2,3,3,4,3,4,4,5 };

// STEP is one atomic step. STEP_WITH has one for each argument that its guard allows, among the first 8 or 32 numbers.
// Each model defines afterStep.
byte argument;
#define STEP(guard, action) d_step { guard -> action; afterStep() }
#define STEP_WITH(among, guard, action) \
  atomic { if among(guard, 0) fi; d_step { action(argument); argument = 0; afterStep() } }
#define AMONG_1(guard, n)  :: d_step { guard((n)) -> argument = n }
#define AMONG_4(guard, n)  AMONG_1(guard, n) AMONG_1(guard, n + 1) AMONG_1(guard, n + 2) AMONG_1(guard, n + 3)
#define AMONG_8(guard, n)  AMONG_4(guard, n) AMONG_4(guard, n + 4)
#define AMONG_32(guard, n) AMONG_8(guard, n) AMONG_8(guard, n + 8) AMONG_8(guard, n + 16) AMONG_8(guard, n + 24)
