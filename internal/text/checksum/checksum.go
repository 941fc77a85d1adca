// Package checksum guards small text files against damage: their last line is a checksum of the rest. It is written in
// spaces and tabs, which readers of JSON, numbers and lists skip. So people and earlier releases can still read the
// files.
package checksum

import (
	"errors"
	"hash/crc32"
)

// ErrDamaged says that the contents of a file have changed.
var ErrDamaged = errors.New("damaged: its content does not match the checksum, which is the blank line at its end; " +
	"if it was changed by hand, remove that line")

// ErrNewer says that a newer release wrote a file, in another form.
var ErrNewer = errors.New("a newer release wrote it, in a format that this release cannot read: " +
	"start the newer release again")

// A file of another form has the checksum of another version. Earlier releases than ours take it for damaged.
const versions = 16

const (
	bits = 32
	size = bits + 2 // with a line break before and after
)

var table = crc32.MakeTable(crc32.Castagnoli)

// Append returns the content of a file with that data.
func Append(data []byte) []byte {
	l := line(data, 1)
	return append(data[:len(data):len(data)], l[:]...)
}

func line(data []byte, version uint32) (l [size]byte) {
	sum := crc32.Checksum(data, table) ^ (version-1)*0x9e3779b9
	l[0], l[size-1] = '\n', '\n'
	for i := range bits {
		l[1+i] = " \t"[sum>>i&1]
	}
	return l
}

// Open returns the data of a file. A file without a checksum is accepted: an earlier release, or a person, wrote it.
func Open(file []byte) ([]byte, error) {
	if len(file) < size {
		return file, nil
	}
	data, found := file[:len(file)-size], [size]byte(file[len(file)-size:])
	if found == line(data, 1) {
		return data, nil
	}
	for later := uint32(2); later <= versions; later++ {
		if found == line(data, later) {
			return nil, ErrNewer
		}
	}
	wrong := 0
	for i, c := range found {
		if end := i == 0 || i == size-1; end != (c == '\n') || !end && c != ' ' && c != '\t' {
			wrong++
		}
	}
	if wrong > 1 { // more than one damaged byte: it is no checksum
		return file, nil
	}
	return nil, ErrDamaged
}
