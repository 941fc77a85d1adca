package pebblestore

import (
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// RemoveLeftovers removes the files that an interrupted flush, compaction or batch has left in a store that is not open.
// Open does that too, but only after writes for which a full disk has no room.
func RemoveLeftovers(dir string, disk vfs.FS) error {
	lock, err := disk.Lock(disk.PathJoin(dir, "LOCK"))
	if err != nil {
		return err
	}
	defer lock.Close()
	s, err := openReadOnly(dir, Options{FS: disk})
	if err != nil {
		return err
	}
	defer s.Close()
	live := map[string]uint64{}
	names, err := disk.List(dir)
	err = errors.Join(err, s.listLive(live), syncManifests(disk, dir, names))
	for name := range live { // if one is missing, the MANIFEST may have lost the record of its replacement
		_, missing := disk.Stat(disk.PathJoin(dir, name))
		err = errors.Join(err, missing)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, used := live[name]; !used && (isTable(name) || isBlob(name) || strings.HasPrefix(name, spillPrefix)) {
			err = errors.Join(err, disk.Remove(disk.PathJoin(dir, name)))
		}
	}
	return err
}

// syncManifests makes durable what a killed process has written last. Until then a power failure could undo a
// compaction, whose input would be needed again.
func syncManifests(disk vfs.FS, dir string, names []string) error {
	sync := func(f vfs.File, err error) error {
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	}
	err := sync(disk.OpenDir(dir))
	for _, name := range names {
		if strings.HasPrefix(name, "MANIFEST-") {
			err = errors.Join(err, sync(disk.OpenReadWrite(disk.PathJoin(dir, name), vfs.WriteCategoryUnspecified)))
		}
	}
	return err
}
