package differences

import (
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"

	"concord/internal/golden"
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
	golden.File(t, "../../docs/divergence.md", page.String())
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
}

func TestWrongRowsAreRefused(t *testing.T) {
	t.Parallel()
	first := row("one", "DNS", "r")
	for rest, want := range map[string]string{
		row("Two", "DNS", "r"):                            "row 2 (Two): write the id as lowercase words",
		row("one", "DNS", "r"):                            "an earlier row has this id",
		row("two", "DNS", "''"):                           "a row needs",
		row("two", "DNS", "'a | b'"):                      "cannot contain |",
		row("two", "DNS", "r, why: r"):                    "field why not found",
		row("two", "ACLs", "r") + row("last", "DNS", "r"): "row 3 (last): move it",
	} {
		_, err := parse(first + rest)
		require.ErrorContains(t, err, want)
	}
}
