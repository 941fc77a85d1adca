// Package mutants proves that the simulator's checkers notice bugs. Each mutant is a known bug, as a change of a few
// words of the product's source. The source itself is never touched. The go command builds one simulator with changed
// files laid over the originals (go build -overlay), so the product contains nothing of a mutant. That program has all
// the bugs, and an environment variable activates one of them (schema.go).
//
//	go run ./cmd/sim mutants -check                        replays all that is stored of each bug
//	go run ./cmd/sim mutants -update                       replaces what no longer finds its bug
//	go run ./cmd/sim mutants -only=ack-before-disk         hunts the harm of one bug
//	go run ./cmd/sim mutants -judge -only=ack-before-disk  hunts its wrong step
//
// There are three records. Two show the harm that a bug does. They run without the judges of package spec, which would
// end a run before any other checker has a chance to fail.
//
// The file testdata/found.txt has a line for each: the preset and seed that find it, and the checker that fires first.
// The same checker has to fire the next time. To accept another one, change the line. "core" is an assertion in the
// code itself. "recovery" means that a server cannot start from its own disk, and "liveness" that a healed cluster does
// not come to rest. Some bugs of gossip hardly show in whole nodes, so the harness hunts them in pools alone.
//
// With -explore, the explorer hunts the bugs of raft and swim (explore.go). Its record is testdata/explored.txt, and
// the shortest traces are in testdata/traces. A trace outlives most changes of the code, and a seed does not. So a bug
// that has a trace keeps a seed only if one of the first few finds it.
//
// With -judge, only a judge's verdict counts (judge.go). The record is testdata/judged.txt. It has the cheapest run in
// which a step is refused, and the rule that refuses it. A bug with a verdict needs no other evidence.
//
// Some bugs are those of other implementations (published.go, blind.go). Each has its Source.
//
// Nothing can notice these bugs, so they are no mutants:
//   - A server votes without being asked.
//   - A follower without a leader accepts an append from a leader of an earlier term. The term in the answer ends that
//     leader.
//   - The result of an entry goes to a proposal whose entry it replaced. Leaders answer their proposals before that can
//     happen.
//   - Gossip spreads old failures as news. Members ignore them, because they soon forget such members.
//   - A failed sync is not tried again. The full sync every minute repairs it.
//   - A follower asks only once for a read index. A node that far from its leader forwards all reads;
//     TestReadIndexAtAFarFollower in raft checks it.
//   - Connections leave from another address than bind_addr. Simulated hosts have no sockets;
//     TestFirewallAdmitsOnlyBindAddresses in agenttest checks it.
//   - A new agent sends its claim before it has seen who replies (swim.Node.AskFirst). A simulated agent without a pool
//     has seeds in only one cluster; TestNewAgentJoinsTwoClustersAtOnce in agent/node checks it.
package mutants

// Mutant is a bug to plant. It may change the bodies of functions and the values of variables, and add variables.
type Mutant struct {
	Name string
	What string // the bug, in a sentence
	File string // in the repository
	Old  string // the text to replace, once in the file
	New  string // the text to put there
	// Also is a further change, in another function. Only its File, Old, New and Also count.
	Also *Mutant
	// Source is the report in which another implementation had the bug. Our own bugs have none.
	Source string
	// Liveness marks a bug with a Source that costs only progress or time. The others of these break safety.
	Liveness bool
	// FirstAttempt is set for a bug that was chosen after the judges were finished, and without knowledge of them. It
	// tells what found the bug before anything was changed for its sake, and so it never changes.
	FirstAttempt Finder
	// Preset is the one to look in, of cmd/sim, or Pools; empty: swarm and torture.
	Preset string
	// Unrepeatable marks a bug whose state outlasts a run. A page needs a second run in the same process, so it gets none.
	Unrepeatable bool
	// Missed says why neither a seed nor a trace finds the bug. Every other bug must have one of the two, or a judge's
	// verdict. If it names a test, as "TestName in package", that test has to find the bug.
	Missed string
}

// Finder is what has found a bug.
type Finder int

// The finders.
const (
	ByJudge   Finder = iota + 1
	ByHarm           // another checker, and no judge
	ByNothing        // it was missed
)

// Pools stands for the simulator of pools (sim/pool) among the presets of the other one.
const Pools = "pools"
