// Package media helps to find out whether a disk still has the data of a file.
package media

import (
	"errors"
	"syscall"
)

// Unreadable tells whether a read failed because the device or the file system has lost the data. File systems report
// their own bad checksums as EBADMSG.
func Unreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, errBadStructure)
}

// DropCache removes the clean pages of an open file from the page cache, so that the next reads reach the disk. It
// works on Linux, for a file that has a descriptor.
func DropCache(file any) {
	if f, ok := file.(interface{ Fd() uintptr }); ok {
		dropCache(int(f.Fd()))
	}
}
