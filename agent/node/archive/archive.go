// Package archive saves the catalog's state of a running cluster into a file, and restores it from one
// (https://developer.hashicorp.com/consul/api-docs/snapshot). The file is Consul's: a compressed tar of meta.json,
// state.bin and SHA256SUMS. So either program restores what the other has saved. Concord tells what it could not take.
//
// Files that Concord saved before have a state of another form (earlier.go). They are read, but no longer written.
package archive

import (
	"crypto/sha256"
	"errors"
	"fmt"
)

// Version is the version of archives, Consul's.
const Version = 1

var (
	// ErrForeign says that an archive is of another version of Consul or Concord.
	ErrForeign = errors.New("the snapshot has an unsupported format version")
	// ErrCorrupt says that an archive is damaged.
	ErrCorrupt = errors.New("failed checking integrity of snapshot")
)

// Meta describes an archive.
type Meta struct {
	Version int
	ID      string
	// Index is at least as high as every index in the state; Term is the Raft term of that moment.
	Index uint64
	Term  uint64
	// Size is that of the state in bytes, before compression.
	Size int64
	// Cluster is the ID of the cluster that was saved. Its client agents follow a cluster that restores the archive, if
	// their own servers are gone. Consul neither writes nor reads it.
	Cluster string `json:",omitempty"`
}

// Names of the parts, in their order.
const (
	metaName  = "meta.json"
	stateName = "state.bin"
	sumsName  = "SHA256SUMS"
)

const (
	// MaxSize bounds an archive to be restored, in bytes, and also the state in it.
	MaxSize = 16 << 30
	// maxRecord bounds a record. The largest are values of keys.
	maxRecord = 16 << 20
	maxMeta   = 1 << 20
	maxTail   = 64 << 10 // the padding that a tar file may have
)

// ErrTooLarge says that an archive is above MaxSize.
var ErrTooLarge = fmt.Errorf("the snapshot is larger than %d bytes", int64(MaxSize))

// sum is the line of a file in SHA256SUMS.
func sum(of [sha256.Size]byte, name string) string { return fmt.Sprintf("%x  %s\n", of, name) }

// checkSums compares the sums of meta.json and state.bin with the lines of SHA256SUMS, which are in any order.
func checkSums(list string, meta, state [sha256.Size]byte) error {
	a, b := sum(meta, metaName), sum(state, stateName)
	if list != a+b && list != b+a {
		return fmt.Errorf("%w: the checksums do not match", ErrCorrupt)
	}
	return nil
}
