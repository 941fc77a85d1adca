package torture

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	lin "concord/linearizability"
)

// A foreign program is accused only of what Consul promises.
func TestPromisesOfPrograms(t *testing.T) {
	t.Parallel()
	const allowed = "sometimes stale (tolerated)"
	for name, c := range map[string]struct {
		value           string
		modified, index uint64
		consistent      bool
		ours, foreign   int
		says            string
	}{
		"the newest value":        {"b", 2, 9, false, exitOK, exitOK, "in order"},
		"a stale default read":    {"a", 1, 9, false, exitNotLinearizable, exitOK, allowed},
		"a stale consistent read": {"a", 1, 9, true, exitNotLinearizable, exitNotLinearizable, "VIOLATED"},
		"an invented value":       {"c", 3, 9, false, exitNotLinearizable, exitNotLinearizable, "VIOLATED"},
		"an index that goes back": {"b", 2, 4, true, exitNotLinearizable, exitOK, "not in order (tolerated)"},
	} {
		for foreign, want := range map[bool]int{false: c.ours, true: c.foreign} {
			run, err := newTest(options{}, t.TempDir(), program{Foreign: foreign}, &network{})
			require.NoError(t, err)
			get := func(value string, modified, index uint64) lin.Op {
				return lin.Op{Kind: lin.Get, Got: map[string]string{"0/k": value}, QueryIndex: index,
					Modified: map[string]uint64{"0/k": modified}}
			}
			for i, op := range []lin.Op{{Kind: lin.Put, Value: "a"}, {Kind: lin.Put, Value: "b"}, get("b", 2, 5),
				get(c.value, c.modified, c.index)} {
				op.Key, op.Outcome, op.Call, op.Return = "0/k", lin.Done, time.Duration(2*i), time.Duration(2*i+1)
				_, req := list("0/", map[bool]string{true: "consistent", false: "default"}[c.consistent])
				run.workload.record(op, req)
			}
			r, err := run.judge(nil, filepath.Join(t.TempDir(), "report.html"))
			require.NoError(t, err)
			require.Equal(t, want, r.code(), "%s, foreign: %v", name, foreign)
			if foreign {
				var table strings.Builder
				writeTable(&table, []*result{r})
				require.Contains(t, table.String(), c.says, name)
				page, err := os.ReadFile(r.report)
				require.NoError(t, err)
				require.Equal(t, c.says == allowed, strings.Contains(string(page), "With default reads: "), name)
				require.Equal(t, want != exitOK, strings.Contains(string(page), "✗"), name)
			}
		}
	}
}

func TestUndecidedIsNoAccusation(t *testing.T) {
	t.Parallel()
	open := fmt.Errorf("keys 0/: %w", lin.ErrUndecided)
	require.Equal(t, exitUndecided, (&result{judgement: judgement{broken: []error{open}}}).code())
	require.Equal(t, exitNotLinearizable, (&result{judgement: judgement{broken: []error{open, &lin.Violation{}}}}).code())
}
