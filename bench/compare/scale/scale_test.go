package scale

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/bench/cluster"
)

func TestTimeInAFunctionIsCumulative(t *testing.T) {
	t.Parallel()
	const top = `      flat  flat%   sum%        cum   cum%
      10ms  0.33%  0.33%      270ms  8.94%  concord/agent/node/runner.(*Runner).loop
         0     0%  0.33%       20ms  0.66%  concord/agent/node/runner.(*Runner).loop.func1
`
	require.Equal(t, 270*time.Millisecond, timeIn(top, "runner.(*Runner).loop"))
	require.Zero(t, timeIn(top, "runner.(*Runner).apply"))
}

func TestBadFlagsStartNothing(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"-agents=many":     "-agents takes numbers",
		"-agents=100,0":    "there must be 1 to",
		"-service-size=7":  "choose a divisor",
		"-service-size=0":  "choose a divisor",
		"-service-size=1":  "add watchers",
		"-concord=none":    "give -consul",
		"-churn=NaN":       "the churn must be",
		"-duration=0s":     "-duration must be positive",
		"-patience=0s":     "-patience must be positive",
		"1000":             "takes only flags",
		"-consul=/nowhere": "give the path",
	} {
		require.ErrorContains(t, Main(t.Context(), []string{args}, io.Discard, io.Discard), want, args)
	}
}

func TestWatchersShareConnectionsIfFilesAreFew(t *testing.T) {
	t.Parallel()
	e := Estate{Agents: 10000, Watchers: 10000}
	for files, want := range map[int]int{65536: 10000, 20000: 5000, 10300: 43} {
		hosts, err := e.watchingAgents(files)
		require.NoError(t, err)
		require.Equal(t, want, hosts)
	}
	_, err := e.watchingAgents(1024)
	require.ErrorContains(t, err, "ulimit -n")
}

// In an estate of any shape, a change is missing until the last watcher has seen it or a later one.
func TestAChangeIsMissingUntilItsLastWatcher(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		number := func(name string) int { return rapid.IntRange(1, 9).Draw(t, name) }
		services := number("services")
		e := Estate{Agents: number("agents"), PerService: number("size"), Watchers: services + number("more") - 1}
		e.Instances = services * e.PerService
		p, instance := newPlay(e), rapid.IntRange(0, e.Instances-1).Draw(t, "instance")
		owner := p.hosts[p.agentOf(instance)]
		require.True(t, owner.first <= instance && instance < owner.first+len(owner.synced))
		p.flip(instance, time.Now())
		p.flip(instance, time.Now())
		var watchers []*watcher
		for i := range e.Watchers {
			if w := p.newWatcher(i); w.service == e.serviceOf(instance) {
				watchers = append(watchers, w)
			}
		}
		for _, w := range watchers {
			require.Equal(t, 2, p.ledger.missing(2))
			w.read([]byte(strings.Repeat(output(instance, 2), 2)+output(instance, 1)), func() {})
		}
		require.Zero(t, p.ledger.missing(2))
	})
}

func TestTheReportNamesOverload(t *testing.T) {
	t.Parallel()
	for stored, overloaded := range map[float64]bool{60: true, 99: false} {
		var out bytes.Buffer
		report(&out, []column{{program: cluster.Program{Product: cluster.Concord},
			Result: Result{Offered: 100, Stored: stored}}})
		require.Equal(t, overloaded, strings.Contains(out.String(), "did not keep up"))
	}
}
