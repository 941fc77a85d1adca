package main

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"concord/replica"
)

// machine makes the calls that a server would.
type machine struct {
	replica.Durable
	t    *testing.T
	dir  string
	last uint64
}

func newMachine(t *testing.T) *machine {
	m := &machine{Durable: &queue{}, t: t, dir: t.TempDir()}
	m.open()
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	return m
}

func (m *machine) open() {
	var err error
	m.last, err = m.Open(m.dir)
	require.NoError(m.t, err)
}

func (m *machine) restart() {
	require.NoError(m.t, m.Close())
	m.open()
}

func (m *machine) apply(commands ...string) (results []string) {
	for _, command := range commands {
		m.last++
		results = append(results, string(m.Apply(m.last, []byte(command))))
	}
	return results
}

func (m *machine) batch(commands ...string) []string {
	results := m.apply(commands...)
	require.NoError(m.t, m.EndBatch(m.last))
	return results
}

func written(t *testing.T, s io.WriterTo) *bytes.Buffer {
	defer s.(replica.View).ReleaseView()
	var b bytes.Buffer
	_, err := s.WriteTo(&b)
	require.NoError(t, err)
	return &b
}

// Each server cuts the log into batches in its own way.
func TestResultsDoNotDependOnBatches(t *testing.T) {
	t.Parallel()
	const (
		malformed = refused + "the command is malformed: a payload has 1 byte to 64 KiB, and a lease is a number"
		noJob     = refused + "no job is ready"
		noLease   = refused + "there is no such lease: it has expired, or its job is done"
	)
	var commands, want []string
	for _, step := range [][2]string{
		{"put a", "1"}, {"put b c", "2"}, {"put d", "3"}, {"take", "4 1 a"}, {"take", "5 2 b c"}, {"take", "6 3 d"},
		{"take", noJob}, {"done 4", ""}, {"done 4", noLease}, {"expire 5", ""}, {"expire 5", ""}, {"done 5", noLease},
		{"take", "13 2 b c"}, {"take", noJob}, {"done 6", ""},
		{"", malformed}, {"put", malformed}, {"put ", malformed}, {"put " + strings.Repeat("x", maxPayload+1), malformed},
		{"take 1", malformed}, {"done", malformed}, {"done -1", malformed}, {"expire x", malformed}, {"\xff", malformed},
		{"done 13", ""}, {"expire 99", ""}, {"take", noJob},
	} {
		commands, want = append(commands, step[0]), append(want, step[1])
	}
	require.Equal(t, want, newMachine(t).batch(commands...))
	m := newMachine(t)
	for i, command := range commands {
		require.Equal(t, want[i:i+1], m.batch(command), command)
		m.restart()
		require.EqualValues(t, i+1, m.last)
	}
}

func TestFailedBatchLeavesNothing(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	q := m.Durable.(*queue)
	m.batch("put a")

	m.apply("take")
	q.update(func(*bolt.Tx) error { return io.ErrShortWrite })
	m.apply("put b")
	require.ErrorIs(t, m.EndBatch(m.last), io.ErrShortWrite)
	m.restart()

	q.db.MaxSize = maxPayload
	m.apply("take", "put "+strings.Repeat("x", maxPayload))
	require.ErrorIs(t, m.EndBatch(m.last), bolterrors.ErrMaxSizeReached)
	m.restart()
	require.Equal(t, []string{"2 1 a", refused + "no job is ready"}, m.batch("take", "take"))
}

// A write that had to remap the file would wait for this goroutine.
func TestFileGrowsBesideASnapshot(t *testing.T) {
	t.Parallel()
	from, to := newMachine(t), newMachine(t)
	from.batch("put a")
	s := from.Snapshot()
	for range 20 {
		from.batch("take", "put "+strings.Repeat("x", maxPayload))
	}
	to.batch("put b", "put c")
	require.NoError(t, to.Restore(written(t, s)))
	require.NoError(t, to.EndBatch(1))
	to.restart()
	require.Equal(t, []string{"2 1 a", refused + "no job is ready"}, to.batch("take", "take"))
}

func TestFailedRestoreKeepsTheState(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	empty := written(t, m.Snapshot())
	m.batch("put a")
	require.ErrorIs(t, m.Restore(io.MultiReader(empty, iotest.ErrReader(io.ErrClosedPipe))), io.ErrClosedPipe)
	require.ErrorIs(t, m.Restore(strings.NewReader("the snapshot of another program")), bolterrors.ErrInvalid)
	m.restart()
	require.Equal(t, []string{"2 1 a"}, m.batch("take"))
	left, err := os.ReadDir(m.dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
}
