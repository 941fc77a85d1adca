package lab

import (
	"syscall"

	"concord/prng"
	"concord/sim/memdisk"
)

const errDiskFull = syscall.ENOSPC

// disk has the files of a node.
type disk struct {
	memdisk.Disk
	outside realFolder // of a durable machine
}

func newDisk() *disk { return &disk{Disk: *memdisk.New()} }

// crash loses what is not durable. With r, some of it survives.
func (d *disk) crash(r *prng.Rand) {
	d.LoseNames(r)
	if d.outside.root != "" && (r == nil || r.Chance(1, 2)) {
		d.outside.loseUnsynced()
	}
	d.LoseWrites(r)
}
