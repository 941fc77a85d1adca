//go:build system && linux

package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// In documents, a block of the language "sh" has commands that a test runs. A comment before it can say why not, or
// which other program it needs.
// A block of the language "text" right below has lines that the last command prints. "..." stands for anything.
var (
	fence  = regexp.MustCompile("^( *)```(\\w*)$")
	notRun = regexp.MustCompile(`^ *<!-- not run: (\S.*) -->$`)
	needs  = regexp.MustCompile(`^ *<!-- needs: (\S+) -->$`)
	// tooEarly matches a command right behind the start of an agent. Readers paste blocks whole, and agents are slower.
	tooEarly = regexp.MustCompile(`(?m)(\bagent [^\n&]*(\\\n[^\n&]*)*&|^server \d.*)\n` +
		`(.*\n)*(concord ([b-fh-z]|acl)|curl |dig )`)
	// comment matches a shell comment. An interactive zsh has none, and passes its words to the command.
	comment = regexp.MustCompile(`(?m)(^|[ \t])# `)
)

// block is a block of commands.
type block struct {
	line         int
	code, prints string
	reason       string // why no test runs it
}

// blocks returns the commands in a page.
func blocks(t *testing.T, page, text string) []block {
	var all []block
	reason, language, indent := "", "", ""
	inside, follows := false, false // a block; nothing but an empty line is between it and the commands
	for i, line := range strings.Split(text, "\n") {
		switch found := fence.FindStringSubmatch(line); {
		case inside && found != nil && found[2] == "":
			inside, follows = false, language == "sh"
		case inside && language == "sh":
			all[len(all)-1].code += strings.TrimPrefix(line, indent) + "\n"
		case inside && language == "text" && follows:
			all[len(all)-1].prints += strings.TrimPrefix(line, indent) + "\n"
		case inside:
		case found != nil:
			inside, indent, language, follows = true, found[1], found[2], follows && found[2] == "text"
			if language == "sh" {
				all = append(all, block{line: i + 2, reason: reason})
			}
			reason = ""
		case notRun.MatchString(line):
			reason = notRun.FindStringSubmatch(line)[1]
		case needs.MatchString(line):
			if program := needs.FindStringSubmatch(line)[1]; need.Optional(t, program) == "" {
				reason = program + " is not installed"
			}
		case strings.TrimSpace(line) != "":
			follows = false
			require.Empty(t, reason, "%s:%d: the comment says why a block is not run, and no block follows", page, i+1)
		}
	}
	require.False(t, inside, "%s: a block does not end", page)
	return all
}

// script makes a program for bash from the blocks, which tells where it is.
func script(all []block) string {
	var b strings.Builder
	for _, one := range all {
		if one.reason != "" {
			continue
		}
		fmt.Fprintf(&b, "echo \"### line %d, after $SECONDS s\"\nexport PRINTS=\n", one.line)
		lines := strings.SplitAfter(one.code, "\n")
		last := len(lines) - 2 // behind the line feed is nothing
		for last > 0 && strings.HasSuffix(lines[last-1], "\\\n") {
			last--
		}
		if one.prints != "" {
			text := "'" + strings.ReplaceAll(strings.TrimSuffix(one.prints, "\n"), "'", `'\''`) + "'"
			lines = slices.Insert(lines, last, "PRINTS="+text+"\n")
		}
		b.WriteString(strings.Join(lines, ""))
	}
	return b.String()
}

// TestDocuments runs the commands of each document, in the order in which a reader does.
func TestDocuments(t *testing.T) {
	t.Parallel()
	need.Programs(t, "bash", "ip", "dig", "curl")
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	pages := []string{"README.md"}
	require.NoError(t, fs.WalkDir(os.DirFS(root), "docs", func(name string, _ fs.DirEntry, err error) error {
		if filepath.Ext(name) == ".md" {
			pages = append(pages, name)
		}
		return err
	}))
	prelude, err := os.ReadFile("testdata/documents.sh")
	require.NoError(t, err)
	for _, page := range pages {
		text, err := os.ReadFile(filepath.Join(root, page))
		require.NoError(t, err)
		all := blocks(t, page, string(text))
		for _, b := range all {
			require.NotRegexp(t, tooEarly, b.code, "%s:%d: put what follows the start of the agent into another block", page,
				b.line)
			require.NotRegexp(t, comment, b.code, "%s:%d: move the comment into the text", page, b.line)
		}
		if script(all) == "" {
			continue
		}
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			runAlone(t, root, string(prelude)+scriptOfMode(t, page, all))
		})
	}
}

// runAlone runs a program for bash, which must succeed.
func runAlone(t *testing.T, root, commands string) {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cmd, out := startAlone(ctx, t, t.TempDir(), commands, "PROGRAM="+testcluster.Program(t), "ROOT="+root)
	require.NoError(t, cmd.Wait(), "%s", out)
	t.Logf("%s", out)
}

// startAlone starts a program for bash in namespaces of its own, where all ports are free. Its processes end with it.
func startAlone(ctx context.Context, t *testing.T, dir, commands string, env ...string) (*exec.Cmd, *strings.Builder) {
	cmd := exec.CommandContext(ctx, "bash", "-c", strings.ReplaceAll(commands, "/tmp/concord", filepath.Join(dir, "data")))
	out := new(strings.Builder)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), env...), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	if err := cmd.Start(); err != nil {
		need.Missing(t, "user-namespaces", "this machine lets nobody make namespaces: %v", err)
	}
	return cmd, out
}
