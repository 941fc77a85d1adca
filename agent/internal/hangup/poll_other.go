//go:build !linux

package hangup

import "syscall"

// hungUp cannot ask other systems.
func hungUp(syscall.Conn) bool { return false }
