// Package agentproc builds, configures and runs the processes of agents, for tests, benchmarks and torture.
package agentproc

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// Process is a program with a folder. It may start again after it has ended.
type Process struct {
	Name string
	Dir  string // has the log
	// Enter, if not nil, runs a function on a thread in another namespace. The process ends with that thread.
	Enter  func(func() error) error
	Cmd    *exec.Cmd     // of the last start; nil before the first
	Exited chan struct{} // closed when Cmd has ended
}

// Start starts a command. Its output is appended to the log, unless cmd.Stdout is set. On Linux it gets no signals
// from the terminal, and is killed when this program ends in any way.
func (p *Process) Start(cmd *exec.Cmd) error {
	if cmd.Stdout == nil {
		log, err := os.OpenFile(filepath.Join(p.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		defer log.Close()
		cmd.Stdout = log
	}
	cmd.Stderr, cmd.SysProcAttr = cmd.Stdout, tiedToParent()
	start := cmd.Start
	if p.Enter != nil {
		start = func() error { return p.Enter(cmd.Start) }
	}
	started, exited := make(chan error), make(chan struct{})
	go func() {
		defer close(exited)
		runtime.LockOSThread() // the kernel takes the thread for the parent, so no other goroutine may end it
		defer runtime.UnlockOSThread()
		started <- start()
		cmd.Wait()
	}()
	if err := <-started; err != nil {
		return err
	}
	p.Cmd, p.Exited = cmd, exited
	return nil
}

// Alive tells that the process was started and has not ended.
func (p *Process) Alive() bool {
	select {
	case <-p.Exited:
		return false
	default:
		return p.Cmd != nil
	}
}

// Kill ends the process at once, if it runs. The kernel resets its connections.
func (p *Process) Kill() {
	if p.Alive() {
		p.Cmd.Process.Kill()
		<-p.Exited
	}
}

// End sends a signal, and tells whether the process has ended within the timeout.
func (p *Process) End(signal syscall.Signal, timeout time.Duration) bool {
	p.Cmd.Process.Signal(signal)
	p.Resume() // a frozen process handles no signal
	select {
	case <-p.Exited:
		return true
	case <-time.After(timeout):
		return false
	}
}

// Log is the output of all starts so far.
func (p *Process) Log() string {
	text, _ := os.ReadFile(filepath.Join(p.Dir, "log")) // there is none before the first start
	return string(text)
}

// Tail is the end of the log.
func (p *Process) Tail(bytes int) string {
	log := p.Log()
	return strings.TrimSpace(log[max(0, len(log)-bytes):])
}

// KiB reads a size from Linux's status of the process, such as VmRSS.
func (p *Process) KiB(name string) (size int64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	if err == nil {
		_, rest, _ := strings.Cut(string(status), name+":")
		_, err = fmt.Sscan(rest, &size)
	}
	return size, err
}
