//go:build !linux

package agentproc

import "syscall"

// tiedToParent leaves the process in its parent's group, so that at least an interrupt at the terminal ends both.
func tiedToParent() *syscall.SysProcAttr { return nil }
