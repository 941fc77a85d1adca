package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// changeScripts is the folder of the scripts that TestChangedBehaviour in cmd/node/e2e runs.
const changeScripts = "../../cmd/node/e2e/testdata/changed"

var (
	scriptMark = regexp.MustCompile(`<!-- ([\w-]+\.sh) -->`)
	listItem   = regexp.MustCompile(`(?m)^[-*] `)
)

// changesWithoutScript returns the items under "Changed" that name no script, or one that does not exist. The rule
// holds for the releases after concord.4.
func changesWithoutScript(changelog string) (items []string) {
	recent, _, _ := strings.Cut(changelog, "\n## concord.4\n")
	for _, section := range strings.Split(recent, "\n### Changed\n")[1:] {
		section, _, _ = strings.Cut(section, "\n##")
		for _, item := range listItem.Split(section, -1)[1:] {
			marks := scriptMark.FindAllStringSubmatch(item, -1)
			lacks := len(marks) == 0
			for _, mark := range marks {
				_, err := os.Stat(filepath.Join(changeScripts, mark[1]))
				lacks = lacks || err != nil
			}
			if lacks {
				items = append(items, strings.TrimSpace(item))
			}
		}
	}
	return items
}

func TestEachChangeHasAScript(t *testing.T) {
	t.Parallel()
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	require.NoError(t, err)
	require.Empty(t, changesWithoutScript(string(changelog)),
		"end each of these with <!-- NAME.sh -->, and put that script into %s: see docs/testing.md", changeScripts)

	require.Equal(t, []string{"None.", "Missing.\n  <!-- no-such.sh -->"}, changesWithoutScript(
		"\n## concord.5\n\n### Changed\n\n- None.\n- Has\n  one. <!-- upgrade-status.sh -->\n- Missing.\n  <!-- no-such.sh -->\n"+
			"\n### Fixed\n\n- Needs none.\n\n## concord.4\n\n### Changed\n\n- Too early.\n"))
}
