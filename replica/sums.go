package replica

import (
	"encoding/binary"
	"hash/crc32"
)

// maxSums bounds the checksums from before the last run. They wait for the stamp or the poll of a server that is behind.
const maxSums = 1 << 16

// sums are running checksums of the results, one for each entry from first on.
type sums struct {
	first   uint64
	running []uint64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newSums(first uint64) sums { return sums{first: first, running: []uint64{0}} }

func (s *sums) last() uint64 { return s.first + uint64(len(s.running)) - 1 }

// addAll takes a run. It forgets old checksums first, so that even the stamps of a long run find theirs.
func (s *sums) addAll(run []outcome) {
	if excess := len(s.running) - maxSums; excess > 0 {
		s.first, s.running = s.first+uint64(excess), s.running[excess:]
	}
	for i := range run {
		sum := uint64(crc32.Checksum(run[i].receipt, castagnoli)) * (2*run[i].entry.Index + 1)
		s.running = append(s.running, s.running[len(s.running)-1]+sum)
	}
}

func (s *sums) between(from, to uint64) (sum uint64, known bool) {
	if from < s.first || from > to || to > s.last() {
		return 0, false
	}
	return s.running[to-s.first] - s.running[from-s.first], true
}

const sumBytes = 8

// encodeAt returns the checksums for a snapshot at an index, or nothing if they are those of another state.
func (s *sums) encodeAt(index uint64) (p []byte) {
	if len(s.running) < 2 || s.last() != index {
		return nil
	}
	for _, sum := range s.running {
		p = binary.BigEndian.AppendUint64(p, sum)
	}
	return p
}

// decodeSums reads the checksums of a snapshot at an index.
func decodeSums(p []byte, index uint64) sums {
	n := uint64(len(p) / sumBytes)
	if n == 0 || n-1 > index {
		return newSums(index)
	}
	s := sums{first: index - (n - 1), running: make([]uint64, n)}
	for i := range s.running {
		s.running[i] = binary.BigEndian.Uint64(p[i*sumBytes:])
	}
	return s
}
