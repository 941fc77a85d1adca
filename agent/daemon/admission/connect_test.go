package admission

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

var errUnresolved = errors.New("no such host")

func partly(addrs ...string) func(context.Context) ([]string, error) {
	return func(context.Context) ([]string, error) { return addrs, errUnresolved }
}

func TestPartOfTheListFoundsNoCluster(t *testing.T) {
	t.Parallel()
	waiting := func(cfg Config) *entry {
		e := &entry{Config: cfg, id: cfg.Node, followers: map[string]bool{}, came: make(chan struct{}, 1)}
		stop, err := e.listen(t.Context())
		require.NoError(t, err)
		t.Cleanup(stop)
		return e
	}
	staysOut := func(e *entry, addrs ...string) {
		e.Join = partly(addrs...)
		for range 2 {
			m, err := e.round(t.Context())
			require.Nil(t, m)
			require.ErrorIs(t, err, errUnresolved)
		}
	}
	only := waiting(newCrew(t, 1).config(0))
	staysOut(only)
	staysOut(only, only.Listen)

	c := newCrew(t, 2)
	first := waiting(c.config(0))
	staysOut(waiting(c.config(1)), c.addrs...)
	require.Empty(t, first.followers)
}

// The live address is asked first, although it comes later in the list.
func TestSilentAddressHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	silent := listener(t, "127.0.0.1:0", func(c net.Conn) { io.Copy(io.Discard, c) })
	live, _ := keeper(t)
	for c := range connectEach(t.Context(), nil, []string{silent, live}) {
		require.Equal(t, live, c.addr)
		require.NoError(t, c.conn.Close())
		return
	}
	t.Fatal("no connection")
}

func TestSavedAddressCountsOnlyWithTheOwnCA(t *testing.T) {
	t.Parallel()
	own, authority := keeper(t)
	other, _ := keeper(t)
	r := renewal("known", "secret")
	r.Member.Authority = authority
	_, from, err := r.Ask(t.Context(), nil, other, own)
	require.NoError(t, err)
	require.Equal(t, own, from)
	for _, r := range []*Renewal{r, renewal("unknown", "secret")} {
		_, _, err = r.Ask(t.Context(), nil, other)
		require.ErrorIs(t, err, errFormer)
		require.NotErrorIs(t, err, ErrUnknown)
	}
}
