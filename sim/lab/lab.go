// Package lab tests your own state machine or protocol under faults, deterministically. One line in a test does it:
//
//	lab.Test(t, lab.Machine(NewCounter, operations))  // a state machine of package concord/replica
//	lab.Test(t, lab.Protocol(StartABD, lab.Register)) // a protocol of package concord/protocol
//
// [Test] runs the nodes in one goroutine, on a virtual network, virtual disks and skewed clocks. A seed decides the
// requests and the [Faults], and the same seed gives the same run. A search then checks that the responses are
// linearizable. System.Invariant adds your own check of the nodes' states. When all faults have ended, every kind of
// request must get a response again. In half of the seeds, some nodes then fail for good: see System.Tolerates.
//
// Even without any fault, a simulated host does all that the contract of [protocol.Host] allows. Its clock has another
// origin after each start, and drifts: see System.DriftPercent. In some seeds inputs wait a moment, so timers are late,
// and several inputs precede one Flush.
//
// Some faults come at scheduled times. Other faults follow a response, a write to a disk, or a rare message such as a
// vote: a node restarts at once, the node that has just responded is cut off while the node that was cut off before
// comes back, or copies of old messages arrive. Many seeds have a dozen such faults in a row, with requests in between.
//
// A node that stops itself fails the test. The lab first restarts it, as a supervisor does. If a wrong response
// follows, the lab reports that response instead of the stop.
//
// Test shrinks a failing run to the few requests and faults that matter, prints them, and draws them on a page.
//
//	go test             # the seeds 1 to 100
//	go test -seeds=10000
//	go test -seed=7 -v  # one seed, with every message
//	go test -seed=7 -v -html=report.html -events=events.jsonl
//
// The page has a lane for each node and an arrow for each message, and opens at the violation. It shows the term, role
// and log of each server of a [Machine]. For the node of a [Protocol] it shows what the node has saved, or the result
// of its method String if it has one.
//
// [Explore] takes the same [System]. It tries every order of the messages, timers and crashes of a few requests, and
// prints the shortest trace that leads to a violation.
//
// Package concord/cmd/sim/labstudy measures a protocol beside Raft, and plots both.
//
// docs/tutorial.md goes from an empty folder to a bug that is found, shrunk and drawn.
package lab

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"concord/internal/text/escape"
	"concord/prng"
	"concord/protocol"
	"concord/sim/trace"
)

var (
	seedFlag  = flag.Uint64("seed", 1, "the one seed that the lab runs, or the first of -seeds")
	seedsFlag = flag.Int("seeds", 100, "how many seeds the lab runs")
)

