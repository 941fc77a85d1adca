package main

import (
	"errors"
	"path/filepath"

	"concord/catalog"
	"concord/store"
	"concord/store/files"
	"concord/store/pebblestore"
)

// bareLogSize is the size of a bare server's log, which is a ring.
const bareLogSize = 16 << 20

// bareDisk is what a bare server stores: a log, and perhaps the keys.
type bareDisk struct {
	file  files.File
	at    int
	state pebblestore.Store // nil: it keeps no keys
}

// createBareDisk fills the file first, as the logs of servers do, so that a sync has no metadata to write.
func createBareDisk(row, dir string) (*bareDisk, error) {
	file, err := files.OS.Create(filepath.Join(dir, "bare.log"))
	if err != nil {
		return nil, err
	}
	d, page := &bareDisk{file: file}, make([]byte, pageSize)
	for range bareLogSize / pageSize {
		if _, err := file.Write(page); err != nil {
			return nil, err
		}
	}
	if row == bareStoredRow || row == bareAloneRow {
		d.state, err = pebblestore.Open(filepath.Join(dir, "state"), pebblestore.Options{})
	}
	return d, errors.Join(err, file.Sync())
}

// sync makes records durable, if there are any.
func (d *bareDisk) sync(records []byte) error {
	if len(records) == 0 {
		return nil
	}
	if d.at+len(records) > bareLogSize {
		d.at = 0
	}
	n, err := d.file.WriteAt(records, int64(d.at))
	d.at += n
	return errors.Join(err, d.file.SyncData())
}

// apply writes the keys of records into the state, in one batch. It reads nothing, and does not sync.
func (d *bareDisk) apply(records []byte) error {
	if d.state == nil {
		return nil
	}
	batch := d.state.NewWriteBatch()
	defer batch.Close()
	for len(records) > 0 {
		key, value, rest, ok := catalog.CutRecord(records)
		if !ok {
			return errors.New("a bare server has received a malformed record")
		}
		if err := batch.Set(key, value); err != nil {
			return err
		}
		records = rest
	}
	return batch.Commit(store.NoSync)
}
