//go:build !unix

package media

import "io/fs"

// Allocated is the space that a file takes on its disk. This system reports only the length.
func Allocated(info fs.FileInfo) int64 { return info.Size() }
