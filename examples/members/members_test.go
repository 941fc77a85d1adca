//go:build system

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/freeport"
)

// TestMain makes this program a member, if a test starts it as that.
func TestMain(m *testing.M) {
	if os.Getenv("BE_MEMBER") == "" {
		os.Exit(m.Run())
	}
	main()
}

type process struct {
	*exec.Cmd
	t       *testing.T
	in      io.Writer
	out     *bufio.Scanner
	printed []string
}

func start(t *testing.T, args ...string) *process {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	p := &process{Cmd: exec.CommandContext(ctx, os.Args[0], args...), t: t}
	p.Env = append(os.Environ(), "BE_MEMBER=1")
	out, err := p.StdoutPipe()
	require.NoError(t, err)
	p.out, p.Stderr = bufio.NewScanner(out), p.Stdout
	p.in, err = p.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, p.Start())
	t.Cleanup(func() { cancel(); p.Wait() })
	return p
}

// prints waits for a line that has the text, and returns what follows it.
func (p *process) prints(text string) string {
	p.t.Helper()
	for i := 0; ; i++ {
		if i == len(p.printed) {
			require.True(p.t, p.out.Scan(), "%q is not in %q", text, p.printed)
			p.printed = append(p.printed, p.out.Text())
		}
		if _, rest, ok := strings.Cut(p.printed[i], text); ok {
			return rest
		}
	}
}

func TestJoinSayFailLeave(t *testing.T) {
	t.Parallel()
	a := start(t, "-name", "a")
	first := a.prints("member-join a ")
	b, c := start(t, "-name", "b", "-join", first), start(t, "-name", "c", "-join", first)
	b.prints("member-join c")
	c.prints("member-join b")

	fmt.Fprintln(b.in, "hello")
	a.prints(`b says "hello"`)
	c.prints(`b says "hello"`)

	require.NoError(t, c.Process.Kill())
	a.prints("member-failed c")
	b.prints("member-failed c")

	require.NoError(t, b.Process.Signal(os.Interrupt))
	a.prints("member-leave b")
	require.NoError(t, b.Wait())
}

func TestLineBeforeTheJoin(t *testing.T) {
	t.Parallel()
	a := start(t, "-name", "a")
	first := a.prints("member-join a ")
	fmt.Fprintln(a.in, "earlier")
	a.prints(`a says "earlier"`)
	b := start(t, "-name", "b", "-join", first)
	a.prints("member-join b")
	fmt.Fprintln(start(t, "-name", "c", "-join", first).in, "hello")
	b.prints(`c says "hello"`)
}

func TestNameInUse(t *testing.T) {
	t.Parallel()
	a := start(t, "-name", "a")
	first := a.prints("member-join a ")
	start(t, "-name", "b", "-join", first)
	holder := a.prints("member-join b ")

	twin := start(t, "-name", "b", "-join", first)
	require.Contains(t, twin.prints("Node name b is reserved"), holder)
	require.Error(t, twin.Wait())

	start(t, "-name", "c", "-join", first)
	a.prints("member-join c")
	require.NotContains(t, strings.Join(a.printed, "\n"), "member-update")
}

func TestNothingToJoin(t *testing.T) {
	t.Parallel()
	port, err := freeport.Find()
	require.NoError(t, err)
	p := start(t, "-name", "a", "-join", fmt.Sprint("127.0.0.1:", port))
	p.prints("cannot join")
	require.Error(t, p.Wait())
}
