package scrape

import (
	"flag"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/golden"
	"concord/internal/test/need"
)

var (
	consulFlag  = flag.String("consul", "consul", "the Consul to compare with")
	concordFlag = flag.String("concord", "", "the Concord to compare; by default it is built")
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Clean()
	os.Exit(code)
}

const (
	pageFile  = "../../../../docs/metrics.md"
	tableHead = "| family | what Concord lacks | why, and what to use instead |\n|---|---|---|\n"
)

func TestScrapeAgainstConsul(t *testing.T) {
	t.Parallel()
	theirs, ours := need.Program(t, *consulFlag), *concordFlag
	if ours == "" {
		ours = testcluster.Program(t)
	}
	consul, concord := start(t, theirs), start(t, ours)
	consul.play()
	concord.play()
	require.Empty(t, consul.awaitMoved([]string{"consul_serf_queue_Event"}), "the last one that Consul samples")
	var read, caused []string
	for _, line := range lines(t, "integrations.txt") {
		fields := strings.Fields(line)
		if read = append(read, fields[0]); !slices.Contains(fields, "idle") {
			caused = append(caused, fields[0])
		}
	}
	assert.Empty(t, concord.awaitMoved(caused), "integrations read these, and the scenario causes them")
	for _, name := range read {
		assert.NotEmpty(t, concord.seen[name].kind, "an integration reads %s, which Concord lacks", name)
	}

	recorded, all := readRecorded(t), readRecorded(t)
	for name, m := range consul.seen {
		all.add(name, m)
	}
	if *golden.Update {
		recorded = all
		golden.File(t, "testdata/"+recordedFile, recorded.recording())
	}
	page, err := os.ReadFile(pageFile)
	require.NoError(t, err)
	documented := metrics{}
	for _, m := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (\\w+) \\| ").FindAllStringSubmatch(string(page), -1) {
		documented.add(m[1], metric{kind: m[2]})
	}
	families, absent := readFamilies(t), gaps(all, concord.seen, documented)
	for _, gap := range absent {
		assert.True(t, slices.ContainsFunc(families, func(f family) bool { return f.has(gap) }),
			"Concord lacks %s: add it, or give the reason in testdata/absent.txt", gap)
	}
	t.Logf("Consul has shown %d metrics, and %d with the recorded ones. Concord has shown %d, and has %d gaps.",
		len(consul.seen), len(all), len(concord.seen), len(absent))
	before, rest, found := strings.Cut(string(page), tableHead)
	require.True(t, found)
	_, after, _ := strings.Cut(rest, "\n## ")
	rows := table(t, families, gaps(recorded, concord.seen, documented))
	golden.File(t, pageFile, before+tableHead+rows+"\n## "+after)
}

// A family is some gaps with one reason.
type family struct {
	patterns []string
	reason   string
}

func readFamilies(t *testing.T) (all []family) {
	for _, line := range lines(t, "absent.txt") {
		if reason, ok := strings.CutPrefix(line, "> "); ok {
			f := &all[len(all)-1]
			f.reason = strings.TrimSpace(f.reason + " " + reason)
		} else if len(all) > 0 && all[len(all)-1].reason == "" {
			all[len(all)-1].patterns = append(all[len(all)-1].patterns, strings.Fields(line)...)
		} else {
			all = append(all, family{patterns: strings.Fields(line)})
		}
	}
	return all
}

// matches tells whether a pattern is about a gap. Only one that names a label or a kind is about those.
func matches(pattern, gap string) bool {
	ok, _ := path.Match(pattern, gap)
	return ok && strings.ContainsAny(pattern, "{:") == strings.ContainsAny(gap, "{:")
}

func (f family) has(gap string) bool {
	return slices.ContainsFunc(f.patterns, func(pattern string) bool { return matches(pattern, gap) })
}

// table lists each gap in the first family that has it.
func table(t *testing.T, families []family, gaps []string) (rows string) {
	code := func(names []string) string { return "`" + strings.Join(names, "`, `") + "`" }
	for _, f := range families {
		own := slices.DeleteFunc(slices.Clone(gaps), func(gap string) bool { return !f.has(gap) })
		gaps = slices.DeleteFunc(gaps, f.has)
		for _, pattern := range f.patterns {
			assert.True(t, slices.ContainsFunc(own, func(gap string) bool { return matches(pattern, gap) }),
				"testdata/absent.txt lists %s, but Concord has it, or Consul has not shown it", pattern)
		}
		assert.NotEmpty(t, f.reason, "%s", f.patterns)
		rows += fmt.Sprintf("| %s | %s | %s |\n", code(f.patterns), code(own), f.reason)
	}
	return rows
}
