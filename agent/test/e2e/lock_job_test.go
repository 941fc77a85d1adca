//go:build system && linux

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"concord/agent/test/testcluster"
)

// lockedWork is the command under the lock. All its processes share a file lock on "busy", which shows both an overlap
// and an orphan. Its children are an orphan, one without environment, and one in another process group. They last
// until the test unlocks "gate".
const lockedWork = `exec 9>busy; flock 9
(flock -s gate true &)
env -i "$(command -v flock)" -s gate /bin/sh -c : &
timeout 600 sh -c "echo $$ >work.pid; exec flock -s gate true" &
eval "$ALSO"
wait; exec 9>&-; flock busy touch finished
`

// tidyWork cleans up after a signal, unless it gets a second one.
const tidyWork = `trap 'trap - TERM; sleep 0.5 && echo 1 >cleaned; exit' INT TERM
sh -c 'echo 1 >ready; exec flock -s gate true' & wait
`

// hangupWork has the trap that the manual advises for a closed terminal.
const hangupWork = `cleanup() { echo 1 >cleaned; }
trap 'trap "" INT TERM HUP; cleanup; exit 1' INT TERM HUP
sh -c 'echo 1 >ready; exec flock -s gate true' & wait
`

// lockJob is one run of `lock` in the table.
type lockJob struct {
	t                *testing.T
	agent            *testcluster.Agent
	semaphore, holds bool
	dir, prefix      string
	rival            string // is the session that a waiter waits for
	gate, terminal   *os.File
	first, successor *exec.Cmd // first is `lock`, or the shell of its terminal
}

func (j *lockJob) String() string {
	return fmt.Sprintf("semaphore=%v holds=%v output=%q", j.semaphore, j.holds, j.read("out"))
}

func (j *lockJob) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(j.dir, name)) // a missing file is empty
	return strings.TrimSpace(string(text))
}

func (j *lockJob) await(what string, done func() bool) {
	j.t.Helper()
	testcluster.Eventually(j.t, what, func() string {
		if done() {
			return ""
		}
		return j.String()
	})
}

// number waits for a file with a number.
func (j *lockJob) number(name string) (n int) {
	j.await(name, func() bool {
		_, err := fmt.Sscan(j.read(name), &n)
		return err == nil
	})
	return n
}

// awaitState waits until a process has one of the states of proc(5). One that is gone counts as a zombie.
func (j *lockJob) awaitState(pid int, states string) {
	j.t.Helper()
	j.await("the state "+states, func() bool {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		_, rest, _ := strings.Cut(string(stat)+") Z", ") ")
		return strings.Contains(states, rest[:1])
	})
}

// idle tells whether no process of the command is left.
func (j *lockJob) idle() bool {
	f, err := os.Create(filepath.Join(j.dir, "busy"))
	require.NoError(j.t, err)
	defer f.Close()
	return unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil
}

// session returns the ID of the job's session, if there is one.
func (j *lockJob) session() string {
	for _, s := range testcluster.Get[[]struct{ ID, Name string }](j.agent, "/v1/session/list") {
		if s.Name == j.prefix {
			return s.ID
		}
	}
	return ""
}

// occupy takes all places for a waiter, and all but one for a holder.
func (j *lockJob) occupy() {
	const lockFlags, semaphoreFlags = "?flags=3304740253564472344", "?flags=16210313421097356768"
	holders, taken := map[string]bool{}, j.limit()
	if j.holds {
		taken--
	}
	for range taken {
		j.rival = strings.Split(string(j.agent.Must(http.MethodPut, "/v1/session/create", `{"LockDelay":"1ms"}`)), `"`)[3]
		key := ".lock" + lockFlags
		if j.semaphore {
			key, holders[j.rival] = j.rival+semaphoreFlags, true
		}
		j.agent.Must(http.MethodPut, j.key(key)+"&acquire="+j.rival, nil)
	}
	if j.semaphore {
		j.agent.Must(http.MethodPut, j.key(".lock"+semaphoreFlags), map[string]any{"Limit": 2, "Holders": holders})
	}
}

