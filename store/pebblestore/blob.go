package pebblestore

import (
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// A flush writes large values into blob files, and its tables only point to them. So compactions do not copy these
// values again. Every release reads blob files, and one that writes none moves their values back into its tables.
//
// Pebble v2.1 looks after blob files less well than after tables. This file and rewrite.go make up for that.

// leastBlob is the size from which a value goes into a blob file.
const leastBlob = 16 << 10

func separation() pebble.ValueSeparationPolicy {
	return pebble.ValueSeparationPolicy{
		Enabled: true, MinimumSize: leastBlob,
		// Each of these values is a read of its own anyway, so a table may point into many files.
		MaxBlobReferenceDepth: 1000,
		// Beyond this share of dead values, Pebble rewrites the files that have the most. There is no minimum age, because
		// an idle store would not come back to a file that was too young.
		TargetGarbageRatio: 0.4,
	}
}

func isBlob(name string) bool { return strings.HasSuffix(name, ".blob") }

// diskUsage is the size of all files. Pebble's own sum leaves out the blob files that it found when it was opened.
func (s *pebbleStore) diskUsage() uint64 {
	m := s.db.Metrics()
	m.BlobFiles.Local.LiveSize = m.BlobFiles.LiveSize
	return m.DiskSpaceUsage()
}

// blobBytesNear is the size of the values of all tables that reach into a range and point into blob files. Pebble's
// estimate for a part of such a table may be far too low. These tables are small, so it costs little to compact them.
func (s *pebbleStore) blobBytesNear(d keyRange) (sum uint64) {
	levels, _ := s.db.SSTables(pebble.WithKeyRangeFilter(d.lo, d.hi), pebble.WithProperties())
	for _, table := range slices.Concat(levels...) {
		if table.Properties.NumValuesInBlobFiles > 0 {
			sum += table.Properties.RawValueSize
		}
	}
	return sum
}

// checkBlobs notices blob files that are missing or cut off. Pebble checks only its tables when it opens a store, and
// panics when it needs a blob file that was missing then.
func (s *pebbleStore) checkBlobs() error {
	p := &pass{s: s}
	for name, size := range p.liveFiles() {
		if !isBlob(name) {
			continue
		}
		if f, err := s.openLive(liveFile{name, size}); err == nil {
			f.Close()
		} else if p.liveFiles()[name] > 0 { // compactions run already
			return err
		}
	}
	return p.stopped
}
