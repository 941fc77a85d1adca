package sim

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

const (
	healthFile = "testdata/health.txt"
	healthHead = `# The result of each case of the suite "health". Rewrite it with: go test ./sim -run HealthCases -update
# A cell has the instance at the host's address, the instance elsewhere, and whether the leader has named the member.
# in: always served. out: never served. late: out after the last change, but back within 30 s.
# flaps:N: served for N % of the time. wrong:N: served for N % of the time, although it does not work.
`
	// healthSample is how many cases the first tier runs.
	healthSample = 24
)

// healthCell names a case in a pool.
type healthCell struct {
	name string
	pool int
}

// eachHealthCell visits the cells of the table in their order, row by row.
func eachHealthCell(visit func(row string, cell healthCell)) {
	for _, name := range healthCases() {
		for _, pool := range healthPools {
			visit(name[:strings.LastIndex(name, ",")], healthCell{name, pool})
		}
	}
}

func formatHealth(cells map[healthCell]string) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, healthHead, "case")
	for _, servers := range healthDimensions[len(healthDimensions)-1] {
		for _, pool := range healthPools {
			fmt.Fprint(table, "\t", servers, ",", pool)
		}
	}
	last := ""
	eachHealthCell(func(row string, cell healthCell) {
		if row != last {
			last = row
			fmt.Fprint(table, "\n", row)
		}
		fmt.Fprint(table, "\t", cells[cell])
	})
	table.Flush()
	return text.String() + "\n"
}

func recordedHealth(t *testing.T) map[healthCell]string {
	text, err := os.ReadFile(healthFile)
	require.NoError(t, err)
	rows := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		rows[fields[0]] = fields[1:]
	}
	cells := map[healthCell]string{}
	eachHealthCell(func(row string, cell healthCell) {
		require.NotEmpty(t, rows[row], "%s lacks %v", healthFile, cell)
		cells[cell], rows[row] = rows[row][0], rows[row][1:]
	})
	return cells
}

// withoutChance leaves out of a cell what any change of timing may alter: how often a member flaps, and whether the leader names
// a member that some others can probe.
func withoutChance(cell healthCell, result string) string {
	c, _ := parseHealthCase(cell.name)
	if c.costs().flaps {
		result = regexp.MustCompile(`flaps:\d+|late`).ReplaceAllString(result, "in")
	}
	if !c.unreachable() {
		result = strings.TrimSuffix(result, "/named")
	}
	return regexp.MustCompile(`:\d+`).ReplaceAllString(result, "")
}

// The suite's checks judge each case. The table also shows each change that those checks allow, so that its commit gives a reason.
func TestHealthCases(t *testing.T) {
	long(t)
	t.Parallel()
	count := healthSample
	if tier.Search || *update {
		count = len(healthCases()) * len(healthPools)
	}
	var mu sync.Mutex
	cells := map[healthCell]string{}
	t.Run("seeds", func(t *testing.T) {
		for seed := range uint64(count) {
			o := judgingHealth(seed)
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				o.Unjudged = true // the golden seeds have the judges
				r := Run(o, nil)
				mu.Lock()
				defer mu.Unlock()
				_, cells[healthCell{o.Health, o.Servers + o.Agents}], _ = strings.Cut(strings.Join(r.Stats.Tried, ""), ": ")
				require.NoError(t, r.Err())
			})
		}
	})
	require.Len(t, cells, count, "the seeds must have different cases")
	if *update {
		require.NoError(t, os.WriteFile(healthFile, []byte(formatHealth(cells)), 0o644))
	}
	recorded := recordedHealth(t)
	for cell, result := range cells {
		require.Equal(t, withoutChance(cell, recorded[cell]), withoutChance(cell, result), "%v is not as in %s", cell, healthFile)
	}
}

func TestUnknownHealthCaseListsTheWords(t *testing.T) {
	t.Parallel()
	o := judgingHealth(1)
	o.Health = "all,start"
	require.ErrorContains(t, o.validate(), "[all clients nobody replies]")
}
