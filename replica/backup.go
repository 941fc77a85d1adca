package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
)

// Backup writes a snapshot with every command that was acknowledged before the call. It has a checksum, and [Form]
// makes a new cluster of it. After an error, discard what was written.
//
// Commands are applied meanwhile. But until Backup returns, this server takes and installs no other snapshot, so one
// with a Durable machine sends none to a follower. Neither ctx nor Close can end a Write that blocks: give w a deadline
// of its own.
func (r *Replica) Backup(ctx context.Context, w io.Writer) error {
	q := &Request{kind: backupRequest}
	_, err := r.call(ctx, q)
	if q.loan == nil {
		return err
	}
	defer func() {
		q.loan.view.release()
		q.loan.returned.Done()
		_, _ = r.Status(context.WithoutCancel(ctx)) // any input lets the server notice
	}()
	if err != nil {
		return err
	}
	if _, err = q.loan.view.WriteTo(contextWriter{ctx, w}); errors.Is(err, errInterrupted) {
		err = ErrStopped
	}
	if err != nil {
		return fmt.Errorf("replica: write a backup: %w", err)
	}
	return nil
}

// loan is a snapshot that the caller of Backup writes in its own goroutine.
type loan struct {
	view     *contents
	returned *sync.WaitGroup
}

type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (w contextWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.w.Write(p)
}

// lend passes a snapshot to the oldest call of Backup. That call was waiting before the snapshot was taken.
func (s *server) lend(view *contents) {
	call := s.backups[0]
	s.backups = s.backups[1:]
	s.snapshots.view, s.snapshots.lent, s.snapshots.lentAt = view, true, s.now
	if !call.Waiting(func() {
		s.loans.Add(1)
		requestOf(call).loan = &loan{view, &s.loans}
	}) {
		s.storeJob(func(*snapshotStore) error {
			view.release()
			return nil
		}, func(error) {})
	}
	call.Respond(nil)
}
