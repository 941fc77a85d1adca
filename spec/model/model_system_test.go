//go:build system

package model

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

var (
	ownRun  = flag.String("model", "", `let TestModelsHold search only this run, such as "cluster TERMS=3 REMOVALS"`)
	shorten = flag.Bool("shortest", false, "let TestModelsHold look for the shortest counterexample, which takes longer")
	update  = flag.Bool("update", false, "write the counterexamples in testdata again")
)

// quickRuns take seconds.
var quickRuns = []string{
	"cluster FOUNDERS=1 ENTRIES=6 LOST_DISKS=ANY REMOVALS",
	"cluster SERVERS=4 ENTRIES=3 LOST_DISKS=1 REMOVALS",
	"cluster TERMS=1 ENTRIES=3 LOST_DISKS=1 SLOW_DISKS SNAPSHOTS SLOW_VOTES STATELESS=1 COMMIT_FILE",
	"cluster SERVERS=4 TERMS=1 REMOVALS LOST_TAILS",
	"cluster FOUNDERS=2 TERMS=1 ENTRIES=3 LOST_DISKS=1 COMMANDS FOUND_LOGS LOST_TAILS WITNESSES",
	"cluster TERMS=1 COPIES=1",
	"leases TRANSFERS=1 SUSPENSIONS",
}

// fullRuns are those of DESIGN.md.
var fullRuns = []string{
	"cluster FOUNDERS=1 TERMS=3 ENTRIES=7 LOST_DISKS=ANY REMOVALS",
	"cluster TERMS=3 ENTRIES=5 LOST_DISKS=ANY REMOVALS COMMANDS",
	"cluster SERVERS=4 FOUNDERS=1 ENTRIES=6 LOST_DISKS=1 REMOVALS",
	"cluster SERVERS=4 ENTRIES=5 LOST_DISKS=1 REMOVALS",
	"cluster SERVERS=5 LOST_DISKS=1",
	"cluster SERVERS=5 TERMS=1 ENTRIES=5 LOST_DISKS=1 REMOVALS",
	"cluster SERVERS=5 FOUNDERS=5 TERMS=1 LOST_DISKS=2",
	"cluster LOST_DISKS=1 REMOVALS SLOW_DISKS SNAPSHOTS",
	"cluster FOUNDERS=1 ENTRIES=5 LOST_DISKS=1 REMOVALS SLOW_DISKS SNAPSHOTS",
	"cluster ENTRIES=5 LOST_DISKS=ANY REMOVALS COMMANDS SLOW_VOTES",
	"cluster SERVERS=4 LOST_DISKS=1 REMOVALS SLOW_VOTES",
	"cluster LOST_DISKS=1 REMOVALS SLOW_DISKS SNAPSHOTS STATELESS=2",
	"cluster TERMS=3 ENTRIES=3 LOST_DISKS=ANY COMMANDS SNAPSHOTS STATELESS=3",
	"cluster LOST_DISKS=1 REMOVALS SLOW_DISKS SNAPSHOTS COMMIT_FILE",
	"cluster ENTRIES=5 LOST_DISKS=ANY REMOVALS COMMANDS FOUND_LOGS",
	"cluster LOST_DISKS=ANY REMOVALS SLOW_VOTES FOUND_LOGS",
	"cluster LOST_DISKS=1 REMOVALS SLOW_DISKS SNAPSHOTS FOUND_LOGS",
	"cluster LOST_DISKS=1 REMOVALS COMMANDS LOST_TAILS",
	"cluster ENTRIES=3 LOST_DISKS=1 REMOVALS COMMANDS SLOW_VOTES LOST_TAILS",
	"cluster ENTRIES=3 REMOVALS COMMANDS SLOW_DISKS SNAPSHOTS LOST_TAILS",
	"cluster ENTRIES=3 REMOVALS COMMANDS LOST_TAILS=ANY",
	"cluster FOUNDERS=1 ENTRIES=5 REMOVALS LOST_TAILS=2",
	"cluster LOST_DISKS=1 REMOVALS SLOW_DISKS SNAPSHOTS FOUND_LOGS WITNESSES",
	"cluster ENTRIES=3 LOST_DISKS=1 REMOVALS COMMANDS SLOW_VOTES LOST_TAILS WITNESSES",
	"cluster FOUNDERS=1 ENTRIES=5 LOST_DISKS=ANY REMOVALS WITNESSES",
	"cluster REMOVALS ROLLBACKS=1",
	"cluster TERMS=1 COMMANDS ROLLBACKS=1",
	"cluster TERMS=1 ROLLBACKS=2",
	"cluster TERMS=1 LOST_DISKS=1 ROLLBACKS=1",
	"cluster ENTRIES=3 SLOW_VOTES ROLLBACKS=1",
	"cluster TERMS=1 ENTRIES=3 SLOW_DISKS SNAPSHOTS ROLLBACKS=1",
	"cluster COPIES=1",
	"leases TERMS=3 TRANSFERS=2",
	"leases TRANSFERS=1 SUSPENSIONS RELOADS",
	"leases SERVERS=2 TERMS=3 TRANSFERS=2 REMOVALS SUSPENSIONS RELOADS",
	"leases SERVERS=4 TRANSFERS=1 REMOVALS",
}

