//go:build system

package mutants

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// sign shows in the output of tests that they found a bug. Its group names what failed, and the flag runs only that.
type sign struct {
	pattern *regexp.Regexp
	flag    string
}

var (
	failedTest = sign{regexp.MustCompile(`--- FAIL: (\w+)`), "-test.run=^%s$"}
	failedSeed = sign{regexp.MustCompile(`seed (\d+) violates .*`), "-seed=%s"}
)

func TestLabFindsTheBugsOfTheDriver(t *testing.T) {
	plantInTests(t, "./examples/counter", Driver).hunt(Driver, failedSeed, "-test.run=Seeds", "-seeds=3000")
}

func TestTestsFindTheBugsOfTheCacheAndOfCosts(t *testing.T) {
	p := plantInTests(t, "./agent/node/machine", slices.Concat(Cache, Costs))
	p.hunt(Cache, failedTest, "-test.run=CacheDuringWrites|CacheAroundACommit|KeyIsOfTheState")
	p.hunt(Costs, failedTest, "-test.run=Room|ShareAScan|PermissionFirst")
}

func TestAPropertyFindsTheBugsOfTheRestorer(t *testing.T) {
	plantInTests(t, "./catalog", Restorer).hunt(Restorer, failedTest, "-test.run=RestorerEquals", "-rapid.seed=1",
		"-rapid.checks=1000", "-rapid.nofailfile", "-rapid.shrinktime=1ms")
}

func TestPropertiesFindTheBugsOfTheUndo(t *testing.T) {
	plantInTests(t, "./catalog", Undo).hunt(Undo, failedTest, "-test.run=UndoAgainstStates|NewValuesAreWhat",
		"-rapid.seed=1", "-rapid.checks=300", "-rapid.nofailfile", "-rapid.shrinktime=1ms")
}

func TestTestsFindTheBugsOfStaleAnswers(t *testing.T) {
	plantInTests(t, "./agent/api/dns/stale", Stale).hunt(Stale, failedTest, "-test.run=ARefusal|ACrash|TheirToken")
}

func TestTestsFindMissingRetries(t *testing.T) {
	plantInTests(t, "./agent/node/duty", DutyRetries).hunt(DutyRetries, failedTest, "-test.run=IsRetried|FailedRead|Recreated")
}

func TestTestsFindMissingRepairs(t *testing.T) {
	plantInTests(t, "./agent/node/local", SyncRepairs).hunt(SyncRepairs, failedTest, "-test.run=ChangesInFlight")
}

func TestTestsFindSilentWitnesses(t *testing.T) {
	plantInTests(t, "./raft", Witnesses).hunt(Witnesses, failedTest, "-test.run=Golden|Testimony|WitnessKeeps|MemoryWentBack")
}

func TestCounterexamplesOfTheModelHarmRealServers(t *testing.T) {
	concord4 := Mutant{Name: "admission-ignored", What: "one entry lets an empty server campaign and vote again",
		File: "raft/lost.go", Old: "return n.log.last() > 0 && Position{", New: "return false && Position{"}
	p := plantInTests(t, "./spec/model", []Mutant{concord4})
	for _, name := range []string{"founder-elects-itself", "removed-server-wins", "two-disks"} {
		out, err := p.run(t, concord4, "-test.run=RealServersRefuse/"+name)
		require.Error(t, err, name)
		require.Regexp(t, "violated (Leader Completeness|State Machine Safety)", out, name)
	}
}

// The reason why the simulator misses a bug may name a test that finds it.
func TestTestsFindWhatTheSimulatorMisses(t *testing.T) {
	t.Parallel()
	named := regexp.MustCompile(`(Test\w+) in (\S+)`)
	byPackage := map[string][]Mutant{}
	for _, m := range All() {
		if test := named.FindStringSubmatch(m.Missed); test != nil {
			byPackage[test[2]] = append(byPackage[test[2]], m)
		}
	}
	for pkg, bugs := range byPackage {
		t.Run(pkg, func(t *testing.T) {
			p := plantInTests(t, "./"+pkg, bugs)
			for _, m := range bugs {
				p.hunt([]Mutant{m}, failedTest, "-test.run=^"+named.FindStringSubmatch(m.Missed)[1]+"$")
			}
		})
	}
}

// plantedTests are the tests of a package, built with bugs.
type plantedTests struct {
	Harness
	t      *testing.T
	pkg    string
	passed map[string]bool // the flags of the runs that have passed without a bug
}

func plantInTests(t *testing.T, pkg string, bugs []Mutant) *plantedTests {
	if testing.Short() {
		t.Skip("compiles")
	}
	t.Parallel()
	need.Go(t)
	p := &plantedTests{Harness: Harness{Root: "../..", dir: t.TempDir()}, t: t, pkg: pkg, passed: map[string]bool{}}
	require.NoError(t, p.compile(t.Context(), bugs, []string{"test", "-c"}, pkg))
	return p
}

// hunt activates each bug in turn. The tests must show the sign, and what failed must pass without the bug.
func (p *plantedTests) hunt(bugs []Mutant, s sign, args ...string) {
	for _, m := range bugs {
		p.t.Run(m.Name, func(t *testing.T) {
			out, err := p.run(t, m, args...)
			found := s.pattern.FindStringSubmatch(out)
			require.True(t, err != nil && found != nil, "the bug is not found:\n%s", out)
			t.Log(found[0])
			if only := fmt.Sprintf(s.flag, found[1]); !p.passed[only] {
				rest := slices.DeleteFunc(slices.Clone(args), regexp.MustCompile(`^-seeds=`).MatchString)
				out, err := p.run(t, noBug, append(rest, only)...)
				require.NoError(t, err, "it also fails without the bug:\n%s", out)
				p.passed[only] = true
			}
		})
	}
}

func (p *plantedTests) run(t *testing.T, m Mutant, args ...string) (string, error) {
	cmd := p.command(t.Context(), p.pkg+".test", m, append([]string{"-test.failfast", "-test.timeout=5m"}, args...)...)
	cmd.Dir, cmd.Env = filepath.Join(p.Root, p.pkg), append(cmd.Env, "TMPDIR="+t.TempDir()) // for the lab's report
	out, err := cmd.CombinedOutput()
	return string(out), err
}
