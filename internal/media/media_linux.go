package media

import "golang.org/x/sys/unix"

// errBadStructure is how ext4 and XFS report corrupt metadata.
const errBadStructure = unix.EUCLEAN

// dropCache ignores a refusal, because a read from the cache is better than none.
func dropCache(fd int) { _ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }
