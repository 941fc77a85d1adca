package pebblestore

import "github.com/cockroachdb/pebble/v2"

// A compaction frees its input only when its output is whole. So a disk must keep room for the largest one, and that
// depends on the size of the files.
const (
	// maxFileSize is the usual size. With less, a flush of large values makes several files, and waits for each sync.
	maxFileSize  = 8 << 20
	minFileSize  = 128 << 10
	filesPerDisk = 256
	// compactionFiles is about how many files a compaction takes. Pebble lets one overlap ten of the next level.
	compactionFiles = 16
)

func fileSizeOn(disk int64) int64 {
	if disk == 0 {
		return maxFileSize
	}
	return min(max(disk/filesPerDisk, minFileSize), maxFileSize)
}

func (s *pebbleStore) sizeFiles(o *pebble.Options) {
	o.TargetFileSizes[0], o.TargetFileSizes[1] = s.fileSize, s.fileSize
	o.LBaseMaxBytes = compactionFiles / 2 * s.fileSize
	if s.fileSize < maxFileSize {
		for level := range o.TargetFileSizes { // otherwise they double with each level
			o.TargetFileSizes[level] = s.fileSize
		}
		o.Experimental.MultiLevelCompactionHeuristic = pebble.NoMultiLevel{}
	}
}

// largestCompaction is an estimate. One compaction may take all above the last level, which a sweep empties, or some
// files of that level. Those are larger in a large store, and in one from a larger disk or an earlier release.
func (s *pebbleStore) largestCompaction(m *pebble.Metrics) int64 {
	tables, last := m.Total().TablesSize, &m.Levels[len(m.Levels)-1]
	file := max(s.fileSize, last.TablesSize/max(1, last.TablesCount))
	input := min(max(tables-last.TablesSize, compactionFiles*file), compactionFiles*maxFileSize)
	return min(tables, input+tables/32)
}
