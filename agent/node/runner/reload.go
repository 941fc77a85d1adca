package runner

import "concord/agent/node"

// Reload reads the disk again, after its contents were changed from outside the node.
func (d *Disk) Reload() (err error) {
	d.found, err = node.Recover(d.Log, d.Machine)
	return err
}
