package pebblestore

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"concord/store"
)

// fail ends the use of the store: it wakes all waiting callers, and later calls get the error.
func (s *Store) fail(err error) {
	failed := &store.FailedError{Err: store.Explain(err), Told: s.onFatal != nil && s.opened.Load()}
	if !s.failed.CompareAndSwap(nil, failed) {
		return
	}
	close(s.broken)
	if failed.Told {
		s.onFatal(failed)
	}
}

// retryPause is the time between Pebble's attempts at a failed task in the background. Pebble makes them without end.
const retryPause = time.Second

// backgroundError handles errors that no caller gets, such as that of a compaction that cannot read its input.
func (s *Store) backgroundError(err error) {
	s.fail(err)
	time.Sleep(retryPause)
}

// failure returns why the store failed, nil if it did not.
func (s *Store) failure() error {
	if f := s.failed.Load(); f != nil {
		return f
	}
	return nil
}

// filesAtFault tells whether the files of a store are damaged, cut off or missing. A program that is too old for them
// says something else.
func filesAtFault(err error) bool {
	return pebble.IsCorruptionError(err) || errors.Is(err, fs.ErrNotExist) ||
		err != nil && strings.Contains(err.Error(), "size mismatch")
}

// advice adds what to do when the files are at fault, and not the disk or the rights. Otherwise users would remove
// their data for nothing.
func advice(err error) string {
	if errors.Is(err, store.ErrDamaged) || errors.Is(err, store.ErrNewer) {
		return ""
	}
	if system := syscall.Errno(0); errors.As(err, &system) && system != syscall.ENOENT {
		return ""
	}
	return ": the files may be damaged: if other servers have the state, remove the data directory and let this " +
		"server join as a new one; " + store.OnlyServerRemedy
}

// enter begins a call, which leave ends. If the store takes no calls, it tells why.
func (s *Store) enter() error {
	if !s.gate.enter() {
		return store.ErrClosed
	}
	if err := s.failure(); err != nil {
		s.gate.leave()
		return err
	}
	return nil
}

func (s *Store) leave() { s.gate.leave() }

// await runs f, which may wait for the disk. It returns when f does or when the store fails, because calls that wait
// inside Pebble then never return. After a *store.FailedError f may still be running: do not reuse what it uses.
func (s *Store) await(f func() error) error {
	done := make(chan error, 1)
	go func() {
		// Pebble panics, with locks held, when it cannot begin a new log.
		defer func() {
			if p := recover(); p != nil {
				err, ok := p.(error)
				if !ok {
					err = fmt.Errorf("%v", p)
				}
				s.fail(err)
			}
		}()
		done <- f()
	}()
	select {
	case err := <-done:
		return err
	case <-s.broken:
		return s.failure()
	}
}

// logger takes Pebble's log lines.
type logger Store

func (*logger) Infof(string, ...any)  {}
func (*logger) Errorf(string, ...any) {}

// Fatalf is what Pebble calls when it cannot go on. It must not return, because Pebble would go on as if nothing had
// happened. fail wakes the callers that wait for that goroutine.
func (l *logger) Fatalf(format string, args ...any) {
	(*Store)(l).fail(fmt.Errorf(format, args...))
	select {}
}
