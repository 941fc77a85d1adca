package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"

	bolt "go.etcd.io/bbolt"

	"concord/replica"
	"concord/store/files"
)

// maxFile bytes are mapped at the start, and the file cannot grow beyond them. So no write remaps the file, for which
// it would wait until a snapshot is released. On Unix that takes only address space.
const maxFile = min(64<<30, math.MaxInt/2+1)

// store is the part of a replica.Durable that any machine on bbolt needs. The sequence of jobsBucket is its index.
type store struct {
	path string
	db   *bolt.DB
	tx   *bolt.Tx // of the present batch
	err  error    // the first failure, for EndBatch
}

// openFile reads few pages. With NoFreelistSync it would scan the file, and with NoSync a power loss could corrupt it.
func openFile(path string) (db *bolt.DB, last uint64, err error) {
	options := &bolt.Options{InitialMmapSize: maxFile, MaxSize: maxFile, FreelistType: bolt.FreelistMapType}
	if db, err = bolt.Open(path, 0o600, options); err != nil {
		return nil, 0, err
	}
	if err = db.Update(func(tx *bolt.Tx) error {
		for _, name := range [][]byte{jobsBucket, readyBucket, leasesBucket} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		last = tx.Bucket(jobsBucket).Sequence()
		return files.SyncDir(files.OS, filepath.Dir(path)) // bbolt does not make the name of a new file durable
	}); err != nil {
		return nil, 0, errors.Join(err, db.Close())
	}
	return db, last, nil
}

func (s *store) Open(dir string) (last uint64, err error) {
	*s = store{path: filepath.Join(dir, "jobs.db")}
	s.db, last, err = openFile(s.path)
	return last, err
}

// update runs f in the transaction of the batch, unless that has failed.
func (s *store) update(f func(*bolt.Tx) error) {
	if s.err == nil && s.tx == nil {
		s.tx, s.err = s.db.Begin(true)
	}
	if s.err == nil {
		s.err = f(s.tx)
	}
}

func (s *store) EndBatch(last uint64) error {
	s.update(func(tx *bolt.Tx) error { return tx.Bucket(jobsBucket).SetSequence(last) })
	if s.err == nil {
		s.err, s.tx = s.tx.Commit(), nil
	}
	return s.err
}

// view runs f on a state with all acknowledged commands.
func (s *store) view(ctx context.Context, r *replica.Replica, f func(*bolt.Tx)) error {
	var failure error
	err := r.Read(ctx, func() { failure = s.db.View(func(tx *bolt.Tx) error { f(tx); return nil }) })
	return cmp.Or(err, failure)
}

// Sync has nothing to do, because each Commit syncs.
func (s *store) Sync() error { return nil }

func (s *store) Close() error {
	if s.tx != nil {
		_ = s.tx.Rollback() // Close would wait for the transaction of a failed batch
	}
	return s.db.Close()
}

// Snapshot is a read transaction, which later batches do not change.
func (s *store) Snapshot() io.WriterTo {
	tx, err := s.db.Begin(false)
	return snapshot{tx, err}
}

type snapshot struct {
	tx  *bolt.Tx
	err error
}

func (s snapshot) WriteTo(w io.Writer) (int64, error) {
	if s.err != nil {
		return 0, s.err
	}
	return s.tx.WriteTo(w)
}

func (s snapshot) ReleaseView() {
	if s.err == nil {
		_ = s.tx.Rollback() // it has only read
	}
}

// Restore replaces the file only by one that is on disk and opens. So after a crash, Open finds the old or the new.
func (s *store) Restore(r io.Reader) error {
	name := s.path + ".restored"
	defer os.Remove(name)
	if err := files.Replace(files.OS, name, bufio.NewReader(r)); err != nil { // it syncs the file
		return err
	}
	db, _, err := openFile(name)
	if err != nil {
		return err
	}
	s.db, db = db, s.db
	return errors.Join(db.Close(), os.Rename(name, s.path), files.SyncDir(files.OS, filepath.Dir(s.path)))
}
