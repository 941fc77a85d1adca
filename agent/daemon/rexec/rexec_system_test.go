//go:build system

package rexec

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestJobs(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	for session, c := range map[string]struct {
		spec      Spec
		out, exit string
	}{
		"shell":   {Spec{Command: "echo hi; echo there >&2; exit 3"}, "hi\nthere\n", "3"},
		"args":    {Spec{Args: []string{"printf", "a b\n"}}, "a b\n", "0"},
		"script":  {Spec{Script: []byte("for i in 1 2; do echo $i; done\n")}, "1\n2\n", "0"},
		"silent":  {Spec{Command: "true"}, "", "0"},
		"missing": {Spec{Args: []string{"/does/not/exist"}}, "fork/exec /does/not/exist: no such file or directory\n", "255"},
	} {
		t.Run(session, func(t *testing.T) {
			t.Parallel()
			begin(t, x, s, session, c.spec)
			require.Equal(t, c.exit, s.await(t, "_rexec/"+session+"/n1/exit"))
			s.await(t, "_rexec/"+session+"/n1/ack")
			require.Equal(t, c.out, s.output(session))
			if c.out == "" {
				s.mu.Lock()
				defer s.mu.Unlock()
				require.NotContains(t, s.keys, "_rexec/"+session+"/n1/out/00000")
			}
		})
	}
}

func TestLongOutputComesInPieces(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	begin(t, x, s, "long", Spec{Command: "i=0; while [ $i -lt 3000 ]; do echo $i; i=$((i+1)); done"})
	require.Equal(t, "0", s.await(t, "_rexec/long/n1/exit"))
	require.Equal(t, 3000, strings.Count(s.output("long"), "\n"))
	require.LessOrEqual(t, len(s.await(t, "_rexec/long/n1/out/00000")), pieceSize)
}

func TestSurplusOutputIsDropped(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	begin(t, x, s, "much", Spec{Command: "seq 500000 && exit 7"})
	require.Equal(t, "7", s.await(t, "_rexec/much/n1/exit"))
	require.Equal(t, "\noutput beyond 1048576 bytes is dropped; the command keeps running\n", s.output("much")[MaxOutput:])
}

// gated returns a command that waits for open, prints much, and then creates the file done.
func gated(t *testing.T) (command, done string, open func()) {
	dir := t.TempDir()
	return "cd " + dir + "; while [ ! -e open ]; do sleep 0.05; done; seq 500000 && : >done", filepath.Join(dir, "done"),
		func() { require.NoError(t, os.WriteFile(filepath.Join(dir, "open"), nil, 0o600)) }
}

// A silent job gives signs of life. When nobody waits for it any more, it still runs to its end.
func TestJobsFinishWhenNobodyWaits(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	command, done, open := gated(t)
	begin(t, x, s, "idle", Spec{Command: command, Wait: 10 * time.Millisecond})
	require.Empty(t, s.await(t, "_rexec/idle/n1/out/00001"))
	s.mu.Lock()
	delete(s.keys, "_rexec/idle/job")
	s.mu.Unlock()
	open()
	x.wg.Wait()
	require.FileExists(t, done)
	require.NotContains(t, s.keys, "_rexec/idle/n1/exit")
}

func TestAProcessInTheBackgroundMayPrintAfterItsJob(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	command, done, open := gated(t)
	begin(t, x, s, "left", Spec{Command: "(" + command + ") &"})
	code := s.await(t, "_rexec/left/n1/exit")
	open()
	require.Eventually(t, func() bool { _, err := os.Stat(done); return err == nil }, time.Minute, 20*time.Millisecond)
	require.Equal(t, "0", code)
}

func TestTooManyJobs(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	for i := range MaxJobs {
		session := string(rune('a' + i))
		begin(t, x, s, session, Spec{Command: "sleep 1000"})
		s.await(t, "_rexec/"+session+"/n1/ack")
	}
	begin(t, x, s, "more", Spec{Command: "true"})
	require.Equal(t, "255", s.await(t, "_rexec/more/n1/exit"))
	require.Contains(t, s.output("more"), "8 jobs are running on this node already")
	x.Close() // ends them
	begin(t, x, s, "late", Spec{Command: "true"})
	require.NotContains(t, s.keys, "_rexec/late/n1/ack")
}

// Commands such as "tail -f" stay after Ctrl-C. They must not keep out the command that ends them.
func TestAbandonedJobsMakeRoom(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	x.abandoned = make(chan struct{}, MaxJobs)
	pids := filepath.Join(t.TempDir(), "pids")
	for i := range MaxJobs + 1 {
		session := string(rune('a' + i))
		begin(t, x, s, session, Spec{Command: "echo $$ >>" + pids + "; echo begun; exec sleep 1000", Wait: leastWait})
		require.Eventually(t, func() bool { return s.output(session) == "begun\n" }, time.Minute, 10*time.Millisecond)
		s.mu.Lock()
		delete(s.keys, "_rexec/"+session+"/job")
		s.mu.Unlock()
		require.Eventually(t, func() bool { return len(x.slots) == i/MaxJobs }, time.Minute, 10*time.Millisecond)
	}
	begin(t, x, s, "kill", Spec{Command: "kill $(cat " + pids + ")"})
	require.Equal(t, "0", s.await(t, "_rexec/kill/n1/exit"))
	x.wg.Wait()
	require.Zero(t, len(x.slots)+len(x.abandoned))
}

// An operator sees a line soon, and does not wait until there are more or the job ends.
func TestOutputComesSoon(t *testing.T) {
	t.Parallel()
	x, s := start(t)
	begin(t, x, s, "slow", Spec{Command: "echo begun; sleep 1000", Wait: time.Hour})
	require.Equal(t, "begun\n", s.await(t, "_rexec/slow/n1/out/00000"))
}
