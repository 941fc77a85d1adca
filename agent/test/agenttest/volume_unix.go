//go:build unix

package agenttest

import (
	"io/fs"
	"syscall"
)

// sameFile is os.SameFile for a FileInfo that Pebble has wrapped.
func sameFile(a, b fs.FileInfo) bool {
	return a.Sys().(*syscall.Stat_t).Ino == b.Sys().(*syscall.Stat_t).Ino
}
