package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"time"

	"concord/internal/sys/sleep"
)

// The keys of locks and semaphores are those of Consul's Go client, so both exclude each other. These flags mark them.
const (
	lockFlags      = 0x2ddccbc058a50c18
	semaphoreFlags = 0xe0f69a2baa414de0
)

const (
	lockWait  = 15 * time.Second // how long one request waits until another client frees a lock
	lockDelay = time.Second      // between two attempts at a lock that nobody holds, while its lock-delay lasts
	lostRetry = 2 * time.Second  // between two looks at a lock while its state is not known

	// AttemptGrace is how long an attempt to acquire may go on after its caller has stopped waiting.
	AttemptGrace = 5 * time.Second
)

var (
	// ErrInUse says that a key of a lock or semaphore stays, because another client uses it.
	ErrInUse = errors.New("in use by another client")
	// ErrLost says that the servers no longer list this client as a holder.
	ErrLost = errors.New("no longer held")

	errLockUse      = errors.New("Existing key does not match lock use")
	errSemaphoreUse = errors.New("Existing key does not match semaphore use")
)

// Exclusion is a Lock or a Semaphore.
type Exclusion interface {
	// Acquire waits until this client holds it, or ctx ends. It makes one attempt even if ctx has ended, and so may
	// succeed after that.
	Acquire(ctx context.Context) error
	// Watch returns why the holder must stop working, or nil when ctx ends.
	Watch(ctx context.Context) error
	// Release gives it back.
	Release() error
	// Clean removes its key, unless another client uses it: ErrInUse.
	Clean() error
}

// entry is a key as the agent shows it.
type entry struct {
	Key                string
	Flags, ModifyIndex uint64
	Value              []byte
	Session            string
}

// entries reads keys: one, or with recurse all below it. If index is not 0, it waits for a change.
func (c *Client) entries(ctx context.Context, key string, recurse bool, index uint64) ([]entry, uint64, error) {
	query := url.Values{"consistent": {""}}
	if recurse {
		query.Set("recurse", "")
	}
	fresh := *c
	fresh.query = maps.Clone(c.query)
	delete(fresh.query, "stale") // which is for snapshots; a lock must not be stale
	out, next, err := fresh.Watch(ctx, "/v1/kv/"+key, query, index, lockWait)
	if missing(err) {
		return nil, next, nil
	}
	if err != nil {
		return nil, 0, err
	}
	var all []entry
	return all, next, json.Unmarshal(out, &all)
}

// change writes or deletes a key under a condition, and tells whether it held.
func (c *Client) change(ctx context.Context, method, key string, condition url.Values, body []byte) (bool, error) {
	out, _, err := c.whole(ctx, method, "/v1/kv/"+key, condition, bytes.NewReader(body))
	return string(bytes.TrimSpace(out)) == "true", err
}

// write writes a key with the flags of a lock or semaphore under a condition such as cas, and tells whether it held.
func (c *Client) write(ctx context.Context, key string, flags uint64, condition, value string, body []byte) (bool,
	error) {
	query := url.Values{condition: {value}, "flags": {strconv.FormatUint(flags, 10)}}
	return c.change(ctx, http.MethodPut, key, query, body)
}

// hold locks a key for a session.
func (s *Session) hold(ctx context.Context, key string, flags uint64) (bool, error) {
	return s.c.write(ctx, key, flags, "acquire", s.ID, nil)
}

// look tells whether a session still holds something, and the index to wait with for the next change.
type look func(ctx context.Context, index uint64) (held bool, next uint64, err error)

// acquire runs take, which waits for other holders with one context, and makes its attempts with another that lasts
// longer: a cancelled write may still be applied.
func (s *Session) acquire(ctx context.Context, take func(waiting, attempt context.Context) error) error {
	waiting, stop := both(ctx, s.valid)
	defer stop()
	attempt, cancel := context.WithCancel(s.valid)
	defer cancel()
	defer After(ctx, AttemptGrace, cancel)()
	err := take(waiting, attempt)
	if err == nil {
		err = s.awaitLease(attempt)
	}
	return cmp.Or(context.Cause(s.valid), err)
}

// watch returns why the holder must stop working, or nil when ctx ends. It forgives some errors in a row.
func (s *Session) watch(ctx context.Context, retries int, held look) error {
	leased, stop := both(ctx, s.valid)
	defer stop()
	go func() {
		defer stop()
		for s.Lease() > 0 && sleep.For(leased, s.Lease()) {
		}
	}()
	failed := 0
	for index := uint64(0); ; {
		ok, next, err := held(leased, index)
		switch {
		case ctx.Err() != nil:
			return nil
		case s.valid.Err() != nil || err == nil && !ok:
			return ErrLost
		case leased.Err() != nil:
			return ErrNotRenewed
		case err == nil:
			failed, index = 0, next
		case failed == retries:
			return fmt.Errorf("failed to monitor the lock: %w", err)
		default:
			failed, index = failed+1, 0
			sleep.For(leased, lostRetry)
		}
	}
}

// Lock is a key that one client holds.
type Lock struct {
	Session *Session
	Key     string
	Retries int // how many errors in a row leave open whether the lock is lost
}

// NewLock returns the lock below a prefix.
func NewLock(s *Session, prefix string, retries int) *Lock {
	return &Lock{s, path.Join(prefix, ".lock"), retries}
}

// Acquire waits until this client holds the lock, or ctx ends.
func (l *Lock) Acquire(ctx context.Context) error {
	mayHold := false
	err := l.Session.acquire(ctx, func(waiting, attempt context.Context) error {
		for read, index := attempt, uint64(0); ; read = waiting {
			found, next, err := l.Session.c.entries(read, l.Key, false, index)
			switch {
			case err != nil:
				return err
			case len(found) > 0 && found[0].Flags != lockFlags:
				return errLockUse
			case len(found) > 0 && found[0].Session != "":
				index = next
				continue
			}
			if ok, err := l.Session.hold(attempt, l.Key, lockFlags); ok || err != nil {
				mayHold = true
				return err
			}
			index = 0
			if !sleep.For(waiting, lockDelay) {
				return waiting.Err()
			}
		}
	})
	if err != nil && mayHold {
		_ = l.Release() // otherwise the end of the session would start the lock-delay
	}
	return err
}

// Watch returns why the holder must stop working, or nil when ctx ends.
func (l *Lock) Watch(ctx context.Context) error {
	return l.Session.watch(ctx, l.Retries, func(ctx context.Context, index uint64) (bool, uint64, error) {
		found, next, err := l.Session.c.entries(ctx, l.Key, false, index)
		return len(found) > 0 && found[0].Session == l.Session.ID, next, err
	})
}

// Release gives the lock back.
func (l *Lock) Release() error {
	ok, err := l.Session.c.write(context.Background(), l.Key, lockFlags, "release", l.Session.ID, nil)
	if err == nil && !ok {
		return errors.New("Lock not held")
	}
	return err
}

// Clean removes the key of the lock.
func (l *Lock) Clean() error {
	found, _, err := l.Session.c.entries(context.Background(), l.Key, false, 0)
	if err != nil || len(found) == 0 {
		return err
	}
	if found[0].Session != "" {
		return ErrInUse
	}
	return l.Session.c.remove(found[0])
}

// remove removes a key if it is as it was.
func (c *Client) remove(e entry) error {
	unchanged := url.Values{"cas": {strconv.FormatUint(e.ModifyIndex, 10)}}
	ok, err := c.change(context.Background(), http.MethodDelete, e.Key, unchanged, nil)
	if err == nil && !ok {
		return ErrInUse
	}
	return err
}
