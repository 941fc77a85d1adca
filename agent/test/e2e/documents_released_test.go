//go:build system && linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// manual is the documents of the last release.
type manual struct {
	root, commit string
	pages        map[string]string // the texts, by their path
}

func releasedManual(t *testing.T) manual {
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	release, err := os.ReadFile(filepath.Join(root, ".ci/released"))
	require.NoError(t, err)
	m := manual{root, need.Commit(t, strings.TrimSpace(string(release))), map[string]string{}}
	for path := range strings.FieldsSeq(m.git(t, "ls-tree", "-r", "--name-only", m.commit, "README.md", "docs")) {
		if filepath.Ext(path) == ".md" {
			m.pages[path] = m.file(t, path)
		}
	}
	return m
}

func (m manual) git(t *testing.T, args ...string) string {
	out, err := exec.Command("git", append([]string{"-C", m.root}, args...)...).Output()
	require.NoError(t, err, "git %s", args)
	return string(out)
}

func (m manual) file(t *testing.T, path string) string { return m.git(t, "show", m.commit+":"+path) }

// TestReleasedDocuments runs the commands of the last release's documents with today's program. It leaves to
// TestDocuments the pages that still begin with the same commands.
func TestReleasedDocuments(t *testing.T) {
	t.Parallel()
	need.Programs(t, "bash", "ip", "dig", "curl")
	m := releasedManual(t)
	prelude := m.git(t, "grep", "-h", "", m.commit, "--", "*/e2e/testdata/documents.sh")
	runnable := func(page, text string) []block {
		return slices.DeleteFunc(blocks(t, page, text), func(b block) bool { return b.reason != "" })
	}
	same := func(a, b block) bool { return a.code == b.code && a.prints == b.prints }
	found := 0
	for page, text := range m.pages {
		today, _ := os.ReadFile(filepath.Join(m.root, page)) // the page may be gone
		was, is := runnable(page, text), runnable(page, string(today))
		if found += len(was); slices.EqualFunc(was, is[:min(len(was), len(is))], same) {
			continue
		}
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			runAlone(t, m.root, prelude+script(was))
		})
	}
	require.NotZero(t, found)
}

var (
	// exampleLine matches an example in the reference of the commands, with the lines that continue it.
	exampleLine = regexp.MustCompile(`(?m)^    \$ concord ((?:.*\\\n)*.*)`)
	// simLine matches a call of the simulator in a block, a sentence or a table.
	simLine = regexp.MustCompile("go run \\./cmd/sim ([^`#\n]*)")
	// atHome keeps an example inside its folder and on loopback, and fills in its placeholders.
	atHome = strings.NewReplacer(" /", " ./", "=/", "=./", "10.0.0.", "127.0.0.", "10.1.0.", "127.1.0.",
		"=N ", "=1 ", "$TOKEN", "token")
	// pastArguments matches a failure for want of an agent, a file, a program or a privilege, and a checker's verdict.
	pastArguments = regexp.MustCompile(`connection refused|no such file or directory|executable file not found|` +
		`operation not permitted|Not linearizable`)
)

// TestReleasedCommandLines gives today's programs the last release's lines that stand in no block of commands. These
// need a cluster or run for hours. So each must only get past its arguments: it succeeds, goes on running, or misses
// something that the reader would have.
func TestReleasedCommandLines(t *testing.T) {
	t.Parallel()
	need.Programs(t, "bash", "ip")
	m, bin := releasedManual(t), t.TempDir()
	require.NoError(t, os.Symlink(testcluster.Program(t), filepath.Join(bin, "concord")))
	out, err := exec.Command(need.Go(t), "build", "-o", bin, "concord/cmd/sim").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for program, pattern := range map[string]*regexp.Regexp{"concord": exampleLine, "sim": simLine} {
		pageOf := map[string]string{}
		for page, text := range m.pages {
			joined := strings.ReplaceAll(text, "\\\n", "") // a line may be continued
			for _, match := range pattern.FindAllStringSubmatch(joined, -1) {
				pageOf[program+" "+strings.TrimSpace(match[1])] = page
			}
		}
		t.Logf("%d lines of %s", len(pageOf), program)
		require.NotEmpty(t, pageOf)
		for line, page := range pageOf {
			t.Run(line, func(t *testing.T) {
				t.Parallel()
				requireAccepted(t, bin, m.inputs(t, page, line), atHome.Replace(line))
			})
		}
	}
}

// inputs returns a folder with the files that a line names, if the release has them or its page shows them.
func (m manual) inputs(t *testing.T, page, line string) (dir string) {
	dir = t.TempDir()
	for _, match := range regexp.MustCompile(`[ =](\w[\w/-]*\.(json|yaml))`).FindAllStringSubmatch(line, -1) {
		path, language, text := match[1], match[2], ""
		if m.git(t, "ls-tree", m.commit, path) != "" {
			text = m.file(t, path)
		} else if _, shown, ok := strings.Cut(m.pages[page], "```"+language+"\n"); ok && filepath.Dir(path) == "." {
			text, _, _ = strings.Cut(shown, "```")
		} else {
			continue
		}
		require.NoError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(path)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, path), []byte(text), 0o600))
	}
	return dir
}

// A program has got past its arguments once it has computed or waited for so long.
const (
	enoughWork    = 200 * time.Millisecond
	enoughWaiting = 5 * time.Second
)

// requireAccepted runs a line with no other programs than those in bin.
func requireAccepted(t *testing.T, bin, dir, line string) {
	ctx, stop := context.WithTimeout(t.Context(), enoughWaiting)
	defer stop()
	cmd, out := startAlone(ctx, t, dir, "set -e; ip link set lo up; PATH=$BIN; exec "+line, "BIN="+bin, "TMPDIR="+dir)
	go func() {
		for ctx.Err() == nil && processorTime(cmd.Process.Pid) < enoughWork {
			time.Sleep(20 * time.Millisecond)
		}
		stop()
	}()
	// Wait also fails if a program succeeds just as it is stopped.
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() > 0 {
		require.Regexp(t, pastArguments, out.String(), "%v", err)
	}
}

// processorTime is what a process has used, or 0 if it has ended.
func processorTime(pid int) (used time.Duration) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if fields := strings.Fields(string(stat)); len(fields) > 14 {
		for _, field := range fields[13:15] { // utime and stime, in hundredths of a second
			ticks, _ := strconv.Atoi(field)
			used += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return used
}