// The runs follow each other, because each may take 4 GiB.
func TestModelsHold(t *testing.T) {
	runs, m := tier.Size(quickRuns, fullRuns), tier.Size(small, large)
	if *ownRun != "" {
		runs, m = []string{*ownRun}, large
	}
	if *shorten {
		m = shortest
	}
	for _, run := range runs {
		t.Run(run, func(t *testing.T) {
			if r := search(t, run, m); r.property != "" {
				t.Errorf("the counterexample, which -model=%q -shortest shortens:\n%s", run, r.counterexample)
			}
		})
	}
}

// The system tier waives one guard for each property, and the search tier each guard.
func TestEachGuardIsNeeded(t *testing.T) {
	shown := map[string]bool{}
	for _, harm := range harms {
		for guard := range strings.FieldsSeq(harm.guards) {
			if shown[harm.property] && !tier.Search {
				continue
			}
			shown[harm.property] = true
			t.Run(guard, func(t *testing.T) {
				require.Equal(t, harm.property, search(t, harm.run+" WITHOUT="+guard, small).property)
			})
		}
	}
}

// These are the limits of "A disk that went back" in raft/DESIGN.md. The system tier searches only the first.
func TestUnnoticedRollbacksDoHarm(t *testing.T) {
	limits := []struct{ name, faults, property string }{
		{"late-witness", "ROLLBACKS=1 LATE_WITNESSES", "Leader Completeness"},
		{"forgotten-vote", "ROLLBACKS=1 FORGOTTEN_VOTES", "Election Safety"},
		{"forgotten-entry", "ROLLBACKS=1 FORGOTTEN_ENTRIES", "Leader Completeness"},
		{"current-copy", "COPIES=1 CURRENT_COPIES", "Election Safety"},
	}
	if !tier.Search && !*update {
		limits = limits[:1]
	}
	for _, limit := range limits {
		t.Run(limit.name, func(t *testing.T) {
			r := search(t, "cluster TERMS=1 ENTRIES=2 "+limit.faults, tiny)
			require.Equal(t, limit.property, r.property)
			requireStored(t, "testdata/"+limit.name+".txt", r)
		})
	}
}

func requireStored(t *testing.T, file string, r result) {
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(r.counterexample), 0o644))
	}
	stored, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(stored), r.counterexample, "renew the file with -update")
}

// concord.4 lacks both guards of a server that is catching up. The stored counterexample needs only one to be missing.
func TestModelFindsTheLossesOfConcord4(t *testing.T) {
	for _, loss := range losses {
		t.Run(loss.name, func(t *testing.T) {
			r := search(t, loss.run()+" WITHOUT=caught_up AND_WITHOUT=candidate_caught_up", small)
			require.Equal(t, "Leader Completeness", r.property)
			if !tier.Search && !*update {
				return
			}
			requireStored(t, loss.file(), search(t, loss.run()+" WITHOUT="+loss.guard, shortest))
		})
	}
}

func (l loss) run() string {
	return fmt.Sprintf("cluster SERVERS=%d FOUNDERS=%d %s", l.servers, l.founders, l.bounds)
}
