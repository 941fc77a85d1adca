package media

import "syscall"

// errBadStructure is how ext4 and XFS report corrupt metadata.
const errBadStructure = syscall.EUCLEAN
