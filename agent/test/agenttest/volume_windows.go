package agenttest

import "io/fs"

func sameFile(_, _ fs.FileInfo) bool { panic("no agent has a data directory on Windows") }
