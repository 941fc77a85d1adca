//go:build unix

package agentproc

import "syscall"

// Freeze stops the process as if its machine had vanished: its peers get neither a response nor a reset.
func (p *Process) Freeze() error { return p.Cmd.Process.Signal(syscall.SIGSTOP) }

// Resume undoes Freeze.
func (p *Process) Resume() error { return p.Cmd.Process.Signal(syscall.SIGCONT) }
