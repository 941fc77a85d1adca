//go:build !linux

package media

import "syscall"

// Other systems have no separate error for corrupt metadata.
const errBadStructure = syscall.EIO
