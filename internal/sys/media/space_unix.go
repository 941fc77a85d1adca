//go:build unix

package media

import (
	"io/fs"
	"syscall"
)

// Allocated is the space that a file takes on its disk, or 0 for a file in memory.
func Allocated(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return int64(stat.Blocks) * 512
	}
	return 0
}
