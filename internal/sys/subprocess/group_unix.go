//go:build unix

package subprocess

import (
	"os"
	"os/exec"
	"syscall"
)

// group is a process group, or a single process in that of this program.
type group struct{ own bool }

func (g *group) start(cmd *exec.Cmd, foreground bool) (release func(), err error) {
	g.own = !foreground
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: g.own}
	return func() {}, cmd.Start()
}

// target is what a signal goes to.
func (g *group) target(first *os.Process) int {
	if g.own {
		return -first.Pid
	}
	return first.Pid
}

func (g *group) kill(first *os.Process) error { return syscall.Kill(g.target(first), syscall.SIGKILL) }

// Interrupt sends SIGINT to the first process.
func (c *Cmd) Interrupt() error { return c.Process.Signal(os.Interrupt) }
