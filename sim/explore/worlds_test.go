package explore_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/explore"
	"concord/sim/explore/raftworld"
	"concord/sim/explore/swimworld"
)

var scenarios = slices.Concat(raftworld.Scenarios(), swimworld.Scenarios())

func scenario(t *testing.T, name string) explore.Scenario {
	i := slices.IndexFunc(scenarios, func(sc explore.Scenario) bool { return sc.Name == name })
	require.GreaterOrEqual(t, i, 0, "there is no scenario %s", name)
	return scenarios[i]
}

func exhaust(t *testing.T, sc explore.Scenario, o explore.Options) explore.Result {
	r, err := explore.Search(t.Context(), sc, o)
	require.NoError(t, err)
	require.NoError(t, r.Violation, "%s", r.Trace)
	require.NoError(t, r.Unlike)
	require.Zero(t, r.Waiting)
	t.Logf("%+v", r.Counts)
	return r
}

// medium scenarios take some seconds, so the first tier leaves them to the system tier.
var medium = strings.Fields(`raft/election swim/lost-incarnation swim/death swim/force-leave swim/reused-address
	swim/events raft/rolled-back raft/stored-testimony`)

// Only the search tier explores large scenarios.
var large = strings.Fields(`raft/conflict raft/three-terms raft/from-nothing raft/takeover raft/pipeline raft/crash
	raft/lost-disk raft/rival-changes raft/nonvoters raft/read raft/no-prevote raft/two-reads raft/compaction
	raft/two-disks swim/probe swim/refute swim/leave`)

// One path of each scenario can be played. That explores nothing.
func TestScenariosSettle(t *testing.T) {
	t.Parallel()
	for _, sc := range scenarios {
		require.NoError(t, explore.NewStage(sc.World).Play(sc.Setup+"\nsettle"), sc.Name)
	}
}

func TestScenariosNameTheFaultsThatTheyLack(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"raft/lease":         "^restarts of a, duplicates, refused connections, slow disks, .*clock drift",
		"raft/lease-crash":   "^restarts of a, ",
		"raft/lease-hint":    "^restarts of a, duplicates, refused connections of a, ",
		"raft/crash":         "^duplicates, refused connections, lost disks, ",
		"raft/slow-follower": "^restarts of a and c, refused connections, slow disks of a and c, ",
		"raft/own-state":     "lost disks of a and b, ",
		"swim/probe":         "^crashes of a and b and c, restarts, ",
	} {
		require.Regexp(t, want, strings.Join(scenario(t, name).Lacks(), ", "), name)
	}
}

func TestScenariosHold(t *testing.T) {
	t.Parallel()
	for _, sc := range scenarios {
		if slices.Contains(tier.Size(large, nil), sc.Name) || slices.Contains(tier.Sample(medium, nil), sc.Name) {
			continue
		}
		t.Run(sc.Name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() {
				t.Skip("takes seconds")
			}
			require.Greater(t, exhaust(t, sc, explore.Options{}).States, 100, "hardly anything happens")
		})
	}
}

var compared = flag.String("compare",
	tier.Size("raft/figure8,raft/snapshot-takeover,swim/restart",
		"raft/votes,raft/shrink,raft/figure8,raft/snapshot-takeover,swim/restart"),
	"scenarios to search with and without merging")

// A merged search meets the same combinations of views as one that merges only equal states. Views of Raft have no
// names, so their order is all that symmetry changes.
func TestMergingMissesNothing(t *testing.T) {
	t.Parallel()
	var all []explore.Scenario
	for name := range strings.SplitSeq(*compared, ",") {
		all = append(all, scenario(t, name))
	}
	one := scenario(t, "raft/election")
	one.Name, one.May = "raft/one timeout", []explore.Allowance{explore.May(1, "wake *")}
	for _, sc := range append(all, one) {
		t.Run(sc.Name, func(t *testing.T) {
			t.Parallel()
			search := func(unmerged bool) (explore.Result, []string) {
				met := map[string]bool{}
				r := exhaust(t, sc, explore.Options{Unmerged: unmerged, Visit: func(views []any) {
					var texts, alike []string
					for i, name := range sc.World.Names() {
						if text := fmt.Sprint(views[i]); slices.Contains(sc.Alike, name) {
							alike = append(alike, text)
						} else {
							texts = append(texts, text)
						}
					}
					slices.Sort(alike)
					met[fmt.Sprint(texts, alike)] = true
				}})
				return r, slices.Sorted(maps.Keys(met))
			}
			few, merged := search(false)
			many, unmerged := search(true)
			require.Equal(t, unmerged, merged)
			require.Greater(t, len(merged), 5)
			require.LessOrEqual(t, few.States, many.States)
		})
	}
}
