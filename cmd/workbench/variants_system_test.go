//go:build system

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
	"concord/sim/mutants"
)

const root = "../.."

// packages lists what the workbench links, in a format of go list.
func packages(t *testing.T, format string) []string {
	out, err := exec.Command(need.Go(t), "list", "-deps", "-f", format, ".").Output()
	require.NoError(t, err)
	return strings.Fields(string(out))
}

func TestLinksNoAgent(t *testing.T) {
	t.Parallel()
	linked := packages(t, "{{.ImportPath}}")
	require.Subset(t, linked, []string{"concord/raft", "concord/swim"})
	for _, name := range linked {
		if name == "concord/store/files" { // the interface of a disk, which a protocol of the lab gets
			continue
		}
		require.NotRegexp(t, `^concord/(agent|catalog|store|replica)(/|$)|pebble`, name)
	}
}

func TestAnEditOfRaftRecompilesNothingOfSWIM(t *testing.T) {
	t.Parallel()
	above := packages(t, `{{range .Deps}}{{if eq . "concord/raft"}}{{$.ImportPath}}{{end}}{{end}}`)
	require.Contains(t, above, "concord/sim/walk")
	for _, name := range above {
		require.NotRegexp(t, `swim|gossip|pool`, name)
	}
}

// The variant stays out of the product, because the test edits a copy.
func TestTheVariantOfTheManual(t *testing.T) {
	t.Parallel()
	c := newCopy(t)
	before := c.hashes()
	c.follow("docs/variants.md")
	require.Contains(t, read(t, c.dir, "bug.html"), "Concord walk")
	require.Contains(t, read(t, c.dir, "priorities/commit.svg"), "a-c.priority")

	c.follow("docs/extending.md")
	require.Subset(t, c.edited, []string{"raft/election.go", "wire/raftwire/raftwire.go", "wire/swimwire/packet.go"})
	require.Equal(t, before, c.hashes(), "the variant is off")
	require.NotEqual(t, c.studyRuns(""), c.studyRuns("-set a.priority=1"), "the hashes cover the new field")
	for _, bug := range mutants.All() {
		for part := &bug; part != nil; part = part.Also {
			if slices.Contains(c.edited, part.File) {
				require.Equal(t, 1, strings.Count(read(t, c.dir, part.File), part.Old), "%s has lost its text", bug.Name)
			}
		}
	}
}

// workingCopy has the packages of the workbench.
type workingCopy struct {
	t      *testing.T
	dir    string
	edited []string
}

func newCopy(t *testing.T) *workingCopy {
	c := &workingCopy{t: t, dir: t.TempDir()}
	const sources = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}` +
		`{{range .EmbedFiles}}{{$.ImportPath}}/{{.}} {{end}}{{end}}`
	for _, file := range append(packages(t, sources), "go.mod", "go.sum") {
		file = strings.TrimPrefix(file, "concord/")
		c.write(file, read(t, root, file))
	}
	return c
}

func (c *workingCopy) write(file, text string) {
	path := filepath.Join(c.dir, file)
	require.NoError(c.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(c.t, os.WriteFile(path, []byte(text), 0o600))
}

var blocks = regexp.MustCompile("(?s)```(diff|console)(\n.*?)\n```")

// follow makes the edits of a page, and runs its commands.
func (c *workingCopy) follow(page string) {
	for _, block := range blocks.FindAllStringSubmatch(read(c.t, root, page), -1) {
		separator, do := "\n$ ", c.expect
		if block[1] == "diff" {
			separator, do = "\n--- ", c.edit
		}
		for _, step := range strings.Split(block[2], separator)[1:] {
			head, rest, _ := strings.Cut(step, "\n")
			do(head, rest)
		}
	}
}

func (c *workingCopy) edit(file, hunks string) {
	text := read(c.t, c.dir, file)
	for hunk := range strings.SplitSeq(hunks, "\n@@\n") {
		before, after := "\n", "\n"
		for line := range strings.Lines(hunk + "\n") {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}
		require.Equal(c.t, 1, strings.Count(text, before), "%s must have these lines once:%s", file, before)
		text = strings.Replace(text, before, after, 1)
	}
	c.write(file, text)
	c.edited = append(c.edited, file)
}

// expect requires that a command prints the lines, in which "..." stands for anything.
func (c *workingCopy) expect(command, lines string) {
	printed := c.run(command, strings.Contains(lines, "exit status"))
	for line := range strings.SplitSeq(lines, "\n") {
		require.Regexp(c.t, strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*"), filepath.ToSlash(printed), command)
	}
}

func (c *workingCopy) run(command string, fails bool) string {
	words := strings.Fields(command)
	cmd := exec.CommandContext(c.t.Context(), words[0], words[1:]...)
	cmd.Dir = c.dir
	out, err := cmd.CombinedOutput()
	require.Equal(c.t, fails, err != nil, "%s\n%s", command, out)
	return string(out)
}

const workbench = "go run ./cmd/workbench "

// hashes returns what stands for the events of both cores, and for their encoded messages.
func (c *workingCopy) hashes() []string {
	_, steps, found := strings.Cut(c.run(workbench+"walk -seeds=50 -coverage", false), "\n\n")
	require.True(c.t, found)
	pools := regexp.MustCompile(`[0-9a-f]{32}`).FindAllString(c.run(workbench+"gossip -from=31 -seeds=2 -hashes", false), -1)
	require.Len(c.t, pools, 2)
	return append(pools, steps, c.studyRuns(""))
}

// studyRuns returns a table with the hashes of some failovers.
func (c *workingCopy) studyRuns(flags string) string {
	require.NoError(c.t, os.RemoveAll(filepath.Join(c.dir, "runs")))
	c.run(workbench+"study raft -seeds=10 -measure=elected -out=runs "+flags, false)
	return read(c.t, c.dir, "runs/raft-runs.csv")
}
