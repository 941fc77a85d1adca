package mutants

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// share says how many of a group of bugs are found, as "N of M".
func share(group, found func(Mutant) bool) string {
	n, all := 0, 0
	for _, m := range All() {
		if group(m) {
			if all++; found(m) {
				n++
			}
		}
	}
	return fmt.Sprintf("%d of %d", n, all)
}

// The page about the specification says how many bugs the judges find. Its figures must be those of the records.
func TestPublishedSharesAreThoseOfTheRecords(t *testing.T) {
	t.Parallel()
	verdicts, err := ReadVerdicts("testdata")
	require.NoError(t, err)
	page, err := os.ReadFile("../../docs/specification.md")
	require.NoError(t, err)
	text := " " + strings.Join(strings.Fields(strings.ReplaceAll(string(page), "*", "")), " ")

	explored, err := ReadExplorations("testdata")
	require.NoError(t, err)
	// Our own bugs are those of the explorer's record. Later ones were planted to test a rule, and would flatter it.
	own := func(core string) func(Mutant) bool {
		return func(m Mutant) bool {
			_, tried := explored[m.Name]
			return tried && m.Source == "" && strings.HasPrefix(m.File, core)
		}
	}
	known := func(m Mutant) bool { return m.Source != "" && m.FirstAttempt == 0 }
	blind := func(m Mutant) bool { return m.FirstAttempt != 0 }
	judged := func(m Mutant) bool { return verdicts[m.Name].Found() }
	judgedAtFirst := func(m Mutant) bool { return m.FirstAttempt == ByJudge }
	recorded := []string{share(own("raft/"), judged), share(own("swim/"), judged), share(known, judged),
		share(blind, judgedAtFirst)}
	assert.Equal(t, recorded, regexp.MustCompile(`\d+ of \d+`).FindAllString(text, -1), "the figures of the page, in its order")
}
