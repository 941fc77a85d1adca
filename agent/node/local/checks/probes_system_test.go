//go:build system && unix

package checks

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

func TestScript(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		def            check
		status, output string
	}{
		"0":        {check{Args: sh("echo fine")}, "passing", "fine\n"},
		"1":        {check{Args: sh("echo careful; exit 1")}, "warning", "careful\n"},
		"2":        {check{Args: sh("echo broken >&2; exit 2")}, "critical", "broken\n"},
		"no shell": {check{Args: []string{"echo", "$HOME;", "ls"}}, "passing", "$HOME; ls\n"},
		"killed":   {check{Args: sh("kill -9 $$")}, "critical", ""},
		"no program": {check{Args: []string{"/no/such/program"}}, "critical",
			"fork/exec /no/such/program: no such file or directory"},
		"no name": {check{Args: []string{""}}, "critical", "exec: no command"},
		"much output": {check{Args: sh("printf 0123456789"), OutputMaxSize: 4}, "passing",
			"Captured 4 of 10 bytes\n...\n6789"},
		"too slow": {check{Args: sh("echo begun; sleep 100"), Timeout: time.Second}, "critical",
			"Timed out (1s) running check\n\nbegun\n"},
		"slow, silent": {check{Args: []string{"sleep", "100"}, Timeout: time.Millisecond}, "critical",
			"Timed out (1ms) running check"},
		"not a text": {check{Args: sh(`printf 'a\377b'`)}, "passing", "a\uFFFDb"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, result{"c", test.status, test.output}, runOnce(t, test.def))
		})
	}
}

// A program that takes too long is killed with everything that it started.
func TestScriptLeavesNothing(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		f, err := os.Open(pipe) // when the script opens it
		cancel()
		if err == nil {
			_, err = io.ReadAll(f) // until the last process that holds it has ended
		}
		ended <- err
	}()
	p := newScript(&check{Args: sh("exec 3>" + pipe + "; sleep 1000 >/dev/null 2>&1 & wait")}, nil)
	status, _ := p.run(ctx)
	require.Equal(t, "critical", status)
	require.NoError(t, <-ended)
}

// A script may start a program in the background, for example to restart its service.
func TestScriptStartsAProgram(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	require.Equal(t, "passing", runOnce(t, check{Args: sh("(echo alive >" + pipe + ") >/dev/null 2>&1 &")}).status)
	f, err := os.OpenFile(pipe, os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err = f.Read(make([]byte, 10))
	require.NoError(t, err)
}

// Programs that hang hold up no other checks, and none is killed silently.
func TestProgramsThatHang(t *testing.T) {
	t.Parallel()
	c := newClock()
	var log strings.Builder
	m := New(Config{After: c.after, Jitter: noJitter, Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
	m.connections, m.programs = newSlots(1), newSlots(1)
	defer m.Close()
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	notify, results := collect()
	m.Start(check{ID: "hangs", Args: sh("exec 3>" + pipe + "; sleep 1000"), Interval: time.Hour, Timeout: time.Hour},
		notify)
	c.fire <- time.Time{}
	f, err := os.Open(pipe) // the program runs
	require.NoError(t, err)
	defer func() { _ = f.Close() }()
	m.Start(check{ID: "other", UDP: "nowhere", Interval: time.Hour}, notify)
	c.fire <- time.Time{}
	require.Equal(t, "other", (<-results).id)
	m.Stop("hangs")
	m.Close()
	require.Regexp(t, "killed a running script check.*check=hangs", log.String())
}

// A script may be halfway through a repair, so it outlives its check. Its result no longer counts.
func TestScriptOfARemovedCheckFinishes(t *testing.T) {
	t.Parallel()
	c := newClock()
	m := New(Config{After: c.after, Jitter: noJitter})
	defer m.Close()
	pipe, done := filepath.Join(t.TempDir(), "pipe"), filepath.Join(t.TempDir(), "done")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	notify, results := collect()
	m.Start(check{ID: "c", Args: sh("cat " + pipe + "; touch " + done), Interval: time.Hour, Timeout: time.Hour}, notify)
	c.fire <- time.Time{}
	f, err := os.OpenFile(pipe, os.O_WRONLY, 0) // the script runs
	require.NoError(t, err)
	m.Stop("c")
	require.NoError(t, f.Close())
	m.loops.Wait()
	require.FileExists(t, done)
	require.Empty(t, results)
}
