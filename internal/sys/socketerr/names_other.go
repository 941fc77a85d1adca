//go:build !windows

package socketerr

import "syscall"

func posixName(e syscall.Errno) syscall.Errno { return e }
