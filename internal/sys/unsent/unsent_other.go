//go:build !linux

package unsent

import "syscall"

func limit(syscall.RawConn, int) bool { return false }
