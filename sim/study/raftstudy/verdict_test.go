package raftstudy

import (
	"bytes"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/sim/study"
	"concord/sim/trace"
)

func cutLeader(t *testing.T, settings string) *setup {
	t.Helper()
	s, err := Subject.Setup(study.Words("scenario=partition servers=3 warm-up=200ms duration=2s "+settings), nil)
	require.NoError(t, err)
	return s.(*setup)
}

// Server a counts on a longer promise than the others give.
const longLease = "a.election-timeout=5s a.lease-timeout=5s "

func TestAStaleReadIsFoundAndDrawn(t *testing.T) {
	t.Parallel()
	for _, settings := range []string{"", "route=any-leader", "keys=1000", "clients=2"} {
		s := cutLeader(t, longLease+settings)
		s.mayLead = []int{0}
		result, err := s.Run(1)
		require.NoError(t, err)
		require.NotNil(t, result.Violation, settings)
		require.Equal(t, staleRead, result.Violation.Property)
		require.Positive(t, result.Values["commits"])

		events, err := s.Trace(1)
		require.NoError(t, err)
		require.Contains(t, events[len(events)-1].Text, result.Violation.Detail)
		var causes string
		for _, at := range events[len(events)-1].Events {
			causes += events[at].Text + "\n"
		}
		said := regexp.MustCompile(`reads key (\d+) at index (\d+) for (.*), but the response to (#\d+) .* entry (\d+)`).
			FindStringSubmatch(result.Violation.Detail)
		require.Contains(t, causes, fmt.Sprintf("%s ends: write key %s → index %s\n", said[4], said[1], said[5]))
		require.Regexp(t, fmt.Sprintf("%s( ends)?: read key %s → index %s\n", said[3], said[1], said[2]), causes)
		var file bytes.Buffer
		require.NoError(t, trace.Write(&file, events))
		require.Contains(t, file.String(), `"cut":[["a","b"]`)
		_, err = trace.Read(&file)
		require.NoError(t, err)
	}
}

func TestAClientsOwnStaleReadIsFound(t *testing.T) {
	t.Parallel()
	c := newCluster(cutLeader(t, ""), 1)
	c.simulate()
	require.Nil(t, c.result.Violation)
	old := c.servers[c.roles.Leader]
	old.request(&request{id: 1, read: true})()
	old.answer(&raft.Ready{Reads: []raft.ReadState{{ID: 1, Index: old.applied.Index}}})
	require.Equal(t, staleRead, c.result.Violation.Property)
}

func TestDisksThatLoseCommitsBreakFigure3(t *testing.T) {
	t.Parallel()
	c := newCluster(cutLeader(t, "reads=0"), 1)
	c.At(2*time.Second, "damage", 0, func() {
		for _, s := range c.servers {
			s.stop(false)
			s.log, s.undo, s.applied = s.log[:1], nil, raft.SnapshotMeta{}
			s.restart()
		}
	})
	c.simulate()
	require.NoError(t, c.err)
	require.Equal(t, "figure 3", c.result.Checked)
	require.Equal(t, "Leader Completeness", c.result.Violation.Property)
}

func TestACrashLosesWhatWasNotSynced(t *testing.T) {
	t.Parallel()
	c := newCluster(cutLeader(t, ""), 1)
	c.found()
	s := c.servers[0]
	s.store(&raft.Ready{ID: 100, Entries: []raft.Entry{{Index: 3, Term: 2}, {Index: 4, Term: 2}}})
	s.undo = nil
	s.store(&raft.Ready{ID: 101, Entries: []raft.Entry{{Index: 4, Term: 3}}})
	s.store(&raft.Ready{ID: 102, Entries: []raft.Entry{{Index: 5, Term: 3}}})
	require.Equal(t, []raft.Entry{{Index: 3, Term: 2}, {Index: 4, Term: 2}}, s.reopen().Entries)
}
