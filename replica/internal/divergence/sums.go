package divergence

import (
	"encoding/binary"
	"hash/crc32"
)

// maxSums bounds the sums from before the last run. A server keeps them for a late stamp, or for the poll of a server that
// is behind.
const maxSums = 1 << 16

// Sums are running checksums of a server's results, one for each entry from first on. They only grow at their end, so a
// copy stays valid while the original goes on.
type Sums struct {
	first   uint64
	running []uint64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newSums(first uint64) Sums { return Sums{first: first, running: []uint64{0}} }

func (s *Sums) last() uint64 { return s.first + uint64(len(s.running)) - 1 }

// add takes a run. It forgets old sums before it adds new ones, so that even the stamps of a long run can be compared.
func (s *Sums) add(run []Result) {
	if excess := len(s.running) - maxSums; excess > 0 {
		s.first, s.running = s.first+uint64(excess), s.running[excess:]
	}
	for i := range run {
		sum := uint64(crc32.Checksum(run[i].Receipt, castagnoli)) * (2*run[i].Index + 1)
		s.running = append(s.running, s.running[len(s.running)-1]+sum)
	}
}

// between returns the sum of the results of the entries in (from, to].
func (s *Sums) between(from, to uint64) (sum uint64, known bool) {
	if from < s.first || from > to || to > s.last() {
		return 0, false
	}
	return s.running[to-s.first] - s.running[from-s.first], true
}

const sumBytes = 8

// EncodeAt returns the sums for a snapshot at an index, or nothing if they end at another index.
func (s *Sums) EncodeAt(index uint64) (p []byte) {
	if len(s.running) < 2 || s.last() != index {
		return nil
	}
	for _, sum := range s.running {
		p = binary.BigEndian.AppendUint64(p, sum)
	}
	return p
}

// DecodeSums reads the sums of a snapshot at an index.
func DecodeSums(p []byte, index uint64) Sums {
	n := uint64(len(p) / sumBytes)
	if n == 0 || n-1 > index {
		return newSums(index)
	}
	s := Sums{first: index - (n - 1), running: make([]uint64, n)}
	for i := range s.running {
		s.running[i] = binary.BigEndian.Uint64(p[i*sumBytes:])
	}
	return s
}
