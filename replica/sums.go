package replica

import "hash/crc32"

// maxSums bounds the checksums that wait for the stamp of a leader whose machine is behind.
const maxSums = 1 << 16

// sums are running checksums of the results, one for each entry from first on.
type sums struct {
	first   uint64
	running []uint64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s *sums) add(index uint64, receipt []byte) {
	s.running = append(s.running, s.running[len(s.running)-1]+uint64(crc32.Checksum(receipt, castagnoli))*(2*index+1))
	if len(s.running) > maxSums {
		s.forget(s.first + 1)
	}
}

func (s *sums) between(from, to uint64) (sum uint64, known bool) {
	if from < s.first || from > to || to-s.first >= uint64(len(s.running)) {
		return 0, false
	}
	return s.running[to-s.first] - s.running[from-s.first], true
}

func (s *sums) forget(before uint64) {
	if before > s.first && before-s.first < uint64(len(s.running)) {
		s.first, s.running = before, s.running[before-s.first:]
	}
}
