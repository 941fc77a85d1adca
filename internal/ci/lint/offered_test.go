package lint

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/golden"
)

// offeredHead has apostrophes in place of backticks.
const offeredHead = `# Go packages

Generated from '.ci/offered' by 'go test ./internal/ci/lint -run Offered -update'.

These packages are offered to other programs. Their import paths and APIs stay compatible, which '.ci/run api' checks
against the last release. All other packages are internal, and may change or move. [Libraries](libraries.md) shows how to
use them, and 'go doc ./raft' prints the documentation of a package.

'concord/replica/raftfsm' is offered too, as a module of its own.

`

// docs/packages.md lists the packages that the patterns in .ci/offered match.
func TestOfferedPackages(t *testing.T) {
	t.Parallel()
	patterns, err := os.ReadFile("../../../.ci/offered")
	require.NoError(t, err)
	offered := map[string]bool{}
	for pattern := range strings.FieldsSeq(string(patterns)) {
		root, tree := strings.CutSuffix(strings.TrimPrefix(pattern, "./"), "/...")
		for _, s := range sources(t) {
			matches := s.dir == root || tree && strings.HasPrefix(s.dir, root+"/")
			if matches && !s.test && s.file.Name.Name != "main" && !strings.Contains(s.dir+"/", "/internal/") {
				offered[s.dir] = true
			}
		}
		require.Contains(t, offered, root, ".ci/offered names a package that does not exist")
	}
	page := strings.ReplaceAll(offeredHead, "'", "`")
	for _, dir := range slices.Sorted(maps.Keys(offered)) {
		page += fmt.Sprintf("- `concord/%s`\n", dir)
	}
	golden.File(t, "../../../docs/packages.md", page)
}
