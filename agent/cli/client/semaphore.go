package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
)

// Semaphore lets a number of clients in at the same time. Each has a key of its own below the prefix, which ends with
// its session. The key of the semaphore lists those that are in.
type Semaphore struct {
	Session *Session
	Prefix  string
	Limit   int
	Retries int // how many errors in a row leave open whether the place is lost
}

// places is the value of a semaphore's key.
type places struct {
	Limit   int
	Holders map[string]bool

	contending bool // whether this client still has its own key, without which others disregard its place
}

func (s *Semaphore) key() string { return path.Join(s.Prefix, ".lock") }
func (s *Semaphore) own() string { return path.Join(s.Prefix, s.Session.ID) }

// look reads the semaphore: who is in, and the index to change it at. Clients whose session has ended are out.
func (s *Semaphore) look(ctx context.Context, index uint64) (in places, modified, next uint64, err error) {
	all, next, err := s.Session.c.entries(ctx, path.Clean(s.Prefix)+"/", true, index)
	if err != nil {
		return in, 0, 0, err
	}
	in = places{Limit: s.Limit, Holders: map[string]bool{}}
	if i := slices.IndexFunc(all, func(e entry) bool { return e.Key == s.key() }); i >= 0 {
		if all[i].Flags != semaphoreFlags {
			return in, 0, 0, errSemaphoreUse
		}
		if err := json.Unmarshal(all[i].Value, &in); err != nil {
			return in, 0, 0, fmt.Errorf("lock decoding failed: %w", err)
		}
		modified = all[i].ModifyIndex
	}
	live := map[string]bool{}
	for _, e := range all {
		in.contending = in.contending || e.Session == s.Session.ID
		if e.Session != "" && in.Holders[e.Session] {
			live[e.Session] = true
		}
	}
	in.Holders = live
	return in, modified, next, nil
}

// store writes who is in, if the key is as it was.
func (s *Semaphore) store(ctx context.Context, in places, modified uint64) (bool, error) {
	value, err := json.Marshal(in)
	if err != nil {
		return false, err
	}
	return s.Session.c.write(ctx, s.key(), semaphoreFlags, "cas", strconv.FormatUint(modified, 10), value)
}

// Acquire waits until there is a place for this client, or ctx ends.
func (s *Semaphore) Acquire(ctx context.Context) error { return s.Session.acquire(ctx, s.take) }

func (s *Semaphore) take(waiting, attempt context.Context) error {
	if ok, err := s.Session.hold(attempt, s.own(), semaphoreFlags); err != nil || !ok {
		return fmt.Errorf("failed to make contender entry: %w", cmp.Or(err, ErrInUse))
	}
	for read, index := attempt, uint64(0); ; {
		in, modified, next, err := s.look(read, index)
		switch {
		case err != nil:
			return err
		case in.Limit != s.Limit:
			return fmt.Errorf("semaphore limit conflict (lock: %d, local: %d)", in.Limit, s.Limit)
		case !in.contending:
			return errors.New("the contender entry is gone: it was deleted, or its session was invalidated")
		case in.Holders[s.Session.ID]:
			return nil
		case len(in.Holders) >= in.Limit:
			read, index = waiting, next
			continue
		}
		in.Holders[s.Session.ID] = true
		if _, err := s.store(attempt, in, modified); err != nil {
			return err
		}
		// Only the next read tells, because the write succeeds even if the session has just been invalidated.
		read, index = attempt, 0
	}
}

// Watch returns why the holder must stop working, or nil when ctx ends.
func (s *Semaphore) Watch(ctx context.Context) error {
	return s.Session.watch(ctx, s.Retries, func(ctx context.Context, index uint64) (bool, uint64, error) {
		in, _, next, err := s.look(ctx, index)
		return in.Holders[s.Session.ID], next, err
	})
}

// Release gives the place back.
func (s *Semaphore) Release() error {
	for {
		in, modified, _, err := s.look(context.Background(), 0)
		if err != nil {
			return err
		}
		if !in.Holders[s.Session.ID] {
			return errors.New("Semaphore not held")
		}
		delete(in.Holders, s.Session.ID)
		if ok, err := s.store(context.Background(), in, modified); err != nil {
			return err
		} else if ok {
			_, err := s.Session.c.Do(http.MethodDelete, "/v1/kv/"+s.own(), nil, nil)
			return err
		}
	}
}

// Clean removes the key of the semaphore.
func (s *Semaphore) Clean() error {
	in, modified, _, err := s.look(context.Background(), 0)
	if err != nil || modified == 0 {
		return err
	}
	if len(in.Holders) > 0 {
		return ErrInUse
	}
	return s.Session.c.remove(entry{Key: s.key(), ModifyIndex: modified})
}
