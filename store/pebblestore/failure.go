package pebblestore

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"concord/store"
)

// end ends the use of the store: later calls get the error. Pebble still works, and can be closed.
func (s *pebbleStore) end(err error) {
	failed := &store.FailedError{Err: store.Explain(s.noteDamage(err)), Told: s.onFatal != nil && s.opened.Load()}
	if s.failed.CompareAndSwap(nil, failed) && failed.Told {
		s.onFatal(failed)
	}
}

// fail is end for a Pebble that cannot go on. It also wakes all waiting callers.
func (s *pebbleStore) fail(err error) {
	s.end(err)
	s.breaking.Do(func() { close(s.broken) })
}

// failure returns why the store failed, nil if it did not.
func (s *pebbleStore) failure() error {
	if f := s.failed.Load(); f != nil {
		return f
	}
	return nil
}

// explainOpen says whether a store did not open because of its files, its disk or its release.
func explainOpen(dir string, err error) error {
	var ofWrite *store.FailedError
	switch {
	case errors.As(err, &ofWrite):
		return err
	case strings.Contains(err.Error(), "unknown format major version"):
		return fmt.Errorf("%w (%w)", store.ErrNewer, err)
	}
	return store.Explain(asDamage(dir, err))
}

// explainRead replaces the error of one of Pebble's reads with one that says what to do.
func (s *pebbleStore) explainRead(err error) error {
	if err == nil {
		return nil
	}
	if failed := s.failure(); failed != nil {
		return failed
	}
	if i := pebble.ExtractDataCorruptionInfo(err); i != nil {
		err = asDamage(i.Path, i.Details)
	} else if pebble.IsCorruptionError(err) {
		err = asDamage(s.dir, err)
	}
	return s.noteDamage(err)
}

// usable tells why the store takes no calls.
func (s *pebbleStore) usable() error {
	err := s.enter()
	if err == nil {
		s.leave()
	}
	return err
}

// enter begins a call, which leave ends. If the store takes no calls, it tells why.
func (s *pebbleStore) enter() error {
	if !s.gate.enter() {
		return store.ErrClosed
	}
	if err := s.failure(); err != nil {
		s.gate.leave()
		return err
	}
	return nil
}

func (s *pebbleStore) leave() { s.gate.leave() }

// await runs f, which may wait for the disk. It returns when f does or when the store fails, because calls that wait
// inside Pebble then never return. After a *store.FailedError f may still be running: do not reuse what it uses.
func (s *pebbleStore) await(f func() error) error {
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
type logger pebbleStore

func (*logger) Infof(string, ...any)  {}
func (*logger) Errorf(string, ...any) {}

// Fatalf is what Pebble calls when it cannot go on. It must not return, because Pebble would go on as if nothing had
// happened. fail wakes the callers that wait for that goroutine.
func (l *logger) Fatalf(format string, args ...any) {
	(*pebbleStore)(l).fail(fmt.Errorf(format, args...))
	select {}
}
