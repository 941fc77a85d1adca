package pebblestore

import (
	"bytes"
	"errors"
	"runtime/debug"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"concord/store"
)

// rewrites keeps Pebble's rewrites of blob files away from damage. A rewrite panics if a read of its input fails, but
// ends cleanly if it cannot create its output. So the input is verified at that moment.
type rewrites struct {
	input atomic.Pointer[liveFile] // of the rewrite that has not yet created its output
	// suspended is set from a failed rewrite until the damage ends, because Pebble would pick the same file at once.
	suspended atomic.Bool
}

func (s *pebbleStore) separation() pebble.ValueSeparationPolicy {
	policy := separation()
	if share := s.reclaimer.deadShare.Load(); share != nil {
		policy.TargetGarbageRatio = min(policy.TargetGarbageRatio, *share)
	}
	if s.rewrites.suspended.Load() {
		policy.TargetGarbageRatio = 1
	}
	return policy
}

func (s *pebbleStore) rewriteBegan(i pebble.BlobFileRewriteInfo) {
	s.rewrites.input.Store(&liveFile{i.Input.DiskFileNum.String() + ".blob", i.Input.Size})
}

// verifyRewrite is called before a blob file is created.
func (s *pebbleStore) verifyRewrite() error {
	if s.rewrites.input.Load() == nil || !inRewrite() {
		return nil
	}
	f, err := s.openLive(*s.rewrites.input.Swap(nil))
	if err != nil {
		return err
	}
	defer f.Close()
	return verifyBlob(f)
}

// haltRewrite ends the store if a rewrite cannot read what was verified a moment ago. Other readers get their error.
func (s *pebbleStore) haltRewrite(err error) {
	if inRewrite() {
		s.fail(err)
		select {} // as after a failed write
	}
}

// rewriteEnded takes the error of a rewrite, of which Pebble tells nobody else.
func (s *pebbleStore) rewriteEnded(i pebble.BlobFileRewriteInfo) {
	switch {
	case errors.Is(s.explainRead(i.Err), store.ErrDamaged):
		s.rewrites.suspended.Store(true)
	case i.Err != nil && !errors.Is(i.Err, pebble.ErrCancelledCompaction):
		s.fail(i.Err)
	}
}

// inRewrite tells whether the goroutine is the one that rewrites a blob file. Only its stack shows that.
func inRewrite() bool { return bytes.Contains(debug.Stack(), []byte("(*blobFileRewriteCompaction)")) }
