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

	"concord/internal/need"
	"concord/internal/testcluster"
)

var (
	consulFlag   = flag.String("consul", "consul", "the Consul to compare with")
	concordFlag  = flag.String("concord", "", "the Concord to compare; by default it is built")
	seed         = flag.Int("seed", 1, "of the first sequence; each further one has the next")
	count        = flag.Int("sequences", 15, "how many sequences to run")
	duration     = flag.Duration("duration", 0, "run for so long, instead of a number of sequences")
	disruptEvery = flag.Int("disrupt", 15, "one sequence in so many restarts, restores or stops a server; 0: none")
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

func TestAgainstConsul(t *testing.T) {
	t.Parallel()
	program := need.Program(t, *consulFlag)
	out, err := exec.Command(program, "version").Output()
	require.NoError(t, err)
	version, _, _ := strings.Cut(string(out), "\n")
	files := []string{intendedFile, openFile}
	old := strings.Contains(version, "v1.8.")
	if old {
		files = append(files, oldFile)
	}
	known, err := readRules(files...)
	require.NoError(t, err)

	found := 0
	t.Run("sequences", func(t *testing.T) { // it fails only if a fixture does, and then prints the agents' logs
		concord, consul := startSide(t, concordProgram(t), old), startSide(t, program, old)
		if *hold {
			fmt.Printf("# Concord\n%s\n\n# Consul\n%s\n\n# Press Ctrl-C to stop.\n", concord.environment(), consul.environment())
			interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt)
			defer stop()
			<-interrupted.Done()
			return
		}
		found = search(t, newTester(concord, consul, known, *shrinkTime), version)
	})
	require.Zero(t, found, "differences from %s: fix each, or add a rule to %s or %s", version, intendedFile, openFile)
}

// search prints differences and progress as they come, and returns the number of differences.
func search(t *testing.T, tester *tester, version string) (found int) {
	start, shown, unrepeated := time.Now(), time.Now(), 0
	progress := func() {
		shown = time.Now()
		line := fmt.Sprintf("%s, %v: %d sequences (%d disrupted), %d operations, %d differences (and %d unrepeated)\n",
			version, time.Since(start).Round(time.Second), tester.sequences, tester.disruptions, tester.operations, found,
			unrepeated)
		fmt.Print(line)
		need.Show(line)
	}
	defer progress()
	drawn := sequences(tester.agents, *disruptEvery)
	for n := 0; *duration == 0 && n < *count || time.Since(start) < *duration; n++ {
		findings, err := tester.try(drawn.Example(*seed + n))
		for _, f := range findings {
			if f.repeated {
				found++
				fmt.Printf("\nA difference, from -seed=%d -sequences=1:\n%s\n", *seed+n, f)
			} else {
				unrepeated++
				t.Logf("this did not repeat, from -seed=%d, on %s: %.400s", *seed+n, f.last(), f.differences)
			}
		}
		require.NoError(t, err, "the reset after seed %d", *seed+n)
		if found > 0 && !*keepGoing {
			break
		}
		if time.Since(shown) > time.Minute {
			progress()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tester.excused)) {
		t.Logf("%6d allowed by %s", tester.excused[name], name)
	}
	return found
}
