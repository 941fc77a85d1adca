package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The new primary has more of the kept entries than fit into one command.
func TestNoKeptEntryIsMissingBetweenCommands(t *testing.T) {
	t.Parallel()
	all := func(m *machine) *ConfigChanges {
		return (&ConfigChangesQuery{}).run(&reader{view: m.store}).Value.(*ConfigChanges)
	}
	holding := func(names ...string) *machine {
		m, write := newMachine(), &CopyConfigEntries{}
		for _, name := range names {
			write.Entries = append(write.Entries, ConfigEntry{Kind: "service-defaults", Name: name, Text: fmt.Sprintf(
				`{"Kind":"service-defaults","Name":%q,"ExternalSNI":%q}`, name, strings.Repeat("x", maxCopiedEntries/3))})
		}
		m.apply(t, 1, write)
		return m
	}
	mine := holding("a", "b", "c", "kept")
	commands, _ := all(holding("a", "b", "c")).Repair(all(mine), 1)
	require.Len(t, commands, 2)
	for i, c := range commands {
		mine.apply(t, uint64(2+i), c)
		require.Len(t, all(mine).Entries, 4)
	}
	commands, _ = all(holding()).Repair(all(mine), 1)
	mine.apply(t, 4, commands[0])
	require.Equal(t, []string{string(entryKey("service-defaults", "kept"))}, all(mine).There)
}