func (j *lockJob) key(name string) string { return "/v1/kv/" + j.prefix + "/" + name }

func (j *lockJob) limit() int {
	if j.semaphore {
		return 2
	}
	return 1
}

// spawn starts a process in a session of its own, so that it never has the terminal of the test.
func (j *lockJob) spawn(terminal *os.File, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(j.t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = j.dir, &syscall.SysProcAttr{Setsid: true, Setctty: terminal != nil}
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+j.agent.HTTPAddr(), "SHELL=/bin/sh", "HISTFILE=",
		"LOCK="+testcluster.Program(j.t))
	if terminal != nil {
		cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	}
	require.NoError(j.t, cmd.Start())
	j.t.Cleanup(func() { cmd.Wait() })
	return cmd
}

// openTerminal starts an interactive shell on a pseudo-terminal.
func (j *lockJob) openTerminal() {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	require.NoError(j.t, err)
	j.terminal = os.NewFile(uintptr(fd), "terminal")
	j.t.Cleanup(func() { j.terminal.Close() })
	require.NoError(j.t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(j.t, err)
	other, err := os.OpenFile("/dev/pts/"+strconv.Itoa(n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(j.t, err)
	defer other.Close()
	j.first = j.spawn(other, "env", "--default-signal", "bash", "--norc", "--noediting", "-o", "pipefail", "-i")
	go io.Copy(io.Discard, j.terminal)
}

func (j *lockJob) press(keys string) {
	_, err := j.terminal.WriteString(keys)
	require.NoError(j.t, err)
}

// start returns when the job waits or holds.
func (j *lockJob) start(e *lockEvent) {
	j.dir, j.prefix = j.t.TempDir(), uuid.NewString()
	j.occupy()
	job := fmt.Sprintf("echo $$ >lock.pid; ALSO='%s' exec '%s' lock -verbose -n=%d %s -name=%s %[5]s '. ./work' >out 2>&1",
		e.also, testcluster.Program(j.t), j.limit(), e.flags, j.prefix)
	require.NoError(j.t, os.WriteFile(filepath.Join(j.dir, "job"), []byte(job), 0o600))
	require.NoError(j.t, os.WriteFile(filepath.Join(j.dir, "work"), []byte(lockedWork), 0o600))
	require.NoError(j.t, os.WriteFile(filepath.Join(j.dir, "tidy"), []byte(tidyWork), 0o600))
	require.NoError(j.t, os.WriteFile(filepath.Join(j.dir, "hangup"), []byte(hangupWork), 0o600))
	var err error
	j.gate, err = os.Create(filepath.Join(j.dir, "gate"))
	require.NoError(j.t, err)
	j.t.Cleanup(func() { j.gate.Close() })
	require.NoError(j.t, unix.Flock(int(j.gate.Fd()), unix.LOCK_EX))
	if e.typed == "" {
		j.first = j.spawn(nil, "env", "--default-signal", "sh", "job")
	} else {
		j.openTerminal()
		j.press(e.typed + "\n")
	}
	j.await("an attempt", func() bool { return strings.Contains(j.read("out"), "Attempting") })
	if j.holds {
		j.number("work.pid")
	}
}

// startSuccessor starts the next client, which fails if a process of the command is left when it gets the lock.
func (j *lockJob) startSuccessor() {
	j.successor = j.spawn(nil, testcluster.Program(j.t), "lock", "-child-exit-code", "-try=2m",
		"-n="+strconv.Itoa(j.limit()), j.prefix, "flock -sn busy true")
}

// exitCode waits for `lock`, and returns its exit code as a shell reports it.
func (j *lockJob) exitCode() int {
	j.awaitState(j.number("lock.pid"), "Z")
	if j.terminal != nil {
		j.press("echo $? >code\n")
		return j.number("code")
	}
	_ = j.first.Wait() // the status tells
	if status := j.first.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return 128 + int(status.Signal())
	}
	return j.first.ProcessState.ExitCode()
}
