package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"concord/node/runner"
	"concord/store"
)

// damageFile is there if a running server found that its files are damaged.
const damageFile = "DAMAGED"

// Copies are the folders of a data directory that keep damaged data: the first that was found, and the newest. The
// first may have what no other server has. Later ones began with the state of the others.
var Copies = [2]string{"server.damaged", "server.damaged.2"}

// Aside is where the damaged data of a server is kept next.
func (d *Dir) Aside() string {
	if d.WasDamaged() {
		return filepath.Join(d.path, Copies[1])
	}
	return filepath.Join(d.path, Copies[0])
}

// NoteDamage makes the next start know of damage that it might not find by itself.
func (d *Dir) NoteDamage(why error) error {
	return runner.WriteFile(filepath.Join(d.Server(), damageFile), []byte(why.Error()+"\n"))
}

// Damage is a store.ErrDamaged if an earlier run has noted damage.
func (d *Dir) Damage() error {
	why, err := os.ReadFile(filepath.Join(d.Server(), damageFile))
	if os.IsNotExist(err) {
		return nil
	}
	first, _, _ := strings.Cut(string(why), "\n")
	if _, detail, ok := strings.Cut(first, " ("); ok { // the advice before it may be that of an earlier release
		first = strings.TrimSuffix(detail, ")")
	}
	return errors.Join(fmt.Errorf("%w (found earlier: %s)", store.ErrDamaged, first), err)
}

// SetAside keeps the server's data for a person who wants to look at it, and leaves none. It returns the older copies
// that it removed, so that a disk that goes on damaging data is not filled with copies.
func (d *Dir) SetAside() (removed []string, err error) {
	to := d.Aside()
	if to != filepath.Join(d.path, Copies[0]) {
		if removed, err = d.removeLaterCopies(); err != nil {
			return removed, err
		}
	}
	return removed, os.Rename(d.Server(), to)
}

// removeLaterCopies removes all copies but the first. Earlier versions kept any number.
func (d *Dir) removeLaterCopies() (removed []string, err error) {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), Copies[0]+".") {
			continue
		}
		path := filepath.Join(d.path, e.Name())
		if err := os.RemoveAll(path); err != nil {
			return removed, err
		}
		removed = append(removed, path)
	}
	return removed, nil
}

// WasDamaged tells whether data was set aside. The server may have been a member of a cluster then.
func (d *Dir) WasDamaged() bool {
	_, err := os.Stat(filepath.Join(d.path, Copies[0]))
	return err == nil
}
