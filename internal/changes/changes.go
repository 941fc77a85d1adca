// Package changes reads which scripts the changelog and the upgrade notes name, and judges their runs. The lint checks
// the marks with it, and cmd/node/e2e runs the scripts. See "A script for each change" in docs/testing.md.
package changes

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// Folder has the scripts.
	Folder = "cmd/node/e2e/testdata/changed"
	// Corrected is the exit code with which the function "wrong" of the scripts' prelude says that a result is gone.
	Corrected = 222

	// The first releases whose lines under "Changed", and whose upgrade notes, need scripts.
	firstForLines, firstForNotes = 5, 6

	noNotes = "There are none."
)

var (
	mark    = regexp.MustCompile(`<!-- ([\w-]+\.sh) -->`)
	comment = regexp.MustCompile(`<!--.*?-->`)
	claim   = regexp.MustCompile(`\*\*Corrects a wrong result:\*\* [^|]*\w`)
	release = regexp.MustCompile(`^(?:## |### Changes in )concord\.(\d+)(?: \(.*\))?$`)

	heading   = regexp.MustCompile(`^#+ `)
	item      = regexp.MustCompile(`^([-*+] |\d+[.)] |\||<(li|tr|p)\b)`)
	tableRule = regexp.MustCompile(`^[-: ]*\|[-|: ]*$`)
	tableHead = regexp.MustCompile(`^\| if you have \|( what changes in concord\.\d+ \|)? what to do \|$`)
)

// Script says how a script has to end.
type Script struct {
	Before   string // the release before that of its line or note
	Corrects bool   // its note says which wrong result that release has corrected
}

// Read returns the scripts by their file names, and all that is wrong with the marks.
func Read(repository fs.FS) (map[string]Script, error) {
	changelog, err1 := fs.ReadFile(repository, "CHANGELOG.md")
	guide, err2 := fs.ReadFile(repository, "docs/guides/upgrade.md")
	files, err3 := fs.Glob(repository, Folder+"/*")
	r := reader{files: files, scripts: map[string]Script{}, problems: []error{err1, err2, err3}}
	r.readChangelog(string(changelog))
	r.readGuide(string(guide))
	for _, file := range files {
		if _, named := r.scripts[path.Base(file)]; !named {
			r.refuse(file, "no line or note names this script")
		}
	}
	return r.scripts, errors.Join(r.problems...)
}

// Judge returns what is wrong with the end of a run, with a release or with today's code.
func (s Script) Judge(today bool, code int, output string) error {
	switch mustFail := today && s.Corrects; {
	case !mustFail && code != 0:
		return fmt.Errorf("the script fails with the exit code %d", code)
	case mustFail && code == 0:
		return errors.New("the script succeeds, so its note corrects no wrong result: remove that claim")
	case mustFail && (code != Corrected || strings.Contains(output, "command not found")):
		return fmt.Errorf(`the script fails with the exit code %d, but not because its check with "wrong" does`, code)
	}
	return nil
}

type reader struct {
	files    []string
	scripts  map[string]Script
	problems []error
}

func (r *reader) refuse(what, why string) {
	r.problems = append(r.problems, fmt.Errorf("%.100q: %s", what, why))
}

func (r *reader) readChangelog(text string) {
	number, changed := 0, false
	for _, block := range blocks(text) {
		switch n := releaseOf(block); {
		case n != 0:
			number, changed = n, false
		case strings.HasPrefix(block, "### "):
			changed = block == "### Changed"
		case changed && number >= firstForLines:
			r.add(block, number, false)
		}
	}
}

// readGuide takes all that follows the heading of a release for its notes, also further headings.
func (r *reader) readGuide(text string) {
	_, notes, found := strings.Cut(text, "\n## Upgrade notes\n")
	if !found {
		r.refuse("Upgrade notes", "the upgrade guide lacks this section")
	}
	number := 0
	for _, block := range blocks(notes) {
		switch n := releaseOf(block); {
		case n != 0:
			number = n
		case number == 0:
			r.refuse(block, `put this under "Changes in concord.N"`)
		case number >= firstForNotes && block != noNotes && !tableHead.MatchString(block):
			r.add(block, number, claim.MatchString(comment.ReplaceAllString(block, "")))
		}
	}
}

func (r *reader) add(block string, number int, corrects bool) {
	marks := mark.FindAllStringSubmatch(block, -1)
	if len(marks) == 0 && strings.TrimSpace(comment.ReplaceAllString(block, "")) != "" {
		r.refuse(block, "end this with <!-- NAME.sh -->, and put that script into "+Folder)
	}
	for _, m := range marks {
		name, script := m[1], Script{fmt.Sprint("concord.", number-1), corrects}
		if !slices.Contains(r.files, path.Join(Folder, name)) {
			r.refuse(name, "there is no such script in "+Folder)
		} else if other, named := r.scripts[name]; named && other != script {
			r.refuse(name, "its lines and notes differ in their release, or in whether it must fail")
		} else {
			r.scripts[name] = script
		}
	}
}

// releaseOf is the number of the release that a heading begins, or 0.
func releaseOf(block string) (number int) {
	if m := release.FindStringSubmatch(block); m != nil {
		number, _ = strconv.Atoi(m[1])
	}
	return number
}

// blocks splits Markdown into headings, paragraphs, list items and table rows, each on one line. It leaves out code
// blocks, which are examples for the text before them.
func blocks(text string) (all []string) {
	var open, inTable, inCode bool
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(strings.TrimLeft(line, " \t>"))
		switch {
		case strings.HasPrefix(line, "```"):
			if !inCode && (len(all) == 0 || heading.MatchString(all[len(all)-1])) {
				all = append(all, line) // there is no such text
			}
			open, inCode = false, !inCode
		case inCode:
		case line == "":
			open, inTable = false, false
		case tableRule.MatchString(line):
			inTable = true
		case open && !inTable && !item.MatchString(line) && !heading.MatchString(line):
			all[len(all)-1] += " " + line
		default:
			all, open = append(all, line), !heading.MatchString(line)
		}
	}
	return all
}
