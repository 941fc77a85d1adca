package busy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var a, b, c = record{"key", "a"}, record{"token", "b"}, record{"check", "c"}

// audited has seen a and b created, and then a changed and b deleted. Since its last audit it has created c, and
// deleted a.
func audited() *ledger {
	l := newLedger()
	for _, w := range []write{{a, created}, {b, created}, {a, changed}, {b, absent}} {
		l.acknowledge(w)
	}
	l.audited(0)
	l.acknowledge(write{c, created})
	l.acknowledge(write{a, absent})
	return &l
}

func TestOnlyARestoreExplainsAnEarlierState(t *testing.T) {
	t.Parallel()
	require.True(t, audited().explains(state{c: created}))
	for name, test := range map[string]struct {
		found    state
		restores int // that it takes; 0: none can explain it
	}{
		"the last write is lost":            {state{a: changed, c: created}, 1},
		"all is lost":                       {state{}, 1},
		"an earlier state":                  {state{a: created, b: created}, 1},
		"an earlier state and later writes": {state{b: created, c: created}, 1},
		"a gap in the later writes":         {state{a: created, c: created}, 2},
		"a value that was never written":    {state{c: changed}, 0},
		"a record that was never written":   {state{c: created, {"key", "d"}: created}, 0},
	} {
		require.False(t, audited().explains(test.found), name)
		for restores := range 3 {
			l := audited()
			if err := l.rewind(test.found, restores); test.restores == 0 || restores < test.restores {
				require.ErrorIs(t, err, ErrLost, "%s after %d restores", name, restores)
			} else {
				require.NoError(t, err, name)
				require.True(t, l.explains(test.found), name)
			}
		}
	}
}

func TestARestoreBringsBackOneStateOnce(t *testing.T) {
	t.Parallel()
	l := audited()
	l.audited(0)
	require.ErrorIs(t, l.rewind(state{a: created, c: created}, 1), ErrLost, "tables of two moments")
	l.audited(1)
	require.ErrorIs(t, l.rewind(state{a: created}, 1), ErrLost, "an audit has followed the restore")
}

func TestOnlyAFailedWriteMayComeLate(t *testing.T) {
	t.Parallel()
	l := audited()
	l.doubt(write{a, changed})
	require.True(t, l.explains(state{a: changed, c: created}))
	require.False(t, l.explains(state{a: created, c: created}))
	require.False(t, l.explains(state{a: changed}))
}

func TestARecordMayExpireOnlyAfterItsTTL(t *testing.T) {
	t.Parallel()
	l, key := newLedger(), record{expiringKeys, "k"}
	l.acknowledge(write{key, created})
	require.False(t, l.explains(state{}))
	l.expires[key] = time.Now().Add(-time.Second)
	require.True(t, l.explains(state{}))
	require.False(t, l.explains(state{key: changed}))
}
