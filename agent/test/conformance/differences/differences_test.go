package differences

import (
	"os"
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"

	"concord/internal/test/golden"
	"concord/internal/test/need"
)

func TestPageIsCurrent(t *testing.T) {
	t.Parallel()
	list, err := Load()
	require.NoError(t, err)
	var sections []List
	for i, r := range list {
		if i == 0 || r.Section != list[i-1].Section {
			sections = append(sections, nil)
		}
		sections[len(sections)-1] = append(sections[len(sections)-1], r)
	}
	var page strings.Builder
	require.NoError(t, template.Must(template.ParseFiles("testdata/page.tmpl")).Execute(&page, sections))
	need.DoNotCache() // The page is outside this module.
	golden.File(t, "../../../../docs/divergence.md", page.String())
}

// Each recorded difference belongs to a row, or has a mark. TestIntendedDifferencesAreListed does the same for the
// differential tester.
func TestRecordedDifferencesAreListed(t *testing.T) {
	t.Parallel()
	list, err := Load()
	require.NoError(t, err)
	for _, file := range []string{"../recorded/known.txt", "../recorded/xds-known.txt"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			words := strings.Fields(line)
			if len(words) == 0 || line[0] == '#' || len(words) == 3 && words[2] == "unstable" {
				continue
			}
			require.Greater(t, len(words), 3, "%s: name the row or the mark of %s", file, line)
			require.NoError(t, list.Explain(words[3]), "%s: %s", file, line)
		}
	}
}

func row(id, section, reason string) string {
	return "- {id: " + id + ", section: " + section + ", subject: s, consul: old, concord: new, reason: " + reason + "}\n"
}

func TestRowsAreFoundByID(t *testing.T) {
	t.Parallel()
	list, err := parse(row("one", "DNS", "r") + row("two-b", "DNS", "why, checked: Vault, todo: work"))
	require.NoError(t, err)
	found, ok := list.Find("two-b")
	require.True(t, ok)
	require.Equal(t, Row{"two-b", "DNS", "s", "old", "new", "why", "Vault", "work"}, found)
	_, ok = list.Find("two")
	require.False(t, ok)
	require.NoError(t, list.Explain("two-b"))
	require.NoError(t, list.Explain(Wording))
	require.ErrorContains(t, list.Explain("two"), "add a row")
}

func TestWrongRowsAreRefused(t *testing.T) {
	t.Parallel()
	first := row("one", "DNS", "r")
	for rest, want := range map[string]string{
		row("Two", "DNS", "r"):                            "row 2 (Two): write the id as lowercase words",
		row("one", "DNS", "r"):                            "an earlier row has this id",
		row(Timing, "DNS", "r"):                           "a mark or",
		row("two", "DNS", "''"):                           "a row needs",
		row("two", "DNS", "'a | b'"):                      "cannot contain |",
		row("two", "DNS", "r, why: r"):                    "field why not found",
		row("two", "ACLs", "r") + row("last", "DNS", "r"): "row 3 (last): move it",
	} {
		_, err := parse(first + rest)
		require.ErrorContains(t, err, want)
	}
}
