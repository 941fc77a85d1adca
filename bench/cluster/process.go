package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/test/agentproc"
)

// Process is a server or a client agent.
type Process struct {
	agentproc.Process
	Name string
	// Addresses. etcd serves clients at HTTP, and its peers at RPC.
	HTTP, DNS, RPC, LAN string
	HTTPS, Token        string // only in a secure cluster; Token is the management token
	Command             []string

	ports agentproc.Ports
}

// Start starts the process, also after Kill. It ends with ctx, and if this program is killed.
func (p *Process) Start(ctx context.Context) error {
	p.Process.Name = p.Name
	if err := p.Process.Start(exec.CommandContext(ctx, p.Command[0], p.Command[1:]...)); err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	return nil
}

// CPU is the processor time that the process has used since its start, or 0 if it has ended.
func (p *Process) CPU() time.Duration { return CPU(p.Cmd.Process.Pid) }

// Memory is the resident memory of the process in MiB, or 0 if it has ended.
func (p *Process) Memory() float64 { return p.mib("VmRSS") }

// PeakMemory is the most that Memory has been.
func (p *Process) PeakMemory() float64 { return p.mib("VmHWM") }

func (p *Process) mib(name string) float64 {
	size, _ := p.KiB(name)
	return float64(size) / 1024
}

// Log is the end of the process's output.
func (p *Process) Log() string { return p.Tail(1000) }

// Logged returns the lines of the process's output that contain a text.
func (p *Process) Logged(text string) []string {
	lines := strings.Split(p.Process.Log(), "\n")
	return slices.DeleteFunc(lines, func(l string) bool { return !strings.Contains(l, text) })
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
