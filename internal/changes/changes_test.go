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
		claim    = " <!-- a.sh corrects a wrong result -->"
		corrects = "Write the key again. Previously,\nit was lost." + claim
		unnamed  = "name the wrong result"
		breaks   = "**Break:** it refuses a token."
		seven    = "### Changes in concord.7\n\n"
		line7    = "## concord.7\n### Changed\n- " + breaks + a
		security = "\n### Security\n- Bare.\n- A hole." + a
		halves   = "wrong true\nright true\n"
		unmarked = `Bare.": end this with`
	)
	holds, fails := Script{Before: "concord.5"}, Script{Before: "concord.5", Kind: Correction}
	for name, x := range map[string]struct {
		changelog, notes string
		older, script    string
		want             Script
		problem          string
	}{
		"a line":             {changelog: changed + "- Has\n  one." + a + "\n\n### Fixed\n\n- Bare.", want: holds},
		"a bare line":        {changelog: changed + "- One." + a + "\n- Bare.", problem: unmarked},
		"a line of 5":        {changelog: "## concord.5\n### Changed\n- Bare.", problem: unmarked},
		"a line of 4":        {changelog: changed + "- One." + a + "\n## concord.4\n### Changed\n- Bare.", want: holds},
		"a line's claim":     {changelog: changed + "- " + corrects, problem: "belongs in the upgrade notes"},
		"no notes":           {changelog: changed + "- One." + a, notes: six + noNotes, want: holds},
		"a line and a note":  {changelog: changed + "- One." + a, notes: six + "One." + a, want: holds},
		"a line and a claim": {changelog: changed + "- One." + a, notes: six + corrects, problem: "their label"},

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

		"a topic":             {notes: six + "#### Keys and locks\n- One." + a, want: holds},
		"a topic's bare note": {notes: six + "One." + a + "\n#### Keys and locks\nBare.", problem: unmarked},
		"a note as a topic":   {notes: six + "#### Keys and locks are Bare.\n- One." + a, problem: unmarked},
		"a topic as a note":   {notes: six + "One." + a + "\n\nKeys and locks", problem: "end this with"},
		"a checklist":         {notes: six + checklist + "6\n1. " + corrects, want: fails},
		"a bare checklist":    {notes: six + checklist + "6\n1. One." + a + "\n2. Bare.", problem: unmarked},
		"another's checklist": {notes: six + checklist + "7\n1. One." + a, problem: "end this with"},
		"a moved note":        {older: six + corrects, want: fails},
		"a moved bare note":   {notes: six + "One." + a, older: six + "Bare.", problem: unmarked},

		"a claim":             {notes: six + corrects, want: fails},
		"a released claim":    {notes: "### Changes in concord.7\n" + noNotes + "\n" + six + corrects, want: fails},
		"a hidden claim":      {notes: six + "One. <!-- Previously, it was lost. -->" + claim, problem: unnamed},
		"a bare claim":        {notes: six + "One." + claim, problem: unnamed},
		"an empty sentence":   {notes: six + "Previously, . One." + claim, problem: unnamed},
		"a result, no claim":  {notes: six + "Previously, it was lost." + a, want: holds},
		"a claim and a break": {notes: six + breaks + " " + corrects, problem: "either a break or"},
		"an empty claim":      {notes: six + table + "| Previously, | y" + claim + " |", problem: unnamed},
		"a missing script":    {notes: six + "One. <!-- b.sh -->" + a, problem: `"b.sh": there is no such script`},
		"a script left over":  {notes: six + noNotes, problem: "no line or note names"},
		"two releases":        {notes: "### Changes in concord.7\nOne." + a + "\n" + six + "One." + a, problem: "their release"},

		"both halves":         {notes: seven + corrects, script: halves, want: Script{"concord.6", Correction, true}},
		"no first half":       {notes: seven + corrects, script: "right true", problem: `with "wrong"`},
		"no second half":      {notes: seven + corrects, script: "wrong true", problem: "add the second half"},
		"a half in a comment": {notes: seven + corrects, script: "wrong true\n# right true", problem: "second half"},
		"no claim, no halves": {notes: seven + "One." + a, want: Script{Before: "concord.6"}},

		"a break": {changelog: line7 + security, notes: seven + breaks + a, script: halves,
			want: Script{"concord.6", Break, true}},
		"a break of 6": {changelog: changed + "- " + breaks + a, notes: six + breaks + a,
			want: Script{Before: "concord.5", Kind: Break}},
		"a break without its second half": {changelog: line7 + security, notes: seven + breaks + a, script: "wrong true",
			problem: "second half"},
		"a break for another reason": {changelog: line7, notes: seven + breaks + a, script: halves,
			problem: "only a security fix"},
		"a break for an earlier hole": {changelog: line7 + "\n## concord.6" + security, notes: seven + breaks + a,
			script: halves, problem: "only a security fix"},
		"a break without a line": {changelog: "## concord.7" + security, notes: seven + breaks + a, script: halves,
			problem: "needs both"},
		"a break without a note": {changelog: line7 + security, script: halves, problem: "needs both"},
		"a break as a correction": {changelog: line7 + security, notes: seven + corrects, script: halves,
			problem: "their label"},
	} {
		scripts, err := Read(fstest.MapFS{"CHANGELOG.md": {Data: []byte(x.changelog)},
			Folder + "/a.sh":               {Data: []byte(x.script)},
			"docs/guides/upgrade.md":       {Data: []byte("# Upgrade\n\n## Upgrade notes\n" + x.notes)},
			"docs/guides/upgrade-older.md": {Data: []byte("# Older\n\n## Upgrade notes\n" + x.older)}})
		if x.problem != "" {
			require.ErrorContains(t, err, x.problem, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, map[string]Script{"a.sh": x.want}, scripts, name)
	}
	_, err := Read(fstest.MapFS{"CHANGELOG.md": {}, "docs/guides/upgrade.md": {Data: []byte("\n## Notes\n")}})
	require.ErrorContains(t, err, "upgrade.md lacks this section")
}

