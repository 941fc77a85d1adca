package raftfsm_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"concord/replica"
	"concord/replica/raftfsm"
	"concord/transport/memory"
)

// stub is an FSM and its snapshot. It does what its fields say, and notes its calls.
type stub struct {
	response                any
	persist                 func(raft.SnapshotSink) error
	snapshotErr, restoreErr error

	entries  []raft.Log
	restored []string
	released int
}

func (s *stub) Apply(entry *raft.Log) any {
	s.entries = append(s.entries, *entry)
	return s.response
}

func (s *stub) Snapshot() (raft.FSMSnapshot, error) {
	if s.persist == nil {
		return nil, s.snapshotErr
	}
	return s, s.snapshotErr
}

func (s *stub) Persist(sink raft.SnapshotSink) error { return s.persist(sink) }
func (s *stub) Release()                             { s.released++ }

func (s *stub) Restore(r io.ReadCloser) error {
	state, err := io.ReadAll(r)
	s.restored = append(s.restored, string(state))
	return errors.Join(err, r.Close(), s.restoreErr)
}

// steps returns a Persist that calls the sink as its letters say, ignores all errors, and fails at an f.
func steps(letters string) func(raft.SnapshotSink) error {
	return func(sink raft.SnapshotSink) error {
		for _, letter := range letters {
			switch letter {
			case 'w':
				_, _ = io.WriteString(sink, "state")
			case 'c':
				_ = sink.Close()
			case 'x':
				_ = sink.Cancel()
			case 'f':
				return errStub
			}
		}
		return nil
	}
}

var errStub = errors.New("the stub has failed")

func save(t *testing.T, m replica.StateMachine) *bytes.Buffer {
	t.Helper()
	saved := new(bytes.Buffer)
	n, err := m.Snapshot().WriteTo(saved)
	check(t, err)
	equal(t, "bytes written", int(n), saved.Len())
	return saved
}

func TestEntries(t *testing.T) {
	t.Parallel()
	m := raftfsm.New(&stub{}, raftfsm.Options{})
	m.Apply(1, []byte("x"))
	equal(t, "entries", m.FSM.entries, []raft.Log{{Index: 1, Term: 1, Type: raft.LogCommand, Data: []byte("x")}})
}

func TestImportedIndexAndTermReachOtherServers(t *testing.T) {
	t.Parallel()
	options, meta := raftfsm.Options{SkipEmpty: true}, &raft.SnapshotMeta{Index: 900, Term: 7}
	first, other := raftfsm.New(&stub{persist: steps("wc")}, options), raftfsm.New(&stub{}, options)
	mentions(t, first.Import(nil, nil), "both results")
	check(t, first.Import(meta, strings.NewReader("old")))
	equal(t, "imported", first.FSM.restored, []string{"old"})
	check(t, other.Restore(save(t, first)))
	equal(t, "restored", other.FSM.restored, []string{"state"})
	other.Apply(1, nil)
	equal(t, "entries", other.FSM.entries, []raft.Log{{Index: 901, Term: 7}})
	mentions(t, other.Import(meta, strings.NewReader("old")), "on a new machine")
}

type batching struct {
	stub
	responses []any
}

func (b *batching) ApplyBatch([]*raft.Log) []any { return b.responses }

func TestBatchingFSMGetsOnlyBatches(t *testing.T) {
	t.Parallel()
	fsm := &batching{responses: []any{7}}
	m := raftfsm.New[raft.FSM](fsm, raftfsm.Options{})
	n, err := raftfsm.Response[int](m.Apply(1, nil), nil)
	check(t, err)
	equal(t, "the response", n, 7)
	equal(t, "calls of Apply", len(fsm.entries), 0)
	fsm.responses = nil
	_, err = raftfsm.Response[int](m.Apply(2, nil), nil)
	mentions(t, err, "one response for each entry")
}

func TestSink(t *testing.T) {
	t.Parallel()
	for letters, want := range map[string]string{
		"w": "", "wc": "", "wcc": "", "wcx": "",
		"wx": "cancelled", "wxc": "cancelled", "wcw": "after closing",
		"wf": errStub.Error(), "wxf": errStub.Error(), "wcf": errStub.Error(),
	} {
		t.Run(letters, func(t *testing.T) {
			m := raftfsm.New(&stub{persist: steps(letters)}, raftfsm.Options{})
			if want == "" {
				check(t, m.Restore(save(t, m)))
				equal(t, "restored", m.FSM.restored, []string{"state"})
			} else {
				_, err := m.Snapshot().WriteTo(io.Discard)
				mentions(t, err, want)
			}
			equal(t, "releases", m.FSM.released, 1)
		})
	}
}

// disk takes so many bytes, fails once, and then has room again.
type disk struct{ room int }

var errFull = errors.New("the disk is full")

