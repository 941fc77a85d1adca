package segment

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// This file tells a torn write from damage. Both leave an incomplete group, but only after damage does another header
// follow. Users choose most bytes of a group, so these bytes must never be taken for that header.

// headedAfter tells whether another group, whole or not, begins behind the incomplete one at an offset.
func headedAfter(data []byte, segment uint64, at int64) bool {
	if headed(data, segment, at) {
		at += HeaderBytes + int64(binary.BigEndian.Uint32(data[at:]))
	}
	for ; at+HeaderBytes <= int64(len(data)); at++ {
		if !fits(data[at:]) {
			continue
		}
		if headed(data, segment, at) {
			return true
		}
		// Earlier releases reused the files of dropped segments, whose groups are then still behind the end.
		if former := sealedFor(data[at:], at); former < segment {
			if body := unseal(data, former, at); body != nil {
				at += HeaderBytes + int64(len(body)) - 1
			}
		}
	}
	return false
}

// sealedFor returns the segment number below 2^32 for which a header is right at an offset. There is exactly one,
// because a CRC is linear. Running the CRC backwards over the number's last 4 bytes and the 16 behind them finds it.
func sealedFor(header []byte, at int64) uint64 {
	c := binary.BigEndian.Uint32(header[8:]) ^ placed(header[:8], 0, at)
	for range (4 + 16) * 8 {
		low := c >> 31
		c = (c^low*crc32.Castagnoli)<<1 | low
	}
	return uint64(bits.ReverseBytes32(c))
}

// sector is the smallest unit that a disk writes as a whole.
const sector = 512

// maxChecksums bounds the search in one group. Beyond it, the sync that a mimic costs is cheaper than searching on.
const maxChecksums = 1 << 16

// mimics tells whether a torn write of the group p could leave bytes that pass for a header. In doubt it says yes. The
// group goes to offset at of a file that has at most size bytes.
func mimics(p []byte, segment uint64, at, size int64) bool {
	s := search{segment: segment, own: at, longest: size - at - HeaderBytes}
	if s.finds(p, at) {
		return true
	}
	// A sector that is not written stays zero, and those zeros could complete a header at the edge of its neighbour.
	// A length is not zero, so at most its first bytes lie in the missing sector.
	const edge, ofLength = HeaderBytes - 1, 3
	for from, to := 0, 0; from < len(p); from = to {
		to = min(len(p), from+sector-int((at+int64(from))%sector))
		var first [ofLength + edge]byte
		var last [2 * edge]byte
		copy(first[ofLength:], p[from:])
		copy(last[max(0, edge-to):edge], p[max(0, to-edge):to])
		if s.finds(first[:], at+int64(from-ofLength)) || s.finds(last[:], at+int64(to-edge)) {
			return true
		}
	}
	return false
}

// search looks for headers behind a group's own, with a length of at most longest.
type search struct {
	placement
	segment      uint64
	own, longest int64
	checksums    int
}

// finds tells whether p contains such a header if it is written at an offset, or whether the search has given up.
func (s *search) finds(p []byte, at int64) bool {
	for i := int(max(0, s.own+1-at)); i+HeaderBytes <= len(p); i++ {
		if p[i] != 0 && s.longest < 1<<24 { // such a length begins with a zero, which is quick to find
			skip := bytes.IndexByte(p[i:len(p)-HeaderBytes+1], 0)
			if skip < 0 {
				return false
			}
			i += skip
		}
		for i+8+HeaderBytes <= len(p) && binary.BigEndian.Uint64(p[i:]) == 0 { // no length begins in the first five of them
			i += 5
		}
		if n := int64(binary.BigEndian.Uint32(p[i:])); n == 0 || n > s.longest {
			continue
		}
		s.checksums++
		if s.checksums > maxChecksums || binary.BigEndian.Uint32(p[i+8:]) == s.sum(p[i:], s.segment, at+int64(i)) {
			return true
		}
	}
	return false
}
