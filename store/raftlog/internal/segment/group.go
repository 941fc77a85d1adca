// Package segment keeps groups of bytes in numbered files. Each group is durable as a whole. One goroutine writes the
// files from beginning to end, and syncs them. Package raftlog gives the groups their meaning.
//
// A group is its length, the checksum of its bytes, the checksum of these two and of its place, and its bytes. The
// place is part of it, so a group in a wrong place does not count. Only zeros follow the last group.
package segment

import (
	"encoding/binary"
	"hash/crc32"
)

// HeaderBytes is the room that a group needs before its bytes.
const HeaderBytes = 12

// maxGroup is how many bytes a group may have.
const maxGroup = 1 << 30

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// seal fills in the header of the group p, which will be written at offset at of a segment.
func seal(p []byte, segment uint64, at int64) {
	body := p[HeaderBytes:]
	binary.BigEndian.PutUint32(p, uint32(len(body)))
	binary.BigEndian.PutUint32(p[4:], crc32.Checksum(body, castagnoli))
	binary.BigEndian.PutUint32(p[8:], placed(p[:8], segment, at))
}

// placed is the checksum of the first part of a header and of its place.
func placed(header []byte, segment uint64, at int64) uint32 {
	return new(placement).sum(header, segment, at)
}

// placement holds the input of that checksum, so that a search for headers allocates it only once.
type placement [24]byte

func (b *placement) sum(header []byte, segment uint64, at int64) uint32 {
	binary.BigEndian.PutUint64(b[:], segment)
	binary.BigEndian.PutUint64(b[8:], uint64(at))
	copy(b[16:], header[:8])
	return crc32.Checksum(b[:], castagnoli)
}

// fits tells whether p begins with the length of a group that has room in p.
func fits(p []byte) bool {
	if len(p) < HeaderBytes {
		return false
	}
	n := binary.BigEndian.Uint32(p)
	return n != 0 && uint64(n) <= uint64(len(p)-HeaderBytes)
}

// headed tells whether a group, whole or not, begins at offset at of a segment's bytes.
func headed(data []byte, segment uint64, at int64) bool {
	p := data[at:]
	return len(p) >= HeaderBytes && binary.BigEndian.Uint32(p) != 0 &&
		binary.BigEndian.Uint32(p[8:]) == placed(p[:8], segment, at)
}

// unseal returns the bytes of the group at an offset, which share memory with data. It returns nil if there is no whole
// group.
func unseal(data []byte, segment uint64, at int64) []byte {
	if !fits(data[at:]) || !headed(data, segment, at) {
		return nil
	}
	p := data[at:]
	n, body := binary.BigEndian.Uint32(p), p[HeaderBytes:]
	if crc32.Checksum(body[:n], castagnoli) != binary.BigEndian.Uint32(p[4:]) {
		return nil
	}
	return body[:n:n]
}

// scan calls each with the groups of a segment and the offsets of their bytes. It returns where the last of them begins
// and ends. If another group begins further on, the segment is damaged there, and does not end: that group was written
// when everything before it was durable.
func scan(data []byte, segment uint64, each func(at int64, body []byte) error) (last, end int64, damaged bool, err error) {
	return scanFrom(data, segment, 0, each)
}

func ignore(int64, []byte) error { return nil }

// scanFrom is scan from an offset on.
func scanFrom(data []byte, segment uint64, from int64, each func(int64, []byte) error) (last, end int64, damaged bool, err error) {
	for end = from; ; {
		body := unseal(data, segment, end)
		if body == nil {
			return last, end, headedAfter(data, segment, end), nil
		}
		if err := each(end+HeaderBytes, body); err != nil {
			return last, end, false, err
		}
		last, end = end, end+HeaderBytes+int64(len(body))
	}
}