func TestJudge(t *testing.T) {
	t.Parallel()
	const (
		old       = "wrong holds\nright holds\n"
		corrected = "wrong fails\nright holds\n"
		broke     = "wrong fails\nright holds\nright fails\n"
	)
	compatible, ofSix, brokenInSix := Script{}, Script{Kind: Correction}, Script{Kind: Break}
	correction, broken := Script{Kind: Correction, BothHalves: true}, Script{Kind: Break, BothHalves: true}
	for name, x := range map[string]struct {
		script  Script
		changed bool
		run     Run
		problem string
	}{
		"it still works":             {compatible, true, Run{}, ""},
		"it no longer works":         {compatible, true, Run{Code: 1}, "exit code 1"},
		"it never worked":            {compatible, false, Run{Code: 1}, "exit code 1"},
		"a correction without claim": {compatible, true, Run{Verdicts: corrected}, "claims neither"},
		"a break without claim":      {compatible, true, Run{Verdicts: "right fails\n"}, "claims neither"},

		"before a correction":        {correction, false, Run{Verdicts: old}, ""},
		"a correction":               {correction, true, Run{Verdicts: corrected}, ""},
		"a correction of 6":          {ofSix, true, Run{Verdicts: "wrong fails\n"}, ""},
		"no check at all":            {ofSix, true, Run{}, `no check with "wrong"`},
		"the result was never wrong": {correction, false, Run{Verdicts: corrected}, "no user had"},
		"the result was never right": {correction, false, Run{Verdicts: "wrong holds\nright fails\n"}, "no user had"},
		"a claim without need":       {correction, true, Run{Verdicts: old}, "still there"},
		"half a correction":          {correction, true, Run{Verdicts: old + corrected}, "still there"},
		"a correction that breaks":   {correction, true, Run{Verdicts: broke}, "serve that user"},
		"no second half before":      {correction, false, Run{Verdicts: "wrong holds\n"}, `no check with "right"`},
		"no second half after":       {correction, true, Run{Verdicts: "wrong fails\n"}, `no check with "right"`},
		"another failure":            {correction, true, Run{Code: 1, Verdicts: corrected}, "exit code 1"},
		"a timeout":                  {correction, true, Run{Code: -1, Verdicts: corrected}, "exit code -1"},
		"a missing program":          {correction, true, Run{Output: "jq: command not found", Verdicts: corrected}, "missing"},

		"before a break":               {broken, false, Run{Verdicts: old}, ""},
		"a break":                      {broken, true, Run{Verdicts: broke}, ""},
		"a break of 6":                 {brokenInSix, true, Run{Verdicts: "right fails\n"}, ""},
		"a break of 6 is not shown":    {brokenInSix, false, Run{Verdicts: "wrong holds\n"}, `no check with "right"`},
		"a break that serves both":     {broken, true, Run{Verdicts: corrected}, "no break"},
		"a break without a hole":       {broken, true, Run{Verdicts: "right fails\n"}, `no check with "wrong"`},
		"a break that leaves the hole": {broken, true, Run{Verdicts: "wrong holds\nright fails\n"}, "still there"},
	} {
		if err := x.script.Judge(x.changed, x.run); x.problem == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, x.problem, name)
		}
	}
}
