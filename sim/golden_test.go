package sim

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

var update = flag.Bool("update", false, "rewrite testdata/golden.txt")

// goldenSeeds is how many seeds of each preset are in testdata/golden.txt.
const goldenSeeds = 3

// TestGolden: a seed does today what it did when testdata/golden.txt was written. If a change of what nodes do is
// intended, commit the file that -update writes.
func TestGolden(t *testing.T) {
	long(t)
	t.Parallel()
	var now bytes.Buffer
	coverage := map[string]int{}
	for _, p := range Presets() {
		for s := uint64(1); s <= goldenSeeds; s++ {
			o, err := Preset(p, s)
			require.NoError(t, err)
			r := Run(o, nil)
			require.NoError(t, r.Err())
			for what, n := range r.Stats.Coverage {
				coverage[what] += n
			}
			fmt.Fprintf(&now, "%s %d %s\n", p, s, r.Hash)
		}
	}
	for _, c := range catalog.Commands() {
		require.Positive(t, coverage[committed(c)], "nothing in the simulator leads to a %T", c)
	}
	for _, kind := range []string{"compared, and changed since", "refused: below the horizon", "refused: excluded",
		"refused: purged", "refused: in the future"} {
		require.Positive(t, coverage["a read of the past: "+kind], kind)
	}
	require.Positive(t, coverage["keys reverted"])
	const file = "testdata/golden.txt"
	if *update {
		require.NoError(t, os.MkdirAll("testdata", 0o755))
		require.NoError(t, os.WriteFile(file, now.Bytes(), 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	var differ []string
	for line := range strings.Lines(now.String()) {
		if !slices.Contains(slices.Collect(strings.Lines(string(want))), line) {
			differ = append(differ, line[:strings.LastIndex(line, " ")])
		}
	}
	if string(want) != now.String() {
		t.Fatalf("these seeds run otherwise than sim/%s says: %s\n"+
			"That is expected after a new fault, or a change of what nodes do. Then: go test ./sim -run Golden -update",
			file, strings.Join(differ, ", "))
	}
}
