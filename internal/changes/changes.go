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

	// The first releases whose lines under "Changed", and whose upgrade notes, need scripts.
	firstForLines, firstForNotes = 5, 6
	// firstForHalves is the first release whose corrections and breaks need both halves, and whose breaks need a reason
	// of security.
	firstForHalves = 7

	noNotes = "There are none."
	// checklist, followed by a release's number, is the heading of the notes that need an action before the upgrade.
	checklist = "#### Before you upgrade to concord."
)

// guides are the pages with upgrade notes. A note keeps its script when it moves to the page on older releases.
var guides = []string{"docs/guides/upgrade.md", "docs/guides/upgrade-older.md"}

// topics are the headings that group the notes of a release. Any other heading counts as a note and needs a script,
// so that no change can be announced by a heading alone.
var topics = []string{
	"Breaks", "Servers and snapshots", "Configuration and TLS", "Services, health checks and DNS",
	"ACLs and intentions", "Keys and locks", "The mesh: certificates and peers", "The mesh: gateways",
	"The mesh: proxies", "Go libraries", "Research tools",
}

var (
	mark    = regexp.MustCompile(`<!-- ([\w-]+\.sh)( corrects a wrong result)? -->`)
	comment = regexp.MustCompile(`<!--.*?-->`)
	// former matches the sentence in which a correction tells its reader the wrong result.
	former  = regexp.MustCompile(`\bPreviously, [^|.]*\w`)
	broken  = regexp.MustCompile(`\*\*Break:\*\* [^|]*\w`)
	release = regexp.MustCompile(`^(?:## |### Changes in )concord\.(\d+)(?: \(.*\))?$`)

	wrongCheck = regexp.MustCompile(`(?m)^\s*wrong \S`)
	rightCheck = regexp.MustCompile(`(?m)^\s*right \S`)

	heading   = regexp.MustCompile(`^#+ `)
	item      = regexp.MustCompile(`^([-*+] |\d+[.)] |\||<(li|tr|p)\b)`)
	tableRule = regexp.MustCompile(`^[-: ]*\|[-|: ]*$`)
	tableHead = regexp.MustCompile(`^\| if you have \|( what changes in concord\.\d+ \|)? what to do \|$`)
)

// Read returns the scripts by their file names, and all that is wrong with the marks.
func Read(repository fs.FS) (map[string]Script, error) {
	changelog, err1 := fs.ReadFile(repository, "CHANGELOG.md")
	files, err2 := fs.Glob(repository, Folder+"/*")
	r := reader{files: files, scripts: map[string]Script{}, named: map[mention]bool{}, problems: []error{err1, err2}}
	r.readChangelog(string(changelog))
	for _, page := range guides {
		text, err := fs.ReadFile(repository, page)
		r.problems = append(r.problems, err)
		r.readGuide(page, string(text))
	}
	for _, file := range files {
		text, err := fs.ReadFile(repository, file)
		r.problems = append(r.problems, err)
		r.check(path.Base(file), text)
	}
	return r.scripts, errors.Join(r.problems...)
}

type reader struct {
	files    []string
	scripts  map[string]Script
	named    map[mention]bool
	problems []error
}

// mention is a mark of a script in one section about a release.
type mention struct{ script, before, section string }

// The sections that name scripts.
const (
	underChanged  = "### Changed"
	underSecurity = "### Security"
	underNotes    = "## Upgrade notes"
)

// check compares a script with all that names it.
func (r *reader) check(name string, text []byte) {
	s, named := r.scripts[name]
	in := func(section string) bool { return r.named[mention{name, s.Before, section}] }
	switch {
	case !named:
		r.refuse(name, "no line or note names this script")
	case s.BothHalves && !wrongCheck.Match(text):
		r.refuse(name, `begin a line with "wrong", to check the result that is corrected`)
	case s.BothHalves && !rightCheck.Match(text):
		r.refuse(name, `add the second half: begin a line with "right", to check the nearest user for whom the old `+
			"result was right")
	case s.Kind == Break && !(in(underChanged) && in(underNotes)):
		r.refuse(name, `a break needs both an upgrade note and a line under "Changed"`)
	case s.Kind == Break && s.BothHalves && !in(underSecurity):
		r.refuse(name, `only a security fix may be a break: serve both users, or mark its line under "Security" too`)
	}
}

func (r *reader) refuse(what, why string) {
	r.problems = append(r.problems, fmt.Errorf("%.100q: %s", what, why))
}

func (r *reader) readChangelog(text string) {
	number, section := 0, ""
	for _, block := range blocks(text) {
		switch n := releaseOf(block); {
		case n != 0:
			number, section = n, ""
		case strings.HasPrefix(block, "### "):
			section = block
		case section == underChanged && number >= firstForLines:
			r.add(block, number, section)
		case section == underSecurity:
			for _, m := range mark.FindAllStringSubmatch(block, -1) {
				r.named[mention{m[1], before(number), section}] = true
			}
		}
	}
}

// readGuide takes all that follows the heading of a release for its notes, except for the known headings.
func (r *reader) readGuide(page, text string) {
	_, notes, found := strings.Cut(text, "\n"+underNotes+"\n")
	if !found {
		r.refuse("Upgrade notes", page+" lacks this section")
	}
	number := 0
	for _, block := range blocks(notes) {
		switch n := releaseOf(block); {
		case n != 0:
			number = n
		case number == 0:
			r.refuse(block, `put this under "Changes in concord.N"`)
		case number >= firstForNotes && block != noNotes && !tableHead.MatchString(block) && !groups(block, number):
			r.add(block, number, underNotes)
		}
	}
}

// groups reports whether a block is one of the headings that may group the notes of the release with that number.
func groups(block string, number int) bool {
	topic, found := strings.CutPrefix(block, "#### ")
	return found && slices.Contains(topics, topic) || block == fmt.Sprint(checklist, number)
}

func (r *reader) add(block string, number int, section string) {
	marks, visible := mark.FindAllStringSubmatch(block, -1), comment.ReplaceAllString(block, "")
	if len(marks) == 0 && strings.TrimSpace(visible) != "" {
		r.refuse(block, "end this with <!-- NAME.sh -->, and put that script into "+Folder)
	}
	for _, m := range marks {
		name, corrects := m[1], m[2] != ""
		script := Script{Before: before(number), Kind: r.kind(visible, section, corrects)}
		script.BothHalves = script.Kind != Compatible && number >= firstForHalves
		r.named[mention{name, script.Before, section}] = true
		if !slices.Contains(r.files, path.Join(Folder, name)) {
			r.refuse(name, "there is no such script in "+Folder)
		} else if other, named := r.scripts[name]; named && other != script {
			r.refuse(name, "its lines and notes differ in their release, or in their label")
		} else {
			r.scripts[name] = script
		}
	}
}

// kind returns what a line or note claims. corrects is whether its mark claims a correction.
func (r *reader) kind(visible, section string, corrects bool) Kind {
	isBreak := broken.MatchString(visible)
	switch {
	case !corrects && isBreak:
		return Break
	case !corrects:
		return Compatible
	case isBreak:
		r.refuse(visible, "a note is either a break or a correction")
	case section != underNotes:
		r.refuse(visible, `a correction belongs in the upgrade notes, and not under "Changed"`)
	case !former.MatchString(visible):
		r.refuse(visible, `name the wrong result, in a sentence that begins with "Previously,"`)
	}
	return Correction
}

// before is the name of the release before the one with a number.
func before(number int) string { return fmt.Sprint("concord.", number-1) }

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
