package datadir

import (
	"os"

	"concord/internal/sys/durable"
)

func lockFile(*os.File) error   { return durable.CheckSystem() }
func unlockFile(*os.File) error { return durable.CheckSystem() }
