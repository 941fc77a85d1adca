//go:build system

package agenttest

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/stretchr/testify/require"
)

type diskFault string

const (
	flippedBit  diskFault = "bit"
	zeroedBlock diskFault = "zeros"
	truncation  diskFault = "truncation"
	readError   diskFault = "read-error"
	missingFile diskFault = "missing"
)

// diskHarm is one fault in one place.
type diskHarm struct {
	target diskTarget
	block  diskBlock
	fault  diskFault
}

func (h diskHarm) String() string { return path.Join(h.target.name, h.block.name, string(h.fault)) }

func (t diskTarget) harms() []diskHarm {
	harms := []diskHarm{{t, diskBlock{name: "file"}, missingFile}}
	for _, b := range t.blocks {
		for _, fault := range []diskFault{flippedBit, zeroedBlock, truncation, readError} {
			if b.name != zerosAhead.name || fault != zeroedBlock {
				harms = append(harms, diskHarm{t, b, fault})
			}
		}
	}
	return harms
}

func (t diskTarget) flipped() diskHarm    { return diskHarm{t, t.blocks[0], flippedBit} }
func (t diskTarget) unreadable() diskHarm { return diskHarm{t, t.blocks[0], readError} }

// inflict changes a file in place. It returns a function that tells whether the server still has the damaged bytes.
func (h diskHarm) inflict(s *Agent, rank int) (remains func() bool) {
	w, file := s.w, h.target.fileOf(s, rank)
	w.Note(h.String() + " in " + file)
	if h.fault == missingFile {
		require.NoError(w, os.Remove(file))
		return func() bool { return false } // A start or a read shows whether it is still needed.
	}
	if h.fault == readError && !h.target.below("server/raft/") && !h.target.below(stateFolder) {
		// Small files are read past the volume. A link to a directory also opens, fails to read, and can be replaced.
		require.NoError(w, os.Remove(file))
		require.NoError(w, os.Symlink(w.TempDir(), file))
		return func() bool { _, err := os.Readlink(file); return err == nil }
	}
	whole := contentsOf(w, file)
	place, data := h.block.find(w, whole, rank), slices.Clone(whole)
	switch h.fault {
	case flippedBit:
		data[place.middle()] ^= 4
	case zeroedBlock:
		clear(place.in(data))
	case truncation:
		data = data[:place.middle()]
	case readError:
		s.FailReads(file, int64(place.from), int64(place.to))
	}
	require.Equal(w, h.fault == readError, bytes.Equal(whole, data), "whether %s is unchanged", filepath.Base(file))
	require.NoError(w, os.WriteFile(file, data, 0o600))
	damaged, err := os.Stat(file)
	require.NoError(w, err)
	return func() bool {
		info, _ := os.Stat(file)
		now, err := os.ReadFile(file)
		return err == nil && os.SameFile(info, damaged) && bytes.Equal(place.in(now), place.in(data))
	}
}
