package archive

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"concord/catalog"
)

// keyFile has the rows of the KV store that a load need not keep in its store. They are most of a large archive, and
// no other record depends on them. So they are written once, as the blocks that a restore sends.
//
// It is a catalog.Txn that can only set.
type keyFile struct {
	f        *os.File
	table    byte   // the first byte of the rows' keys
	greatest string // of the keys so far
	block    []byte // the last one, which is not in the file
	written  []blockHead
}

type blockHead struct {
	size     int
	checksum uint32
}

// takes tells whether an entry belongs into the file. A lock needs its session. A key that is out of order may have
// come before: it goes into the store, whose rows are sent later, so the last record of a key counts.
func (k *keyFile) takes(e *catalog.DirEntry) bool {
	if e.Key <= k.greatest {
		return false
	}
	k.greatest = e.Key
	return e.Session == ""
}

func (k *keyFile) Set(key, value []byte) error {
	if len(k.block) > 0 && len(k.block)+len(key)+len(value) > blockBytes {
		if _, err := k.f.Write(k.block); err != nil {
			return err
		}
		k.written = append(k.written, blockHead{len(k.block), crc32.Checksum(k.block, castagnoli)})
		k.block = k.block[:0]
	}
	k.table, k.block = key[0], catalog.AppendRecord(k.block, key, value)
	return nil
}

// blocks calls fn with each block of the file, which is valid during the call.
func (k *keyFile) blocks(fn func(rows []byte) error) error {
	var block []byte
	at := int64(0)
	for _, head := range k.written {
		block = append(block[:0], make([]byte, head.size)...)
		if _, err := k.f.ReadAt(block, at); err != nil {
			return noEOF(err)
		}
		if crc32.Checksum(block, castagnoli) != head.checksum {
			return fmt.Errorf("%s is damaged: check the disk, and restore again", k.f.Name())
		}
		if err := fn(block); err != nil {
			return err
		}
		at += int64(head.size)
	}
	return nil
}

var errOnlySets = errors.New("archive: the keys of a load can only be set")

func (*keyFile) Get([]byte) ([]byte, bool, error)                 { return nil, false, errOnlySets }
func (*keyFile) Scan(_, _ []byte, _ func(_, _ []byte) bool) error { return errOnlySets }
func (*keyFile) Last(_, _ []byte) (_, _ []byte, _ bool, err error) {
	return nil, nil, false, errOnlySets
}
func (*keyFile) Delete([]byte) error           { return errOnlySets }
func (*keyFile) DeleteRange(_, _ []byte) error { return errOnlySets }
