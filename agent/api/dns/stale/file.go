package stale

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"concord/catalog"
	"concord/internal/sys/durable"
	"concord/internal/sys/sleep"
	"concord/internal/text/checksum"
)

const (
	version = 1
	maxFile = 2 * maxProven // bytes
	// nextSuffix ends the name of the file until it replaces the last one.
	nextSuffix = ".next"

	// The file is written settle after a change, and then not for a pause, which grows with its size.
	settle       = time.Second
	pause        = 4 * time.Second
	pausePerByte = time.Microsecond
	// refresh is how often it is written without a change: for the ages, and to notice a clock that goes back.
	refresh = time.Minute
)

// file has the proven answers, the least recently confirmed first.
type file struct {
	Version int
	// Owner is a hash of the datacenter, the cluster and the token that the answers are for.
	Owner   string
	Written time.Time
	Epochs  map[string]catalog.Epoch // by datacenter
	Answers []saved
}

type saved struct {
	Datacenter    []byte        `json:",omitempty"`
	Key, Untagged []byte        `json:",omitempty"`
	Data          []byte        `json:",omitempty"`
	Age           time.Duration // when the file was written
	Ends          time.Time     `json:",omitzero"`
}

func (s *Store) owner() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "stale answers %q %q %q", s.opts.Datacenter, s.cluster, s.token))
	return hex.EncodeToString(sum[:])
}

// openFile loads the file, and keeps it up to date until stop is called.
func (s *Store) openFile() (stop func()) {
	if s.opts.Path == "" {
		return func() {}
	}
	for _, suffix := range []string{nextSuffix, nextSuffix + durable.TempSuffix} {
		_ = os.Remove(s.opts.Path + suffix) // a crash may have left it, with answers that were dropped since
	}
	if err := s.load(time.Now()); err != nil {
		s.opts.Log.Warn("dns: ignored the file of stale answers; new answers will replace it", "path", s.opts.Path,
			"error", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.keepSaving(ctx)
	}()
	return func() {
		cancel()
		<-stopped
	}
}

func (s *Store) load(now time.Time) error {
	if s.limit == 0 {
		return nil
	}
	f, err := readFile(s.opts.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case f.Owner != s.owner():
		return errors.New("it is for another DNS token, cluster or datacenter")
	case now.Before(f.Written):
		return fmt.Errorf("the clock has gone back since it was written at %s, so the age of its answers is unknown",
			f.Written.Format(time.RFC3339))
	}
	s.datacenters[""].epoch = f.Epochs[""]
	away := now.Sub(f.Written)
	for _, a := range f.Answers {
		if a.Age >= s.limit-away {
			continue
		}
		p := place{string(a.Datacenter), string(a.Key)}
		e := s.find(p)
		if e == nil {
			e = s.add(p, string(a.Untagged), f.Epochs[p.dc])
		}
		e.confirmed, e.ends = now.Add(-away-a.Age), a.Ends
		s.shelve(e, a.Data, &s.proven)
	}
	return nil
}

func readFile(path string) (f file, err error) {
	in, err := os.Open(path)
	if err != nil {
		return f, err
	}
	defer in.Close()
	sealed, err := io.ReadAll(io.LimitReader(in, maxFile))
	if err != nil {
		return f, err
	}
	text, err := checksum.Open(sealed)
	if err != nil || len(text) == len(sealed) {
		return f, errors.New("it is damaged")
	}
	if err = json.Unmarshal(text, &f); f.Version != version {
		return f, fmt.Errorf("it has the format %d, and this release reads only %d", f.Version, version)
	}
	return f, err
}

// keepSaving writes the file now and then, and a last time when ctx ends.
func (s *Store) keepSaving(ctx context.Context) {
	failing := false
	for {
		last := ctx.Err() != nil
		size, again, err := s.save()
		if err != nil && !failing {
			s.opts.Log.Warn("dns: failed to save the stale answers, so a restart may lose them", "error", err)
		}
		if failing = err != nil; last {
			return
		}
		if size > 0 {
			sleep.For(ctx, pause+time.Duration(size)*pausePerByte)
		}
		select {
		case <-s.changed:
			sleep.For(ctx, settle)
		case <-time.After(again):
		case <-ctx.Done():
		}
	}
}

// save writes the file, and tells its size and when it is due again. Without answers there is no file. If it cannot be
// written, the old one is removed, because it may have answers that were dropped.
func (s *Store) save() (size int, again time.Duration, err error) {
	f, limit, revocations := s.snapshot()
	if again = refresh; limit > 0 {
		again = min(refresh, max(limit/4, settle))
	}
	if len(f.Answers) > 0 {
		text, _ := json.Marshal(f) // never fails
		if err = s.replaceFile(checksum.Append(text), revocations); err == nil {
			return len(text), again, nil
		}
	}
	if failed := os.Remove(s.opts.Path); !errors.Is(failed, fs.ErrNotExist) {
		err = errors.Join(err, failed)
	}
	return 0, again, err
}

// revokeFile removes the file at once, so that a crash cannot bring back answers that were taken back. The store is
// locked. The next save writes the other answers again, and reports a file that cannot be removed.
func (s *Store) revokeFile() {
	if s.revocations++; s.opts.Path != "" {
		_ = os.Remove(s.opts.Path)
	}
}

// replaceFile writes the file, unless it was revoked since the snapshot that the data is from.
func (s *Store) replaceFile(data []byte, revocations int) error {
	next := s.opts.Path + nextSuffix
	err := durable.Replace(next, data, true)
	if err != nil {
		return err
	}
	defer os.Remove(next)
	s.mu.Lock()
	if s.revocations == revocations {
		err = os.Rename(next, s.opts.Path)
	}
	s.mu.Unlock()
	return errors.Join(err, durable.SyncDir(filepath.Dir(s.opts.Path)))
}

func (s *Store) snapshot() (_ *file, limit time.Duration, revocations int) {
	s.lockChecked()
	defer s.mu.Unlock()
	select {
	case <-s.changed:
	default:
	}
	now := time.Now()
	f := &file{Version: version, Owner: s.owner(), Written: now, Epochs: map[string]catalog.Epoch{}}
	f.Epochs[""] = s.datacenters[""].epoch
	for at := s.proven.Back(); at != nil; at = at.Prev() {
		if e := at.Value.(*entry); e.lasts(s.limit, now) {
			f.Epochs[e.dc] = s.datacenters[e.dc].epoch
			f.Answers = append(f.Answers, saved{[]byte(e.dc), []byte(e.key), []byte(e.untagged), e.data, e.age(now),
				e.ends})
		}
	}
	return f, s.limit, s.revocations
}
