package archive

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/internal/tempfile"
	"concord/agent/wire"
	"concord/catalog"
)

// Cluster sends requests to servers that can answer them. A restore sends several at a time.
type Cluster interface {
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// RequestError is an error that the cluster gave as its answer.
type RequestError struct{ Response *wire.Response }

// Error tells why there is no answer.
func (e *RequestError) Error() string { return e.Response.Err }

// saveAttempts is how often to begin a save: the server that holds the snapshot may stop leading, or fail.
const saveAttempts = 3

// Saved is a state that was read from a cluster, in a temporary file. An archive begins with the size of its state. So if
// the disk has no room for that file, the state is only measured, and read again while the archive is written.
type Saved struct {
	Meta Meta
	// First is the answer with the first page. It tells how fresh the state is.
	First *wire.Response
	state *os.File
	// hasRoom tells whether the file may grow.
	hasRoom func() bool
	// reread writes the state; nil: the file has it.
	reread func(io.Writer) error
	// release frees the snapshot that a server holds for reread; nil: there is none.
	release func()
}

// Save reads the state of a cluster at one moment into a temporary file in dir; if dir is empty, in the system's folder
// for those. With wire.Stale any server may answer.
func Save(ctx context.Context, c Cluster, mode wire.Consistency, dir string) (*Saved, error) {
	return saveWhile(ctx, c, mode, dir, func() bool {
		usage, err := vfs.Default.GetDiskUsage(cmp.Or(dir, os.TempDir()))
		return err != nil || usage.AvailBytes >= min(usage.TotalBytes/4*3, leftFree)
	})
}

// leftFree is what the temporary file leaves of a large disk, so that a backup makes no server refuse writes.
const leftFree = 512 << 20

func saveWhile(ctx context.Context, c Cluster, mode wire.Consistency, dir string, hasRoom func() bool) (*Saved, error) {
	f, err := tempFile(dir)
	if err != nil {
		return nil, err
	}
	s := &Saved{state: f, hasRoom: hasRoom}
	for range saveAttempts {
		if err = s.read(ctx, c, mode); err == nil {
			s.Meta.Cluster, _ = clusterOf(ctx, c) // an archive is good without it
			return s, nil
		}
		if ctx.Err() != nil || !s.mayRepeat(err) {
			break
		}
	}
	return nil, errors.Join(err, s.Close())
}

// mayRepeat tells whether another attempt may succeed.
func (s *Saved) mayRepeat(err error) bool {
	var refused *RequestError
	if !errors.As(err, &refused) {
		return errors.Is(err, errOtherState)
	}
	return s.First != nil || refused.Response.Code == wire.Unknown // else the agent has already waited for a leader
}

// clusterOf asks for the ID of the cluster.
func clusterOf(ctx context.Context, c Cluster) (string, error) {
	resp := c.Do(ctx, &wire.Request{Procedure: &wire.Peers{}})
	if resp.Code != wire.OK || resp.Reply == nil {
		return "", &RequestError{resp}
	}
	return resp.Reply.Cluster, nil
}

// tempFile makes a file without a name, if the system allows that, so that nothing is left of it after a crash.
func tempFile(dir string) (*os.File, error) {
	f, err := tempfile.Create(dir, "snapshot-*.tmp")
	if err != nil {
		return nil, fmt.Errorf("failed to create temp snapshot file: %w", err)
	}
	return f, nil
}

func closeTemp(f *os.File) error {
	err := f.Close()
	if removed := os.Remove(f.Name()); !errors.Is(removed, os.ErrNotExist) {
		err = errors.Join(err, removed)
	}
	return err
}

// Close removes the temporary file, and frees what a server still holds.
func (s *Saved) Close() error {
	s.endReading()
	return closeTemp(s.state)
}

func (s *Saved) endReading() {
	if s.release != nil {
		s.release()
		s.release = nil
	}
}

// read reads all pages of a new snapshot.
func (s *Saved) read(ctx context.Context, c Cluster, mode wire.Consistency) (err error) {
	p := newPages(c, mode)
	s.First, s.reread, s.release = nil, nil, func() { p.release(ctx) }
	defer func() {
		if err != nil || s.reread == nil {
			s.endReading()
		}
	}()
	if err := s.emptyFile(); err != nil {
		return err
	}
	if err := p.open(ctx); err != nil {
		return err
	}
	id := archiveID(p.first.Term, p.first.Index, time.Now())
	s.First, s.Meta = p.response, Meta{Version: Version, ID: id, Index: p.first.Index, Term: p.first.Term}
	w := newStateWriter(s.state, s.Meta.Index)
	if w.t.ttls, err = keyTTLs(ctx, p); err != nil {
		return err
	}
	err = p.each(ctx, []byte{catalog.FirstKey}, []byte{catalog.LastKey}, func(rows []byte) error {
		if s.reread == nil && !s.hasRoom() {
			s.reread = func(to io.Writer) error { return copyPages(ctx, p, w.t.ttls, to) }
			w.w.Reset(io.Discard)
			if err := s.emptyFile(); err != nil {
				return err
			}
		}
		return tempFailure(w.rows(rows))
	})
	if err != nil {
		return err
	}
	s.Meta.Size, err = w.close()
	return tempFailure(err)
}

func archiveID(term, index uint64, at time.Time) string {
	return fmt.Sprintf("%d-%d-%d", term, index, at.UnixMilli())
}

func (s *Saved) emptyFile() error {
	if _, err := s.state.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return s.state.Truncate(0)
}

func tempFailure(err error) error {
	if err != nil {
		return fmt.Errorf("failed to write temp snapshot file: %w", err)
	}
	return nil
}

// copyPages writes the state of a snapshot that was kept.
func copyPages(ctx context.Context, p *pages, ttls map[string]*catalog.KeyTTL, to io.Writer) error {
	w := newStateWriter(to, p.first.Index)
	w.t.ttls = ttls
	if err := p.each(ctx, []byte{catalog.FirstKey}, []byte{catalog.LastKey}, w.rows); err != nil {
		return err
	}
	_, err := w.close()
	return err
}

// keyTTLs reads the TTLs of keys. An archive has each TTL in the record of its key, but their table comes after the keys.
func keyTTLs(ctx context.Context, p *pages) (map[string]*catalog.KeyTTL, error) {
	byKey := map[string]*catalog.KeyTTL{}
	from, to := catalog.KeyTTLKeys()
	return byKey, p.rows(ctx, from, to, func(_, value []byte) error {
		t, err := catalog.DecodeKeyTTL(value)
		if err == nil {
			byKey[t.Key] = t
		}
		return err
	})
}

// Write writes the archive, once. The context and the cluster of Save must still work.
func (s *Saved) Write(w io.Writer) error {
	if s.reread != nil {
		defer s.endReading()
		state, to := io.Pipe()
		written := make(chan error)
		go func() {
			err := Write(w, s.Meta, state)
			state.CloseWithError(err)
			written <- err
		}()
		to.CloseWithError(s.reread(to))
		return <-written
	}
	if _, err := s.state.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return Write(w, s.Meta, bufio.NewReader(s.state))
}
