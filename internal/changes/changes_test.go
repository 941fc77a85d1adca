package changes

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestRead(t *testing.T) {
	t.Parallel()
	const (
		a        = " <!-- a.sh -->"
		six      = "### Changes in concord.6\n\n"
		changed  = "## concord.6 (unreleased)\n\n### Changed\n\n"
		table    = "| if you have | what to do |\n|---|---|\n"
		corrects = "**Corrects a wrong\nresult:** it lost a key."
		unmarked = `Bare.": end this with`
	)
	holds, fails := Script{"concord.5", false}, Script{"concord.5", true}
	for name, x := range map[string]struct {
		changelog, notes string
		want             Script
		problem          string
	}{
		"a line":             {changelog: changed + "- Has\n  one." + a + "\n\n### Fixed\n\n- Bare.", want: holds},
		"a bare line":        {changelog: changed + "- One." + a + "\n- Bare.", problem: unmarked},
		"a line of 5":        {changelog: "## concord.5\n### Changed\n- Bare.", problem: unmarked},
		"a line of 4":        {changelog: changed + "- One." + a + "\n## concord.4\n### Changed\n- Bare.", want: holds},
		"a line's claim":     {changelog: changed + "- " + corrects + a, want: holds},
		"no notes":           {changelog: changed + "- One." + a, notes: six + noNotes, want: holds},
		"a line and a note":  {changelog: changed + "- One." + a, notes: six + "One." + a, want: holds},
		"a line and a claim": {changelog: changed + "- One." + a, notes: six + corrects + a, problem: "whether it must fail"},

		"a row":               {notes: six + table + "| x | y" + a + " |", want: holds},
		"a note of 5":         {notes: six + "One." + a + "\n### Changes in concord.5\nBare.", want: holds},
		"an example":          {notes: six + "One." + a + "\n\n<!-- not run -->\n```sh\n# x\n\ny\n```\n", want: holds},
		"a bare row":          {notes: six + table + "| x | y" + a + " |\n| x | Bare.", problem: unmarked},
		"a row without pipes": {notes: six + table + "x | y" + a + "\nx | Bare.", problem: unmarked},
		"a note as a header":  {notes: six + "| x | Bare.\n|---|---|\n| x | y" + a + " |", problem: unmarked},
		"a bare item":         {notes: six + "- One." + a + "\n  * Bare.", problem: unmarked},
		"a bare step":         {notes: six + "1. One." + a + "\n2. Bare.", problem: unmarked},
		"a bare paragraph":    {notes: six + "One." + a + "\n\nBare.", problem: unmarked},
		"a bare quotation":    {notes: six + "> One." + a + "\n>\n> Bare.", problem: unmarked},
		"a bare example":      {notes: six + "```Bare.\nx\n```\nOne." + a, problem: unmarked},
		"another heading":     {notes: six + "One." + a + "\n### More" + a + "\nBare.", problem: unmarked},
		"before the releases": {notes: "Bare.\n" + six + "One." + a, problem: "put this under"},
		"a later release":     {notes: "### Changes in concord.10\nBare.\n" + six + "One." + a, problem: unmarked},

		"a claim":            {notes: six + corrects + a, want: fails},
		"a released claim":   {notes: "### Changes in concord.7\n" + noNotes + "\n" + six + corrects + a, want: fails},
		"a hidden claim":     {notes: six + "One. <!-- " + corrects + " -->" + a, want: holds},
		"an empty claim":     {notes: six + table + "| **Corrects a wrong result:** | y" + a + " |", want: holds},
		"a missing script":   {notes: six + "One. <!-- b.sh -->" + a, problem: `"b.sh": there is no such script`},
		"a script left over": {notes: six + noNotes, problem: "no line or note names"},
		"two releases":       {notes: "### Changes in concord.7\nOne." + a + "\n" + six + "One." + a, problem: "their release"},
	} {
		scripts, err := Read(fstest.MapFS{"CHANGELOG.md": {Data: []byte(x.changelog)}, Folder + "/a.sh": {},
			"docs/guides/upgrade.md": {Data: []byte("# Upgrade\n\n## Upgrade notes\n" + x.notes)}})
		if x.problem != "" {
			require.ErrorContains(t, err, x.problem, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, map[string]Script{"a.sh": x.want}, scripts, name)
	}
	_, err := Read(fstest.MapFS{"CHANGELOG.md": {}, "docs/guides/upgrade.md": {Data: []byte("\n## Notes\n")}})
	require.ErrorContains(t, err, "lacks this section")
}

func TestJudge(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		corrects, today bool
		code            int
		output          string
		passes          bool
	}{
		"it still works":             {today: true, passes: true},
		"a break":                    {today: true, code: 1},
		"a correction without claim": {today: true, code: Corrected},
		"it never worked":            {code: 1},
		"the wrong result":           {corrects: true, passes: true},
		"the result was never wrong": {corrects: true, code: Corrected},
		"a correction":               {corrects: true, today: true, code: Corrected, passes: true},
		"a claim without need":       {corrects: true, today: true},
		"another failure":            {corrects: true, today: true, code: 1},
		"a timeout":                  {corrects: true, today: true, code: -1},
		"a missing program":          {corrects: true, today: true, code: Corrected, output: "jq: command not found"},
	} {
		err := Script{Corrects: x.corrects}.Judge(x.today, x.code, x.output)
		require.Equal(t, x.passes, err == nil, "%s: %v", name, err)
	}
}
