// Package subprocess runs programs so that they can be killed with everything that they started.
package subprocess

import (
	"context"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// Command returns a command in a process group of its own. The end of ctx kills the whole group. A process that left
// the group may hold the output open, so the command waits for it no longer than grace.
func Command(ctx context.Context, grace time.Duration, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = grace
	return cmd
}

// Guard ends a command if this program is killed, even by SIGKILL. target is a process ID, or that of a process group
// below zero. Call the function when the command has ended: another one may get its number.
//
// A shell does it, because it sees the end of its input. Only Linux has a signal for the death of a parent, and that
// does not reach what the command has started.
func Guard(target int) (release func(), err error) {
	cmd := exec.Command("/bin/sh", "-c", `read -r _ || { kill -s TERM -- "$0"; sleep 5; kill -s KILL -- "$0"; }`,
		strconv.Itoa(target))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return func() {
		_, _ = io.WriteString(in, "\n") // fails if the guard was killed
		_ = cmd.Wait()
	}, nil
}

// Tail keeps the last Max bytes of what is written to it.
type Tail struct {
	Max   int
	Kept  []byte
	Total int // bytes written
}

// Write takes in everything.
func (t *Tail) Write(p []byte) (int, error) {
	t.Total += len(p)
	t.Kept = append(t.Kept, p...)
	t.Kept = slices.Delete(t.Kept, 0, max(0, len(t.Kept)-t.Max))
	return len(p), nil
}
