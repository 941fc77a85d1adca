package subprocess

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// group is a job object, which the children of its processes join too. They also form a process group of the console,
// so that Ctrl-Break can be sent to them alone.
type group struct{ job windows.Handle }

// start keeps the process suspended until it is in the job, or an early child would escape. Any group may read from the
// console, so the foreground needs nothing else.
func (g *group) start(cmd *exec.Cmd, _ bool) (release func(), err error) {
	if g.job, err = windows.CreateJobObject(nil, nil); err != nil {
		return nil, os.NewSyscallError("CreateJobObject", err)
	}
	release = func() { windows.CloseHandle(g.job) }
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: commandLine(cmd.Args),
		CreationFlags: windows.CREATE_NEW_PROCESS_GROUP | windows.CREATE_SUSPENDED}
	if err := cmd.Start(); err != nil {
		release()
		return nil, err
	}
	if err := g.adopt(uint32(cmd.Process.Pid)); err != nil {
		cmd.Process.Kill()
		cmd.Wait()
		cmd.ProcessState = nil // the program has not run, so its exit code means nothing
		release()
		return nil, fmt.Errorf("cannot start %s in a job object: %w", cmd.Path, err)
	}
	return release, nil
}

// adopt puts a suspended process into the job, and lets it run.
func (g *group) adopt(pid uint32) error {
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false, pid)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(process)
	if err := windows.AssignProcessToJobObject(g.job, process); err != nil {
		return err
	}
	thread, err := openFirstThread(pid)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(thread)
	_, err = windows.ResumeThread(thread)
	return err
}

// openFirstThread has to search, because os/exec closes the handle that it gets.
func openFirstThread(pid uint32) (windows.Handle, error) {
	all, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPTHREAD, 0)
	if err != nil {
		return 0, err
	}
	defer windows.CloseHandle(all)
	thread := windows.ThreadEntry32{Size: uint32(unsafe.Sizeof(windows.ThreadEntry32{}))}
	for err = windows.Thread32First(all, &thread); err == nil; err = windows.Thread32Next(all, &thread) {
		if thread.OwnerProcessID == pid {
			return windows.OpenThread(windows.THREAD_SUSPEND_RESUME, false, thread.ThreadID)
		}
	}
	return 0, err
}

// terminate sends Ctrl-Break. Without a console there is no way to ask, so it kills.
func (g *group) terminate(first *os.Process) error {
	if windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(first.Pid)) != nil {
		return g.kill(first)
	}
	return nil
}

func (g *group) kill(first *os.Process) error {
	first.Kill() // it may not be in the job yet
	return windows.TerminateJobObject(g.job, 1)
}

// Alive tells whether a process of the group is left. In doubt there is one.
func (c *Cmd) Alive() bool {
	var info struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_                        [4]int64
		_, _, activeProcesses, _ uint32
	}
	var pinned runtime.Pinner // the call takes the address as a number
	pinned.Pin(&info)
	defer pinned.Unpin()
	err := windows.QueryInformationJobObject(c.group.job, windows.JobObjectBasicAccountingInformation,
		uintptr(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)), nil)
	return err != nil || info.activeProcesses > 0
}

func (g *group) setLimits(flags uint32) error {
	var info windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	info.BasicLimitInformation.LimitFlags = flags
	var pinned runtime.Pinner
	pinned.Pin(&info)
	defer pinned.Unpin()
	_, err := windows.SetInformationJobObject(g.job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)))
	return err
}

// Interrupt sends Ctrl-Break to the group, because Ctrl-C can only go to all programs of a console.
func (c *Cmd) Interrupt() error { return c.group.terminate(c.Process) }

// Guard kills the group if this program is killed. Call the function when the command has ended, before that of Start.
func (c *Cmd) Guard() (release func(), err error) {
	return func() { c.group.setLimits(0) }, c.group.setLimits(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE)
}
