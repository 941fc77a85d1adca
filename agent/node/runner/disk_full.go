package runner

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/store"
	"concord/store/pebblestore"
)

// This file starts a server on a full disk, and gives it a snapshot there. It may have no reserve, because an earlier
// release ran there.

const (
	// startRoom is the free space below which a disk counts as full at a start.
	startRoom = 2 << 20
	// fullAhead is how many zeros the log then writes ahead of its end.
	fullAhead = 16 << 10
	// maxUnflushed is about the most that a state has only in memory, and so must write again after a start.
	maxUnflushed = 32 << 20
)

// freeUnused gives up the space of the stores in a directory that holds no data. The log must be open, because that
// removes its spare segments and clears its end. Errors are left to the opening of the state, which follows.
func (v Volume) freeUnused(dir string) {
	if states := (&diskStores{dir: filepath.Join(dir, "state")}); states.readCurrent() == nil {
		_ = pebblestore.RemoveLeftovers(states.path(states.number), v.fs())
	}
	if all := segments(dir); len(all) > 0 {
		freeTrailingZeros(filepath.Join(dir, "raft", all[len(all)-1].Name()))
	}
}

// segments lists the files of the log in a directory, the newest last.
func segments(dir string) (all []os.FileInfo) {
	found, _ := os.ReadDir(filepath.Join(dir, "raft"))
	for _, f := range found {
		if info, err := f.Info(); err == nil && filepath.Ext(f.Name()) == ".log" {
			all = append(all, info)
		}
	}
	return all
}

// freeTrailingZeros changes neither the size nor the content of a file.
func freeTrailingZeros(path string) {
	content, err := os.ReadFile(path)
	if err != nil {
		return
	}
	if f, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil {
		used := len(bytes.TrimRight(content, "\x00"))
		punchHole(f, int64(used), int64(len(content)-used))
		_ = f.Close()
	}
}

// ExplainStart adds how much space the stores in a directory need, if a start has failed for lack of it. That is their
// reserve, and what the log has for the state.
func (v Volume) ExplainStart(dir string, err error) error {
	if !store.IsFull(err) {
		return err
	}
	var logged int64
	for _, segment := range segments(dir) {
		logged += segment.Size()
	}
	r := v.reserveOf(dir)
	_, total := r.disk()
	return fmt.Errorf("%w: free %d MiB on the disk of %s, but remove none of the agent's files", err,
		(r.wanted(total)+min(logged, maxUnflushed)+startRoom)>>20, filepath.Dir(dir))
}

// Fits implements machine.Limited. A snapshot that waited for space would hold up the log, and so the deletion that
// makes the next one smaller. It may take as much of the reserve as a compaction.
func (s *diskStores) Fits(fresh store.Store, bytes int) bool {
	// Files have indexes, and take whole blocks.
	written := func(bytes int64) int64 { return bytes + bytes/8 }
	unflushed := func(st store.Store) int64 {
		if st == nil {
			return 0
		}
		return st.(store.OnDisk).Usage().Unflushed
	}
	fits := func(more, keptFiles int64) bool {
		needed := written(more+unflushed(fresh)) + unflushed(*s.current.Load())
		disk := s.volume.reserve.refill()
		return disk.Total == 0 || disk.Free-needed >= disk.Reserve/reserveFiles*keptFiles
	}
	if fits(int64(bytes), keptFromCompaction) {
		return true
	}
	// Files are compressed, so a flush may make room. But the log may have taken the room for that flush since the last chunk.
	return unflushed(fresh) > 0 && fits(0, keptFromFlush) && fresh.Flush() == nil && fits(int64(bytes), keptFromCompaction)
}

// Discard implements machine.Limited.
func (s *diskStores) Discard(fresh store.Store) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if fresh == s.filling {
		s.filling = nil
		_ = os.RemoveAll(s.path(s.fresh)) // the next snapshot or start tries again
	}
}

// DropState replaces the closed state below dir with an empty one, by the steps that install a snapshot.
func (v Volume) DropState(dir string) error {
	s := &diskStores{volume: v, dir: filepath.Join(dir, "state")}
	s.volume.FS = &patientFS{FS: cmp.Or(v.FS, vfs.Default), reserve: v.reserveOf(dir)}
	if err := s.readCurrent(); err != nil {
		return err
	}
	s.fresh = s.number
	empty, err := s.Fresh()
	if err != nil {
		return err
	}
	if err := errors.Join(empty.Flush(), empty.Close()); err != nil {
		return err
	}
	v.MakeRoom(dir)
	if err := s.writeCurrent(s.fresh); err != nil {
		return err
	}
	s.number = s.fresh
	return s.removeOthers()
}
