package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// tally is a durable machine. It counts commands, and separately those of its leaders.
type tally struct {
	all, led int
	ended    int // all, as of the last batch
	path     string
	mistake  string
	open     *atomic.Int64 // machines and snapshots
}

func (m *tally) Open(dir string) (last uint64, err error) {
	m.path = filepath.Join(dir, "tally")
	m.open.Add(1)
	p, err := os.ReadFile(m.path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	_, err = fmt.Sscan(string(p), &last, &m.all, &m.led)
	m.ended = m.all
	return last, err
}

func (m *tally) Apply(_ uint64, command []byte) []byte {
	m.all++
	m.led += len(command)
	return fmt.Append(nil, m.all, m.led)
}

func (m *tally) EndBatch(last uint64) error {
	led := m.led
	m.ended = m.all
	switch {
	case m.mistake == "forgets a field":
		led = 0
	case m.mistake == "forgets its index":
		last = 0
	case m.mistake == "fails" && last > 3:
		return errors.New("the database is corrupt")
	}
	return os.WriteFile(m.path, fmt.Appendln(nil, last, m.all, led), 0o600)
}

func (m *tally) Sync() error { return nil }

func (m *tally) Close() error {
	m.open.Add(-1)
	return nil
}

type tallyView struct {
	*strings.Reader
	open *atomic.Int64
}

func (v tallyView) ReleaseView() { v.open.Add(-1) }

func (m *tally) Snapshot() io.WriterTo {
	m.open.Add(1)
	return tallyView{strings.NewReader(fmt.Sprint(m.all, m.led)), m.open}
}

func (m *tally) Restore(r io.Reader) error {
	_, err := fmt.Fscan(r, &m.all, &m.led)
	return err
}

func tallies(mistake string, open *atomic.Int64) *System {
	return Machine(func() *tally { return &tally{mistake: mistake, open: open} }, Operations[*tally]{
		"add": func(c Client[*tally]) (any, error) { return c.Replica.Apply(c, nil) },
		"get": func(c Client[*tally]) (n any, err error) {
			err = c.Replica.Read(c, func() { n = c.Machine.all })
			return n, err
		},
		"lead": func(c Client[*tally]) (any, error) {
			return nil, c.Lead(func(ctx context.Context, term uint64) error {
				_, err := c.Replica.ApplyIn(ctx, term, []byte("!"))
				return err
			})
		},
	})
}

func TestDurableMachineHolds(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	var open atomic.Int64
	s := tallies("", &open)
	s.Invariant = func(nodes []Node) error {
		for _, n := range nodes {
			if m, up := n.State.(*tally); up && m.ended != int(n.Commands) {
				return fmt.Errorf("%s is in the middle of a batch", n.Addr)
			}
		}
		return nil
	}
	total := statsOf(t, s, tier.Size[uint64](6, 300))
	require.Positive(t, total.Faults["crash"])
	require.Zero(t, total.Unchecked)
	require.Zero(t, open.Load(), "each machine is closed, and each snapshot released")
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestMistakesOfDurableMachinesAreFound(t *testing.T) {
	t.Parallel()
	for mistake, want := range map[string]string{
		"forgets a field":   "files lack a part of the state",
		"forgets its index": "Open returned 0 after 1 commands",
		"fails":             "the database is corrupt",
	} {
		require.ErrorContains(t, firstFailure(t, tallies(mistake, new(atomic.Int64))).Violation, want)
	}
}

func TestExplorerRefusesDurableMachines(t *testing.T) {
	t.Parallel()
	_, err := tallies("", new(atomic.Int64)).Explore(t.Context(), Bounds{Clients: [][]Request{{{At: "a", Text: "add"}}}})
	require.ErrorContains(t, err, "use Test")
}
