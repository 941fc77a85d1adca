package daemon

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node/local"
	"concord/agent/node/local/definitions"
	"concord/internal/loglimit"
)

const (
	// saveRetry is the pause between attempts to save maintenance mode or the assigned ports.
	saveRetry = 10 * time.Second
	// heartbeatWait is how long a write may take before heartbeats no longer wait for the disk. While they do, a status
	// that was acknowledged survives a crash of the agent.
	heartbeatWait = 100 * time.Millisecond
)

// saver writes the local agent's records on a goroutine of its own. So a disk that hangs holds up only the clients
// whose definitions have changed, and neither heartbeats nor the start of checks.
type saver struct {
	apply func([]local.PersistOp, time.Time) []*definitions.SaveError
	log   *loglimit.Log
	wg    sync.WaitGroup

	mu      sync.Mutex
	records map[local.Record]*saving         // the newest version of each that exists, is not written yet, or has failed
	queue   []*saving                        // at most one for each record
	began   time.Time                        // of the write under way; zero: there is none
	overdue map[local.Record]local.PersistOp // in force, although they could not be saved
	retry   *time.Timer                      // saves those; nil: none is set
	closed  bool
}

// saving is a record on its way to the disk.
type saving struct {
	op     local.PersistOp
	at     time.Time // when op was made
	queued bool      // a newer op may still replace it
	onDisk bool      // the disk is known to have op, perhaps from an earlier write
	done   chan struct{}
	err    *definitions.SaveError // once done is closed: the registration has to be taken back
}

func newSaver(apply func([]local.PersistOp, time.Time) []*definitions.SaveError, log hclog.Logger) *saver {
	return &saver{apply: apply, log: loglimit.New(log), records: map[local.Record]*saving{},
		overdue: map[local.Record]local.PersistOp{}}
}

// add has records written, and returns at once.
func (s *saver) add(ops []local.PersistOp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enqueue(ops)
}

// enqueue is add while mu is held.
func (s *saver) enqueue(ops []local.PersistOp) {
	for _, op := range ops {
		delete(s.overdue, op.Record())
		r := s.records[op.Record()]
		unchanged := r != nil && r.onDisk && op.State == nil && reflect.DeepEqual(r.op, op)
		if r == nil || !r.queued {
			r = &saving{queued: true, done: make(chan struct{})}
			s.records[op.Record()], s.queue = r, append(s.queue, r)
		}
		r.op, r.at, r.onDisk = op, time.Now(), unchanged
	}
	if s.began.IsZero() && len(s.queue) > 0 {
		s.began = time.Now()
		s.wg.Go(s.write)
	}
}

// write empties the queue.
func (s *saver) write() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) > 0 {
		batch, now := s.queue, time.Now()
		s.queue, s.began = nil, now
		ops := make([]local.PersistOp, len(batch))
		for i, r := range batch {
			ops[i], r.queued = r.opAt(now), false
		}
		s.mu.Unlock()
		failed := map[local.Record]*definitions.SaveError{}
		for _, err := range s.apply(ops, now) {
			failed[err.Op.Record()] = err
		}
		s.mu.Lock()
		for _, r := range batch {
			s.written(r, failed[r.op.Record()])
		}
	}
	s.began = time.Time{}
}

// opAt returns the op for a write at a later time, so that the wait for the disk does not prolong a TTL.
func (r *saving) opAt(now time.Time) local.PersistOp {
	op := r.op
	if op.State != nil {
		state := *op.State
		state.Remaining -= now.Sub(r.at)
		op.State = &state
	}
	return op
}

// written takes the result of a write. After a failure, maintenance mode and the status of TTL checks stay in force: a
// host with a full disk must be able to drain, and its services to report their health. mu is held.
func (s *saver) written(r *saving, err *definitions.SaveError) {
	defer close(r.done)
	r.onDisk = err == nil
	switch op := r.op; {
	case err == nil:
		if op.Removes() && s.records[op.Record()] == r {
			delete(s.records, op.Record())
		}
	case op.Kind == local.PersistCheckState:
		s.log.Warn("agent: failed to save the status of a TTL check, which a restart would lose", "error", err)
	case op.Kind == local.PersistPorts:
		s.retryLater(r)
		s.log.Warn("agent: failed to save the ports of sidecars and exposed checks, which a restart could change",
			"error", err, "retry", saveRetry)
	case op.Check != nil && op.Check.Kind() == local.KindMaintenance:
		s.retryLater(r)
		s.log.Warn("agent: maintenance mode is enabled, but would not survive a restart: free some disk space",
			"error", err, "retry", saveRetry)
	default:
		r.err = err
		s.log.Tell(hclog.Error, "unsaved definition", "agent: failed to save a definition", "error", err)
	}
}

func (s *saver) retryLater(r *saving) {
	if s.closed || s.records[r.op.Record()] != r {
		return
	}
	if s.overdue[r.op.Record()] = r.op; s.retry == nil {
		s.retry = time.AfterFunc(saveRetry, s.saveOverdue)
	}
}

func (s *saver) saveOverdue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retry != nil {
		s.retry.Stop()
		s.retry = nil
		s.enqueue(slices.Collect(maps.Values(s.overdue)))
	}
}

// await waits until these records are written, and returns the registrations that have to be taken back.
func (s *saver) await(ctx context.Context, records []local.Record) (failed []*definitions.SaveError, err error) {
	for _, record := range records {
		s.mu.Lock()
		r, began := s.records[record], s.began
		saved := r == nil || r.onDisk
		s.mu.Unlock()
		if saved {
			continue
		}
		var late <-chan time.Time
		if record.Kind == local.PersistCheckState {
			late = time.After(time.Until(began.Add(heartbeatWait)))
		}
		select {
		case <-r.done:
			if r.err != nil {
				failed = append(failed, r.err)
			}
		case <-late:
		case <-ctx.Done():
			return failed, fmt.Errorf("waiting for the agent's disk: %w", ctx.Err())
		}
	}
	return failed, nil
}

// unsaved returns the records that are in force, although their last write has failed.
func (s *saver) unsaved() (ops []local.PersistOp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records {
		if !r.onDisk && r.err == nil {
			ops = append(ops, r.opAt(time.Now()))
		}
	}
	return ops
}

// close writes what is left. Nothing may be added afterwards.
func (s *saver) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.saveOverdue()
	s.wg.Wait()
}