func (d *disk) Write(p []byte) (int, error) {
	if d.room -= len(p); d.room < 0 {
		d.room = 1 << 20
		return 0, errFull
	}
	return len(p), nil
}

func TestIgnoredErrorOfTheDiskFailsTheSnapshot(t *testing.T) {
	t.Parallel()
	m := raftfsm.New(&stub{persist: steps("wwc")}, raftfsm.Options{})
	size := save(t, m).Len()
	for room := range size {
		_, err := m.Snapshot().WriteTo(&disk{room})
		if !errors.Is(err, errFull) || strings.Contains(err.Error(), "SkipEmpty") {
			t.Fatalf("with room for %d bytes: %v", room, err)
		}
	}
	equal(t, "releases", m.FSM.released, size+1)
}

func TestReleaseReachesTheFSMOnce(t *testing.T) {
	t.Parallel()
	for _, written := range []bool{false, true} {
		m := raftfsm.New(&stub{persist: steps("wc")}, raftfsm.Options{})
		snapshot := m.Snapshot()
		if written {
			_, err := snapshot.WriteTo(io.Discard)
			check(t, err)
		}
		for range 2 {
			snapshot.(replica.View).ReleaseView()
		}
		_, err := snapshot.WriteTo(io.Discard)
		mentions(t, err, "take a new one")
		equal(t, "releases", m.FSM.released, 1)
	}
}

func TestFailedSnapshotIsNotReleased(t *testing.T) {
	t.Parallel()
	for want, fsm := range map[string]*stub{
		"Snapshot failed: " + errStub.Error():                  {persist: steps("wc"), snapshotErr: errStub},
		"Snapshot returned nil, but a replica needs snapshots": {},
	} {
		m := raftfsm.New(fsm, raftfsm.Options{})
		m.Apply(1, nil)
		_, err := m.Snapshot().WriteTo(io.Discard)
		equal(t, "the error", fmt.Sprint(err), "raftfsm: the FSM's "+want)
		equal(t, "releases", fsm.released, 0)
	}
}

func TestRestoreRefusesOtherSnapshots(t *testing.T) {
	t.Parallel()
	m := raftfsm.New(&stub{}, raftfsm.Options{})
	mentions(t, m.Restore(strings.NewReader("raftfsm")), "header")
	mentions(t, m.Restore(strings.NewReader(strings.Repeat("of hashicorp/raft", 9))), "to Import")
	equal(t, "restores", len(m.FSM.restored), 0)
}

// A user may fill the FSM before the cluster is formed, and the machine cannot see that.
func TestFirstSnapshotHasWhatTheFSMHeld(t *testing.T) {
	t.Parallel()
	first, other := newBank(), newBank()
	first.books.Balances["ann"] = 5
	saved := save(t, raftfsm.New(first, raftfsm.Options{}))
	m := raftfsm.New(other, raftfsm.Options{SkipEmpty: true})
	check(t, m.Restore(saved))
	third := raftfsm.New(newBank(), raftfsm.Options{SkipEmpty: true})
	check(t, third.Restore(save(t, m)))
	equal(t, "balances", third.FSM.balances(), map[string]int{"ann": 5})
}

func TestSkipEmptyCannotEmptyAMachine(t *testing.T) {
	t.Parallel()
	m := raftfsm.New(&stub{}, raftfsm.Options{SkipEmpty: true})
	empty := save(t, m).String()
	m.Apply(1, nil)
	mentions(t, m.Restore(strings.NewReader(empty)), "a new machine")
	check(t, raftfsm.New(&stub{}, raftfsm.Options{SkipEmpty: true}).Restore(strings.NewReader(empty)))
}

// applyOnce starts a server, applies a command, and returns why that failed.
func applyOnce(t *testing.T, dir string, m replica.StateMachine) error {
	r, err := replica.Start(replica.Config{Machine: m, Dir: dir, Transport: memory.New().Endpoint("a"),
		Peers: []string{"a"}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = r.Apply(ctx, nil)
	return errors.Join(err, r.Close(), r.Wait())
}

func TestSkipEmptyIsTheRemedyForAnEmptyState(t *testing.T) {
	t.Parallel()
	for name, broken := range map[string]stub{
		"Snapshot": {snapshotErr: errStub},
		"Persist":  {persist: steps("f")},
		"Restore":  {persist: steps("c"), restoreErr: errStub},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := applyOnce(t, t.TempDir(), raftfsm.New(new(broken), raftfsm.Options{}))
			mentions(t, err, name+" failed: "+errStub.Error())
			mentions(t, err, "set Options.SkipEmpty and use new folders")
			dir := t.TempDir()
			for commands := 1; commands <= 2; commands++ {
				m := raftfsm.New(new(broken), raftfsm.Options{SkipEmpty: true})
				check(t, applyOnce(t, dir, m))
				equal(t, "commands", len(m.FSM.entries), commands)
			}
		})
	}
}
