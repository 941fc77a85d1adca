package watchdog

import (
	"strings"

	"golang.org/x/sys/unix"
)

// environ asks the kernel itself, because gopsutil reads no environment on FreeBSD.
func environ(pid int) []string {
	all, _ := unix.SysctlRaw("kern.proc.env", pid) // fails for the process of another user
	return strings.Split(string(all), "\x00")
}
