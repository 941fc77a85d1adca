//go:build unix

package watchdog

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/shirou/gopsutil/v4/common"
	"github.com/shirou/gopsutil/v4/process"
	"golang.org/x/sys/unix"
)

// maxScans bounds the pursuit of a process that keeps forking.
const maxScans = 10

const variablePrefix = "CONCORD_WATCHDOG_"

// family is the processes of a command. A daemon leaves it when it has a session of its own and is an orphan.
type family struct {
	Owner   int // has started the command, and is no member
	First   int // is 0 until the command has started
	Session int
	Group   int    // is 0 if the command shares this program's process group
	Mark    uint64 // is inherited by all processes of the command, and so identifies orphans
	Members []int  // has those that were last seen, each before the children that were found through it
}

// ownProcesses overrides HOST_PROC, with which a container would read the process IDs of its host.
func ownProcesses() context.Context {
	return context.WithValue(context.Background(), common.EnvKey, common.EnvMap{common.HostProcEnvKey: "/proc"})
}

// seesOwnProcesses is false in a PID namespace that has kept the /proc of its host, where each ID means another process.
func seesOwnProcesses() bool {
	self, err := os.Readlink("/proc/self")
	return runtime.GOOS != "linux" || err == nil && self == strconv.Itoa(os.Getpid())
}

func hasStatus(pid int, status string) bool {
	all, _ := (&process.Process{Pid: int32(pid)}).StatusWithContext(ownProcesses()) // one that is gone has none
	return slices.Contains(all, status) && seesOwnProcesses()
}

func (f *family) outsideSession(pid int) bool {
	session, err := unix.Getsid(pid)
	return err != nil || session != f.Session
}

func (f *family) inGroup(pid int) bool {
	group, err := unix.Getpgid(pid)
	return err == nil && f.Group != 0 && group == f.Group
}

// variable has the mark in its name, so that a nested command carries both marks.
func (f *family) variable() string { return fmt.Sprintf("%s%d=1", variablePrefix, f.Mark) }

func (f *family) marked(pid int) bool {
	return slices.Contains(environ(pid), f.variable()) || stamped(pid, f.Mark)
}

// supervised tells whether another member passes SIGTERM on to this one, as su, sudo and a nested Cmd do.
func (f *family) supervised(pid int) bool {
	return pid != f.First && f.outsideSession(pid) || slices.ContainsFunc(environ(pid), func(v string) bool {
		return strings.HasPrefix(v, variablePrefix) && v != f.variable() && !slices.Contains(os.Environ(), v)
	})
}

// scan updates the members, and tells whether there are new ones.
func (f *family) scan() (grown bool) {
	f.Members = slices.DeleteFunc(f.Members, func(pid int) bool { return unix.Kill(pid, 0) == unix.ESRCH })
	if !seesOwnProcesses() {
		return false
	}
	ctx, before, children := ownProcesses(), len(f.Members), map[int][]int{}
	all, _ := process.PidsWithContext(ctx) // without a list, signals still reach the first process and its group
	for _, id := range all {
		pid, p := int(id), &process.Process{Pid: id}
		if pid <= 0 || pid == f.Owner || slices.Contains(f.Members, pid) {
			continue
		}
		if f.inGroup(pid) || !f.outsideSession(pid) && f.marked(pid) {
			f.Members = append(f.Members, pid)
		} else if parent, err := p.PpidWithContext(ctx); err == nil {
			children[int(parent)] = append(children[int(parent)], pid)
		}
	}
	for i := 0; i < len(f.Members); i++ {
		f.Members = append(f.Members, children[f.Members[i]]...)
	}
	return len(f.Members) > before
}

// signal reaches each member once. Parents come first, or a shell would go on to its next command.
func (f *family) signal(s unix.Signal) {
	if f.Group != 0 {
		unix.Kill(-f.Group, s)
	}
	for _, pid := range f.Members {
		if !f.inGroup(pid) && (s != unix.SIGTERM || !f.supervised(pid)) {
			unix.Kill(pid, s)
		}
	}
}

// pursue repeats a signal for the members that are forked meanwhile.
func (f *family) pursue(s unix.Signal) {
	f.scan()
	for range maxScans {
		if f.signal(s); !f.scan() {
			return
		}
	}
}

func (f *family) pause() { f.pursue(unix.SIGSTOP) }
func (f *family) kill()  { f.pursue(unix.SIGKILL) }

// wake continues children first, because su and sudo stop themselves when they see a stopped child.
func (f *family) wake() {
	for _, pid := range slices.Backward(f.Members) {
		unix.Kill(pid, unix.SIGCONT)
	}
	if f.Group != 0 {
		unix.Kill(-f.Group, unix.SIGCONT)
	}
}

// resume forgets the children, because other processes may have their IDs by the next scan.
func (f *family) resume() {
	f.wake()
	f.Members = slices.DeleteFunc(f.Members, func(pid int) bool { return pid != f.First })
}

// terminate signals only once, to spare what a handler starts. Pausing first would close the gap after the last scan,
// but a script that exited meanwhile would orphan a stopped group, and all of that would get SIGHUP.
func (f *family) terminate() {
	for i := 0; i < maxScans && f.scan(); i++ {
	}
	f.signal(unix.SIGTERM)
	f.wake()
}

func (f *family) alive() bool {
	runs := func(pid int) bool { return !hasStatus(pid, process.Zombie) && unix.Kill(pid, 0) != unix.ESRCH }
	return slices.ContainsFunc(f.Members, runs) || f.scan() ||
		!seesOwnProcesses() && f.Group != 0 && unix.Kill(-f.Group, 0) == nil
}
