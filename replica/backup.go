package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"concord/protocol/runner"
	"concord/replica/internal/detach"
)

// Backup writes to w a snapshot that contains every command that was acknowledged before the call. The backup has a
// checksum, and [Form] creates a new cluster from it. After an error, discard what was written.
//
// Backup takes a new snapshot of the state machine, and copies no file of the server's folder. Commands are applied
// meanwhile. But this server takes and installs no other snapshot until the backup is done, so a server with a Durable
// machine cannot send a snapshot to a follower during that time.
//
// Backup returns within about a second after ctx is done or the server stops. If w.Write still blocks after half a
// second, Backup sets a write deadline in the past, provided that w has SetWriteDeadline, as connections and HTTP
// responses do. Otherwise Backup leaves that Write running with its own copy of the bytes, makes no further Write, and
// says so in its error. The caller must then do only what w allows concurrently with a Write, such as closing a pipe.
// Under a host other than package runner, Backup waits for each Write.
func (r *Replica) Backup(ctx context.Context, w io.Writer) error {
	writing, cancel := context.WithCancel(ctx)
	defer cancel()
	l := &loan{cancel: cancel}
	if _, err := r.call(ctx, &Request{kind: backupRequest, loan: l}); err != nil || l.view == nil {
		r.giveBack(ctx, l)
		return err
	}
	write := func(w io.Writer) error {
		defer r.giveBack(ctx, l)
		_, err := l.view.WriteTo(contextWriter{writing, w})
		return err
	}
	var err error
	if _, concurrent := r.server.(*runner.Runner); concurrent {
		err = detach.Copy(writing, w, write)
	} else { // a simulation must own all goroutines
		err = write(w)
	}
	switch {
	case err == nil:
		return nil
	case l.view.interrupted.Load() && ctx.Err() == nil:
		return fmt.Errorf("replica: write a backup: %w: %v", ErrStopped, err)
	}
	return fmt.Errorf("replica: write a backup: %w", err)
}

// loan is a snapshot that a call of Backup writes.
type loan struct {
	cancel   context.CancelFunc
	view     *contents // nil until the server has lent one
	returned sync.WaitGroup
}

func (r *Replica) giveBack(ctx context.Context, l *loan) {
	if l.view != nil {
		l.view.release()
		l.returned.Done()
		_, _ = r.Status(context.WithoutCancel(ctx)) // any input lets the server notice
	}
}

// loanPatience is how long Close waits for the WriteTo of a backup, whose writes all fail by then.
const loanPatience = 3 * time.Second

// awaitLoan waits until no backup uses the machine. If one is stuck in the machine's own code, it keeps the applier from
// releasing the snapshot and from closing the machine, which could unmap the memory that it reads.
func (s *server) awaitLoan() error {
	if s.loan == nil || detach.Within(loanPatience, s.loan.returned.Wait) {
		return nil
	}
	a := s.applier
	err := errors.New("replica: the WriteTo of a snapshot has not returned, so the state machine is still in use")
	if a.results != nil {
		err = errors.Join(err, a.results.Close())
	}
	a.view, a.results = nil, nil
	return err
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
		s.loan = requestOf(call).loan
		s.loan.view = view
		s.loan.returned.Add(1)
	}) {
		s.storeJob(func(*snapshotStore) error {
			view.release()
			return nil
		}, func(error) {})
	}
	call.Respond(nil)
}
