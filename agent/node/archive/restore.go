package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/google/uuid"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

const (
	// stepTimeout is how long a restore tries one step: through elections, but not without end.
	stepTimeout = time.Minute
	stepPause   = 200 * time.Millisecond
	// abortTimeout bounds the cleaning up after a failed restore, and the release of a snapshot.
	abortTimeout = 5 * time.Second
)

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

// Restore replaces the state of a cluster, and returns once the leader serves this one. It may return a Refusal.
func (s *State) Restore(ctx context.Context, c Cluster) error {
	if s.Initial {
		s.standing = &wire.Standing{}
	} else if err := s.askStanding(ctx, c); err != nil {
		return fmt.Errorf("failed to restore snapshot: %w", err)
	}
	if err := s.admit(ctx, c); err != nil {
		return err
	}
	r := &restore{c: c, id: uuid.NewString(), needs: s.l.needs}
	if s.Cluster != "" && len(s.Cluster) < clusterid.MaxLength {
		r.id += "@" + s.Cluster
	}
	if err := r.run(ctx, s); err != nil {
		r.abort(ctx)
		return fmt.Errorf("failed to restore snapshot: %w", err)
	}
	switch {
	case s.Initial:
	case s.standing.Data == "" || s.AllowNoCopy:
		s.Copy = findCopy(ctx, c, r.begun, r.ended, 1)
	default:
		s.Copy = findCopy(ctx, c, r.begun, r.ended, copyPolls)
	}
	return nil
}

// restore is a restore under way.
type restore struct {
	c     Cluster
	id    string
	needs uint8
	// begun and ended are the indexes of the results of the first and the last step.
	begun, ended uint64
}

// run carries out a restore. The servers keep their state until the last step.
func (r *restore) run(ctx context.Context, s *State) (err error) {
	if r.begun, err = r.indexOf(ctx, r.encode(wire.Restore{Step: wire.RestoreBegin, Checked: true})); err != nil {
		return err
	}
	if err := s.takeOver(ctx, r.c); err != nil {
		return err
	}
	r.needs = s.l.needs
	end := wire.Restore{Step: wire.RestoreEnd, Index: s.FirstIndex() - 1, Initial: s.Initial, ReviveTokens: s.ReviveTokens}
	switch {
	case s.continued():
		end.Rewinds = s.Index
	case s.standing.Data == "" || s.own():
		end.Rebuilds = s.Index
	default:
		end.Foreign = true
	}
	chunks := pipeline{r: r}
	err = overlap(func(pass func([]byte) error) error {
		return s.l.blocks(func(rows []byte) error {
			chunk := wire.Restore{Step: wire.RestoreChunk, Seq: end.Seq, Data: rows}
			end.Seq, end.Checksum = end.Seq+1, crc32.Update(end.Checksum, castagnoli, rows)
			return pass(r.encode(chunk))
		})
	}, func(chunk []byte) error { return chunks.send(ctx, chunk) })
	if err := cmp.Or(err, chunks.await(ctx, 0)); err != nil {
		return err
	}
	if err := s.listRevokedMeanwhile(ctx, r.c); err != nil {
		return fmt.Errorf("read the tokens again: %w", err)
	}
	r.ended, err = r.indexOf(ctx, r.encode(end))
	return err
}

func (r *restore) encode(cmd wire.Restore) []byte {
	cmd.ID, cmd.Needs = r.id, r.needs
	return wire.AppendRestore(nil, &cmd)
}

// try makes a command once, and tells whether it is certain to have taken effect.
func (r *restore) try(ctx context.Context, command []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	resp := r.c.Do(ctx, &wire.Request{Command: command})
	return resp.Code == wire.OK && resp.Result.Err == ""
}

// step makes a command, and repeats it while its outcome is unknown: a step that comes twice takes effect once. The
// failure of a later attempt says nothing about such an earlier one. That may have replaced the client's own token.
func (r *restore) step(ctx context.Context, command []byte) error {
	_, err := r.indexOf(ctx, command)
	return err
}

// indexOf is step, and returns the index of the result.
func (r *restore) indexOf(ctx context.Context, command []byte) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	req := &wire.Request{Command: command}
	var unknown error
	for {
		resp := r.c.Do(ctx, req)
		failure := cmp.Or[error](unknown, &RequestError{resp})
		switch {
		case resp.Code == wire.OK && resp.Result.Err == "":
			return resp.Result.Index, nil
		case resp.Code == wire.OK:
			return 0, cmp.Or(unknown, errors.New(resp.Result.Err))
		case resp.Code == wire.Refused, resp.Code == wire.Denied, resp.Why() == wire.ReasonDisksFull:
			return 0, failure
		case resp.Code == wire.Unknown:
			unknown = failure
		}
		if !sleep.For(ctx, stepPause) {
			return 0, failure
		}
	}
}

// persist repeats a read through an election.
func persist(ctx context.Context, c Cluster, req *wire.Request) *wire.Response {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for {
		resp := c.Do(ctx, req)
		final := resp.Code == wire.OK || resp.Code == wire.Refused || resp.Code == wire.Denied || resp.Code == wire.NoPath
		if final || !sleep.For(ctx, stepPause) {
			return resp
		}
	}
}

// abort frees the chunks that were written. If it fails, the next restore does that.
func (r *restore) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	r.c.Do(ctx, &wire.Request{Command: wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreAbort, ID: r.id})})
}
