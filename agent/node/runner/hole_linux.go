package runner

import (
	"os"

	"golang.org/x/sys/unix"
)

// punchHole frees the blocks of a part of a file, if the file system can do that. The part then reads as zeros.
func punchHole(f *os.File, at, size int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, size)
}
