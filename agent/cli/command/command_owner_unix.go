//go:build unix

package command

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// actAsOwner makes this process the user whose data directory it opens. Administrators work as root, and opening the
// stores writes files. If root owned them, the server could not start any more.
func actAsOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("Error opening the data directory: %w", err)
	}
	owner, known := info.Sys().(*syscall.Stat_t)
	if !known || os.Geteuid() != 0 || owner.Uid == 0 {
		return nil
	}
	err = errors.Join(syscall.Setgroups(nil), syscall.Setgid(int(owner.Gid)), syscall.Setuid(int(owner.Uid)))
	if err != nil {
		return fmt.Errorf("Error switching to the owner of %s: %w: run this command as that user", dir, err)
	}
	return nil
}
