package wire

import (
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/level"
	"concord/internal/field"
)

// RestoreStep is a part of a restore.
type RestoreStep uint8

const (
	// RestoreBegin begins a restore in place of any other one.
	RestoreBegin RestoreStep = iota + 1
	// RestoreChunk adds records.
	RestoreChunk
	// RestoreEnd makes the added records the state.
	RestoreEnd
	// RestoreAbort gives the restore up.
	RestoreAbort
)

// Restore is a command in the log that replaces the catalog's state, step by step (catalog/DESIGN.md). Package
// agent/node/machine carries it out, not the catalog. Each step may come several times, and takes effect once.
type Restore struct {
	Step RestoreStep
	// ID names the restore, so that the steps of two do not mix. It may end in "@" and the cluster that the archive
	// is of.
	ID string
	// Seq is the number of a chunk, counted from 0; at the end, how many there were.
	Seq uint64
	// Data is a chunk's records (catalog.AppendRecord).
	Data []byte
	// Checksum is, at the end, the CRC-32C of the data of all chunks.
	Checksum uint32
	// Index is, at the end, the greatest index in the archive.
	Index uint64
	// Needs is the number that a server must know to have the records (catalog.Needs). Servers that do not know it refuse
	// the step, even if they lead.
	Needs uint8

	// Checked says at the beginning that the agent has compared the archive with the leader's Standing.
	Checked bool
	// Initial says at the end that the cluster has served nobody yet, so that its state needs no copy.
	Initial bool
	// ReviveTokens and the fields below count only from catalog.SinceLedger on, which all servers that ignore them are below.
	ReviveTokens bool
	// Rebuilds is the index of the archive if the cluster has no data, or was rebuilt from the same cluster before.
	Rebuilds uint64
	// Foreign tells that the archive overwrites the data of a cluster that does not own it.
	Foreign bool
	// Rewinds is the index of the archive if the cluster has saved it.
	Rewinds uint64
}

// Origin is the cluster that the archive is of; empty: it does not tell.
func (c *Restore) Origin() string {
	_, origin, _ := strings.Cut(c.ID, "@")
	return origin
}

// Fields describes a Restore. The number of its kind comes first, as in all commands.
func (c *Restore) Fields(f *field.Coder) {
	needs := c.Needs
	if needs <= level.Oldest { // and not all of these releases could read it
		needs = 0
	}
	f.Mark(kindMarked, needs, catalog.NewestCommand())
	kind := uint8(kindRestore)
	f.Kind(&kind, "restore", []uint8{kindRestore})
	f.Uint8((*uint8)(&c.Step))
	f.String(&c.ID)
	f.Uint64(&c.Seq)
	f.Bytes(&c.Data)
	f.Uint32(&c.Checksum)
	f.Uint64(&c.Index)
	f.Rare()
	f.Bool(&c.Checked)
	f.Bool(&c.Initial)
	f.Bool(&c.ReviveTokens)
	f.Uint64(&c.Rebuilds)
	f.Rare()
	f.Bool(&c.Foreign)
	f.Uint64(&c.Rewinds)
}

// AppendRestore appends an encoded restore command to dst.
func AppendRestore(dst []byte, c *Restore) []byte {
	return appendMessage(slices.Grow(dst, 64+len(c.ID)+len(c.Data)), c)
}

// IsRestore tells whether a command of the log is a Restore.
func IsRestore(p []byte) bool { return isKind(p, kindRestore) }

// DecodeRestore decodes what AppendRestore wrote. The data aliases p.
func DecodeRestore(p []byte) (Restore, error) { return decodeMessage[Restore](p) }
