package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"concord/catalog"
)

// ownVersion is that of archives which earlier releases of Concord wrote.
const ownVersion = `"concord-1"`

// Their state begins with a magic word and its version. Blocks follow, each its length (uvarint), its rows
// (catalog.AppendRecord) in order of their keys, and their CRC-32C; a block of length 0, without a checksum, is the
// end.
const ownMagic = "CONCORD\x01"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// readOwn reads such a state, and calls each with its records in Consul's form.
func readOwn(r *bufio.Reader, index uint64, each func(Record) error) error {
	magic := make([]byte, len(ownMagic))
	if _, err := io.ReadFull(r, magic); err != nil {
		return noEOF(err)
	}
	if string(magic) != ownMagic {
		return fmt.Errorf("%w: the state begins with %q", ErrForeign, magic)
	}
	var p, last []byte
	t := translator{each: each, index: index}
	for {
		n, err := binary.ReadUvarint(r)
		if err != nil {
			return noEOF(err)
		}
		if n == 0 {
			break
		}
		if n > maxRecord {
			return fmt.Errorf("%w: a block of %d bytes", ErrCorrupt, n)
		}
		if p, err = readBlock(r, p, int(n)); err != nil {
			return err
		}
		if last, err = t.rows(p, last, index); err != nil {
			return err
		}
	}
	if _, err := r.ReadByte(); err != io.EOF {
		return errors.Join(fmt.Errorf("%w: trailing data after the state", ErrCorrupt), err)
	}
	return t.end()
}

// readBlock reads a block into p, which grows as the bytes come.
func readBlock(r *bufio.Reader, p []byte, n int) ([]byte, error) {
	b := bytes.NewBuffer(p[:0])
	if _, err := io.CopyN(b, r, int64(n)); err != nil {
		return nil, noEOF(err)
	}
	var sum [4]byte
	if _, err := io.ReadFull(r, sum[:]); err != nil {
		return nil, noEOF(err)
	}
	if binary.BigEndian.Uint32(sum[:]) != crc32.Checksum(b.Bytes(), castagnoli) {
		return nil, fmt.Errorf("%w: the checksum of a block does not match", ErrCorrupt)
	}
	return b.Bytes(), nil
}

// rows checks rows, whose keys must come after last, and returns the last of them.
func (t *translator) rows(p, last []byte, index uint64) ([]byte, error) {
	for len(p) > 0 {
		k, v, rest, ok := catalog.CutRecord(p)
		if !ok {
			return nil, fmt.Errorf("%w: a record is malformed", ErrCorrupt)
		}
		if bytes.Compare(k, last) <= 0 {
			return nil, fmt.Errorf("%w: key %q is not in order", ErrCorrupt, k)
		}
		if err := catalog.CheckRecord(k, v, index); err != nil {
			return nil, err
		}
		if err := t.row(k, v); err != nil {
			return nil, err
		}
		last, p = append(last[:0], k...), rest
	}
	return last, nil
}
