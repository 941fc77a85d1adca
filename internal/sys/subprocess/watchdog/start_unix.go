//go:build unix

package watchdog

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Start starts the command. Call release when it has exited. That tells whether the watchdog has ended the command,
// because the lease expired while this program was stopped. Start no other process at the same time, or it may be
// taken for one of the command.
func (c *Cmd) Start() (release func() (expired bool), err error) {
	session, err := unix.Getsid(0)
	if err != nil {
		return nil, os.NewSyscallError("getsid", err)
	}
	c.family = family{Owner: os.Getpid(), Session: session, Mark: 1<<30 + rand.Uint64N(1<<30)} // fits a 32-bit limit
	watchdog, pipe, err := startWatchdog()
	if err != nil {
		c.Unwatched(err)
		return func() bool { return false }, c.start()
	}
	send := func(h heartbeat) {
		h.Lease, h.Patience = c.Lease(), c.Patience
		_ = json.NewEncoder(pipe).Encode(h) // fails if the watchdog has exited
	}
	dismiss := func() bool {
		send(heartbeat{Last: true})
		_ = watchdog.Wait() // the exit code tells
		return watchdog.ProcessState.ExitCode() == exitEnded
	}
	send(heartbeat{Family: &c.family}) // the mark is enough if this program dies before it can send the process ID
	if err := c.start(); err != nil {
		dismiss()
		return nil, err
	}
	send(heartbeat{Family: &c.family})
	done := make(chan struct{})
	go func() {
		for tick := time.Tick(heartbeatInterval); ; {
			select {
			case <-tick:
				send(heartbeat{})
			case <-done:
				return
			}
		}
	}()
	return func() bool {
		done <- struct{}{}
		return dismiss()
	}, nil
}

func (c *Cmd) start() error {
	cmd := c.Command
	cmd.Env, cmd.Foreground = append(cmd.Environ(), c.family.variable()), hasTerminal() && seesOwnProcesses()
	if cmd.Foreground {
		defer stamp(c.family.Mark)()
	}
	if _, err := cmd.Start(); err != nil { // a process group needs no release
		return err
	}
	c.family.First, c.family.Members = cmd.Process.Pid, []int{cmd.Process.Pid}
	if !cmd.Foreground {
		c.family.Group = cmd.Process.Pid
	}
	return nil
}

// hasTerminal tells whether this program has a controlling terminal. A job in the background has one too, and can be
// brought to the foreground later.
func hasTerminal() bool {
	fd, err := unix.Open("/dev/tty", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == nil {
		unix.Close(fd)
	}
	return err == nil
}

// startWatchdog starts the watchdog in a session of its own, where no signal for this program's job reaches it.
func startWatchdog() (*exec.Cmd, io.Writer, error) {
	binary := "/proc/self/exe" // stays this release, even if an upgrade has replaced the file
	if _, err := os.Stat(binary); err != nil {
		if binary, err = os.Executable(); err != nil {
			return nil, nil, err
		}
	}
	cmd := &exec.Cmd{Path: binary, Args: []string{watchdogName}, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	pipe, err := cmd.StdinPipe()
	if err != nil {
		return nil, nil, err
	}
	return cmd, pipe, cmd.Start()
}
