package differential

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

var (
	consulFlag   = flag.String("consul", "consul", "the Consul to compare with")
	concordFlag  = flag.String("concord", "", "the Concord to compare; by default it is built")
	strict       = flag.Bool("strict", true, "set strict_responses in Concord; without it, the added fields are differences")
	seed         = flag.Int("seed", 9, "of the first sequence; the 15 from this default have one disruption")
	count        = flag.Int("sequences", 15, "how many sequences to run")
	duration     = flag.Duration("duration", 0, "run for so long, instead of a number of sequences")
	disruptEvery = flag.Int("disrupt", 15, "one sequence in so many has a disruption, such as a restart; 0: none")
	keepGoing    = flag.Bool("keep-going", false, "go on after a difference, and report each kind once")
	shrinkTime   = flag.Duration("shrink", time.Minute, "how long to shrink each difference; 0: do not even repeat it")
	hold         = flag.Bool("hold", false, "only start both fixtures, and print the variables of a report's commands")
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Clean()
	os.Exit(code)
}

func concordProgram(t *testing.T) string {
	if *concordFlag != "" {
		return need.Program(t, *concordFlag)
	}
	return testcluster.Program(t)
}

// strictness is the configuration with which Concord adds no field to its responses.
func strictness() object {
	if !*strict {
		return object{}
	}
	return object{"http_config": object{"strict_responses": true}}
}

// consulProgram finds Consul, and says whether it is Consul 1.8.
func consulProgram(t *testing.T) (program, version string, old bool) {
	program = need.Program(t, *consulFlag)
	out, err := exec.Command(program, "version").Output()
	require.NoError(t, err)
	version, _, _ = strings.Cut(string(out), "\n")
	return program, version, strings.Contains(version, "v1.8.")
}

func TestAgainstConsul(t *testing.T) {
	t.Parallel()
	program, version, old := consulProgram(t)
	files := []string{intendedFile, openFile}
	if old {
		files = append(files, oldFile)
	}
	known, err := readRules(files...)
	require.NoError(t, err)

	s := &search{tester: newTester(known, *shrinkTime), version: version, start: time.Now(), shown: time.Now()}
	// A round fails only if a fixture does, and then prints the agents' logs.
	round := func(t *testing.T) {
		s.use(startSide(t, concordProgram(t), old, strictness()), startSide(t, program, old, nil))
		if *hold {
			fmt.Printf("# Concord\n%s\n\n# Consul\n%s\n\n# Press Ctrl-C to stop.\n", s.concord.environment(),
				s.consul.environment())
			interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt)
			defer stop()
			<-interrupted.Done()
			return
		}
		for s.goesOn() && s.consul.outages < maxOutages && s.consul.stuck == nil {
			s.next(t)
		}
		if s.consul.stuck != nil { // its replication may never recover
			t.Logf("Consul did not settle after -seed=%d: %.600s", *seed+s.sequences-1, s.consul.stuck)
		}
	}
	for before := -1; s.goesOn() && s.sequences > before; {
		before = s.sequences
		if !t.Run("round", round) && !*keepGoing {
			break
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.excused)) {
		t.Logf("%6d allowed by %s", s.excused[name], name)
	}
	s.progress()
	require.Zero(t, s.found, "differences from %s: fix each, or add a rule to %s or %s", version, intendedFile, openFile)
}

// maxOutages of the primary end a round, and the next one has new fixtures. Consul's peer waits longer after each
// outage, up to a minute.
const maxOutages = 2

// A search prints differences and progress as they come.
type search struct {
	*tester
	version           string
	start, shown      time.Time
	found, unrepeated int
}

func (s *search) goesOn() bool {
	return (s.found == 0 || *keepGoing) && (*duration == 0 && s.sequences < *count || time.Since(s.start) < *duration)
}

func (s *search) next(t *testing.T) {
	n := *seed + s.sequences
	findings, err := s.try(sequences(s.agents, *disruptEvery).Example(n))
	for _, f := range findings {
		if f.repeated {
			s.found++
			fmt.Printf("\nA difference, from -seed=%d -sequences=1 -disrupt=%d:\n%s\n", n, *disruptEvery, f)
		} else {
			s.unrepeated++
			t.Logf("this did not repeat, from -seed=%d, on %s: %.400s", n, f.last(), f.differences)
		}
	}
	require.NoError(t, err, "the reset after seed %d", n)
	if time.Since(s.shown) > time.Minute {
		s.progress()
	}
}

func (s *search) progress() {
	s.shown = time.Now()
	line := fmt.Sprintf("%s, %v: %d sequences (%d disrupted), %d operations, %d differences (and %d unrepeated)\n",
		s.version, time.Since(s.start).Round(time.Second), s.sequences, s.disruptions, s.operations, s.found, s.unrepeated)
	fmt.Print(line)
	need.Show(line)
}
