package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestHistoryRowsFitATerminal(t *testing.T) {
	t.Parallel()
	const accessor, width = "0123abcd-0000-0000-0000-000000000000", 100
	l := &historyListing{call: &call{}}
	l.note(accessor, "job")
	row := l.row(&catalog.HistoryRecord{Kind: "key", Op: "create", Accessor: accessor, Agent: strings.Repeat("host", 30),
		Name: "deep/" + strings.Repeat("folder/", 30) + "leaf"}, width)
	row.summary = strings.Repeat("long ", 50)
	lines := historyTable([]historyRow{historyHeads, row}, width)
	require.Regexp(t, `deep/\S*…\S*/leaf .* "job" 0123abcd( |$)`, lines[1])
	for _, text := range lines {
		require.LessOrEqual(t, runeCount(text), width, text)
	}
}
