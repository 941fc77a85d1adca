package archive

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/internal/sleep"
	"concord/node/clusterid"
	"concord/wire"
)

const (
	// stepTimeout is how long a restore tries one step: through elections, but not without end.
	stepTimeout = time.Minute
	stepPause   = 200 * time.Millisecond
	// abortTimeout bounds the cleaning up after a failed restore. The next restore does it, too.
	abortTimeout = 5 * time.Second
)

// Restored tells what a restore did.
type Restored struct {
	Meta
	// Missing are the records that Concord could not take, by their kinds.
	Missing []Missing
}

// Missing are the records of a kind that Concord could not take.
type Missing struct {
	Kind  string
	Count int
	// Records are the first maxNamed of them, each with its name and the reason.
	Records []string
}

// maxNamed bounds what a restore says about a kind.
const maxNamed = 100

func (m Missing) String() string {
	text := fmt.Sprintf("%d %s:\n  %s", m.Count, m.Kind, strings.Join(m.Records, "\n  "))
	if more := m.Count - len(m.Records); more > 0 {
		text += fmt.Sprintf("\n  and %d more", more)
	}
	return text
}

// Permitted tells whether the client may restore, so that nobody else makes an agent read an archive. It also finds out
// whether there is a way to the datacenter.
func Permitted(ctx context.Context, c Cluster) error {
	// To give up a restore that does not exist changes nothing, and needs the same permission.
	abort := &wire.Restore{Step: wire.RestoreAbort, ID: uuid.NewString()}
	resp := c.Do(ctx, &wire.Request{Command: wire.AppendRestore(nil, abort)})
	if resp.Code == wire.Denied || resp.Code == wire.NoPath {
		return &RequestError{resp}
	}
	return nil
}

// Restore replaces the state of a cluster by an archive's, and returns once the leader serves it. It first reads the
// archive into a store in dir (as Save does), and checks all of it. Nothing changes before that.
func Restore(ctx context.Context, c Cluster, archive io.Reader, dir string) (done Restored, err error) {
	l, err := newLoad(dir)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	in := &io.LimitedReader{R: archive, N: MaxSize + 1}
	done.Meta, err = Read(in, l.add)
	if in.N <= 0 {
		return done, ErrTooLarge
	}
	if err != nil {
		return done, err
	}
	if !l.addressed {
		if l.former, err = presentAddresses(ctx, c); err != nil {
			return done, fmt.Errorf("failed to read the virtual addresses: %w", err)
		}
	}
	if err := l.finish(done.Index); err != nil {
		return done, err
	}
	r := &restore{c: c, id: uuid.NewString(), needs: l.needs}
	if done.Cluster != "" && len(done.Cluster) < clusterid.MaxLength {
		r.id += "@" + done.Cluster
	}
	if err := r.run(ctx, l, done.Index); err != nil {
		r.abort(ctx)
		return done, fmt.Errorf("failed to restore snapshot: %w", err)
	}
	done.Missing = l.missing
	return done, nil
}

// restore is a restore under way.
type restore struct {
	c        Cluster
	id       string
	needs    uint8
	chunks   uint64
	checksum uint32
}

// run carries out a restore. The servers keep their state until the last step.
func (r *restore) run(ctx context.Context, l *load, index uint64) error {
	if err := r.step(ctx, wire.Restore{Step: wire.RestoreBegin}); err != nil {
		return err
	}
	err := l.blocks(func(rows []byte) error {
		err := r.step(ctx, wire.Restore{Step: wire.RestoreChunk, Seq: r.chunks, Data: rows})
		r.chunks++
		r.checksum = crc32.Update(r.checksum, castagnoli, rows)
		return err
	})
	if err != nil {
		return err
	}
	return r.step(ctx, wire.Restore{Step: wire.RestoreEnd, Seq: r.chunks, Checksum: r.checksum, Index: index})
}

// step makes a command, and repeats it while its outcome is unknown: a step that comes twice takes effect once.
func (r *restore) step(ctx context.Context, cmd wire.Restore) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	cmd.ID, cmd.Needs = r.id, r.needs
	req := &wire.Request{Command: wire.AppendRestore(nil, &cmd)}
	for {
		resp := r.c.Do(ctx, req)
		switch {
		case resp.Code == wire.OK && resp.Result.Err == "":
			return nil
		case resp.Code == wire.OK:
			return errors.New(resp.Result.Err)
		case resp.Code == wire.Refused, resp.Code == wire.Denied:
			return &RequestError{resp}
		}
		if !sleep.For(ctx, stepPause) {
			return &RequestError{resp}
		}
	}
}

// abort frees the chunks that were written. If it fails, the next restore does that.
func (r *restore) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	r.c.Do(ctx, &wire.Request{Command: wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreAbort, ID: r.id})})
}
