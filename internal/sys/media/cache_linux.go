//go:build amd64 || arm64

package media

import "syscall"

// dropCache ignores a refusal, because a read from the cache is better than none. It does without golang.org/x/sys,
// because the Raft log needs no other module.
func dropCache(fd int) {
	const dontNeed = 4
	_, _, _ = syscall.Syscall6(syscall.SYS_FADVISE64, uintptr(fd), 0, 0, dontNeed, 0, 0)
}
