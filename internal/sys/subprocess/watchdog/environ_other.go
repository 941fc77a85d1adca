//go:build unix && !freebsd

package watchdog

import "github.com/shirou/gopsutil/v4/process"

func environ(pid int) []string {
	all, _ := (&process.Process{Pid: int32(pid)}).EnvironWithContext(ownProcesses()) // fails for the process of another user
	return all
}
