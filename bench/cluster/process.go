package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"concord/internal/subprocess"
)

// Process is a server or a client agent.
type Process struct {
	Name, Dir string
	// Addresses. etcd serves clients at HTTP, and its peers at RPC.
	HTTP, DNS, RPC, LAN string
	Command             []string

	cmd    *exec.Cmd
	exited chan struct{}
}

// Start starts the process, also after Kill. It ends with ctx, and if this program is killed.
func (p *Process) Start(ctx context.Context) error {
	log, err := os.OpenFile(filepath.Join(p.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := subprocess.Command(ctx, time.Second, p.Command[0], p.Command[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	release, err := subprocess.Guard(cmd.Process.Pid)
	if err != nil {
		cmd.Process.Kill()
		cmd.Wait()
		return err
	}
	exited := make(chan struct{})
	p.cmd, p.exited = cmd, exited
	go func() {
		cmd.Wait()
		release()
		close(exited)
	}()
	return nil
}

// Alive tells that the process was started and has not ended.
func (p *Process) Alive() bool {
	select {
	case <-p.exited:
		return false
	default:
		return p.cmd != nil
	}
}

// Kill ends the process at once. The kernel resets its connections.
func (p *Process) Kill() {
	if p.cmd != nil {
		p.cmd.Process.Kill()
		<-p.exited
	}
}

// Freeze stops the process as if its machine had vanished: its peers get neither a response nor a reset.
func (p *Process) Freeze() error { return p.cmd.Process.Signal(syscall.SIGSTOP) }

// CPU is the processor time that the process has used since its start, or 0 if it has ended.
func (p *Process) CPU() time.Duration { return CPU(p.cmd.Process.Pid) }

// Memory is the resident memory of the process in MiB, or 0 if it has ended.
func (p *Process) Memory() float64 { return p.status("VmRSS:") / 1024 }

// PeakMemory is the most that Memory has been.
func (p *Process) PeakMemory() float64 { return p.status("VmHWM:") / 1024 }

func (p *Process) status(name string) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(text), name)
	var value float64
	fmt.Sscan(rest, &value)
	return value
}

// Log is the end of the process's output.
func (p *Process) Log() string {
	text, _ := os.ReadFile(filepath.Join(p.Dir, "log"))
	return strings.TrimSpace(string(text[max(0, len(text)-1000):]))
}

// Logged returns the lines of the process's output that contain a text.
func (p *Process) Logged(text string) []string {
	log, _ := os.ReadFile(filepath.Join(p.Dir, "log"))
	return slices.DeleteFunc(strings.Split(string(log), "\n"), func(l string) bool { return !strings.Contains(l, text) })
}

// CPU reads the CPU clock of any process. The ticks of /proc are too coarse for a single event.
func CPU(pid int) time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|2), &t) != nil { // Linux's MAKE_PROCESS_CPUCLOCK(pid, CPUCLOCK_SCHED)
		return 0
	}
	return time.Duration(t.Nano())
}

// MachineCPU is the time that all cores have worked for any program, or that a hypervisor has taken from them.
func MachineCPU() (busy time.Duration) {
	text, _ := os.ReadFile("/proc/stat")
	line, _, _ := strings.Cut(string(text), "\n")
	for i, field := range strings.Fields(line) {
		const idle, iowait, steal = 4, 5, 8
		if ticks, err := strconv.Atoi(field); err == nil && i != idle && i != iowait && i <= steal {
			busy += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return busy
}