func given(name string) (given bool) {
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

// System is what the lab tests. [Machine] and [Protocol] return one. Its fields may be changed before it runs, and a
// field that is zero gets its default.
type System struct {
	// Nodes is how many nodes start, 1 to 9. The default is 3. Their addresses are "a", "b" and so on.
	Nodes int
	// Requests is how many requests a run makes. The default is 60.
	Requests int
	// Duration is the virtual time of requests and faults. The default is 10 s.
	Duration time.Duration
	// Timeout is how long a client waits. The default is 3 s. After the faults, the nodes get 20 timeouts to recover.
	Timeout time.Duration
	// Without are faults that your protocol does not claim to tolerate.
	Without Faults
	// DriftPercent is the most by which a clock runs faster or slower than real time, apart from ClockFaults. It may be
	// 0.1 to 50, or [None] for clocks of equal speed. The default is 4. Two clocks may differ by twice as much, so a
	// lease needs a margin of twice DriftPercent.
	DriftPercent float64
	// Tolerates is how many nodes may be down for good while the running nodes must still respond to every kind of
	// request. The nodes fail one Timeout after the cluster has recovered from the other faults. With [None], no node
	// fails for good.
	//
	// For a [Machine], the default is a minority. For a [Protocol], the default demands nothing: the lab only reports
	// it if requests stall for 5 timeouts while a minority is down, and does not try that if Without has Crashes.
	Tolerates int
	// Invariant, if not nil, sees all nodes after each step of any of them, in [Test] and in [Explore]. Its error is a
	// violation. It must not change the nodes, and must remember nothing: the explorer shows it states in any order.
	Invariant func(nodes []Node) error

	subject subject
	err     error        // of the constructor
	bubble  func(func()) // see history
}

// subject is a state machine or a protocol, with its requests and its checker.
type subject interface {
	// start starts the node of a process. tuning may vary its settings.
	start(p *process, tuning *prng.Rand) (protocol.Node, error)
	// stop releases what start has made.
	stop(p *process)
	// draw returns the text of a request. number is unique in its run.
	draw(r *prng.Rand, number int) string
	// kind names the kind of a request. kinds returns all that draw makes from some number on.
	kind(request string) string
	kinds(r *prng.Rand, number int) []string
	// perform makes a request as a client, which records it.
	perform(c *client)
	// check returns the object to check, and any violation that needs no search.
	check(h *history, thorough bool) (*checked, *Violation)
	describe(message []byte) string
	// shape is equal for messages of the same type, and for few others.
	shape(message []byte) string
	// detail and status are for the events of a run. A node without a status gives nil.
	detail(message []byte) trace.Detail
	status(*process) *trace.Status
}

// None sets a field of System to zero. A literal 0 cannot do that, because it selects the default.
const None = -1

const maxNodes = 9

func (s *System) withDefaults() (System, error) {
	c := *s
	c.Nodes, c.Requests = cmp.Or(c.Nodes, 3), cmp.Or(c.Requests, 60)
	c.Duration, c.Timeout = cmp.Or(c.Duration, 10*time.Second), cmp.Or(c.Timeout, 3*time.Second)
	c.DriftPercent = cmp.Or(c.DriftPercent, 4)
	switch {
	case c.err != nil:
		return c, c.err
	case c.subject == nil:
		return c, errors.New("lab: make the System with lab.Machine or lab.Protocol")
	case c.Nodes < 1 || c.Nodes > maxNodes:
		return c, fmt.Errorf("lab: Nodes must be 1 to %d, and is %d", maxNodes, c.Nodes)
	case c.Requests < 0 || c.Duration < 0 || c.Timeout < 0:
		return c, errors.New("lab: Requests, Duration and Timeout must not be negative")
	case c.DriftPercent != None && !(0.1 <= c.DriftPercent && c.DriftPercent <= 50):
		return c, fmt.Errorf("lab: DriftPercent must be 0.1 to 50, or lab.None, and is %v", c.DriftPercent)
	case c.Tolerates < None || c.Tolerates >= c.Nodes:
		return c, fmt.Errorf("lab: Tolerates must be less than the %d Nodes, or lab.None, and is %d", c.Nodes, c.Tolerates)
	case c.replicated() && c.Tolerates > (c.Nodes-1)/2:
		return c, fmt.Errorf("lab: a Machine needs a majority, so Tolerates may be at most %d", (c.Nodes-1)/2)
	}
	return c, nil
}

// Violation is the error for a run in which a checked property does not hold.
type Violation struct {
	// Property names what was violated: "linearizability", "invariant", "error", "progress", "determinism", "snapshot",
	// "replication", "panic" or "stopped". It is "undecided" if the search did not finish, and "specification" for a
	// wrong step of Concord's own Raft.
	Property string
	Message  string
}

func (v *Violation) Error() string { return v.Property + ": " + v.Message }

func violated(property, format string, args ...any) *Violation {
	return &Violation{property, fmt.Sprintf(format, args...)}
}

// progressEvery is how often a long test says how far it is.
const progressEvery = 10 * time.Second

// Test runs seeds until one fails, and then fails the test with the shrunk run.
func Test(t testing.TB, s *System) {
	t.Helper()
	first, count := *seedFlag, *seedsFlag
	if given("seed") && !given("seeds") {
		count = 1
	}
	if count < 1 {
		t.Fatal("lab: -seeds must be positive")
	}
	s = s.withBubble(t)
	var total Stats
	var firstRun *Run
	told := time.Now()
	for i := range count {
		run, err := s.Run(first + uint64(i))
		if err != nil {
			t.Fatal(err)
		}
		if run.Violation != nil {
			t.Fatal(explain(t, run, count == 1))
		}
		if count == 1 && testing.Verbose() {
			t.Logf("%s\n%s", run.Trace(), run)
		}
		firstRun = cmp.Or(firstRun, run)
		if total.add(&run.Stats); time.Since(told) > progressEvery {
			told = time.Now()
			t.Logf("%d of %d seeds hold", i+1, count)
		}
	}
	t.Logf("%d seeds hold: %v", count, &total)
	if total.Stalls > 0 && !testing.Verbose() { // go test shows no log of a test that passes
		fmt.Printf("%s: %s\n", t.Name(), total.progress())
	}
	if wantsFiles() {
		t.Log(firstRun.writeFiles(t, replayOf(t, first)))
	}
}

func (s *System) withBubble(t testing.TB) *System {
	c := *s
	if t, ok := t.(*testing.T); ok {
		c.bubble = func(f func()) { synctest.Test(t, func(*testing.T) { f() }) }
	}
	return &c
}

func explain(t testing.TB, failed *Run, single bool) string {
	small := failed.Shrink()
	var b strings.Builder
	if single && testing.Verbose() {
		b.WriteString("\n" + small.Trace())
	}
	replay := replayOf(t, failed.Seed)
	fmt.Fprintf(&b, "seed %d violates %v\n\nshrunk from %s to %s:\n%s\nreplay: %s\n", failed.Seed, small.Violation,
		failed.plan.size(), small.plan.size(), small, replay)
	return b.String() + small.writeFiles(t, replay)
}

// replayOf returns the command that runs one seed of a test. It names the package unless that is the module's root.
func replayOf(t testing.TB, seed uint64) string {
	words := []string{"go", "test"}
	if build, ok := debug.ReadBuildInfo(); ok {
		if tested := strings.TrimSuffix(build.Path, ".test"); strings.HasPrefix(tested, build.Main.Path+"/") {
			words = append(words, tested)
		}
		if i := slices.IndexFunc(build.Settings, func(s debug.BuildSetting) bool { return s.Key == "-tags" }); i >= 0 {
			words = append(words, "-tags="+build.Settings[i].Value)
		}
	}
	name := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	return escape.Shell(append(words, "-run", name, fmt.Sprint("-seed=", seed), "-v")...)
}
