package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/store"
)

// slow is a store on a disk that takes as long as a test wants.
type slow struct {
	store.Store
	begun, end chan struct{}
}

func (s *slow) Flush() error {
	s.begun <- struct{}{}
	<-s.end
	return s.Store.Flush()
}

type slowStores struct {
	memory
	st *slow
}

func (s slowStores) Open() (store.Store, error) { return s.st, nil }

// Entries are applied and read while the state is made durable. The durable state has those that were there before.
func TestAppliesDuringAFlush(t *testing.T) {
	t.Parallel()
	st, err := memory{}.Open()
	require.NoError(t, err)
	s := &slow{st, make(chan struct{}), make(chan struct{})}
	m, err := Open(slowStores{st: s})
	require.NoError(t, err)
	_, err = m.Apply(command(m, []byte{1}))
	require.NoError(t, err)
	flushed := make(chan Applied)
	end := m.Flush()
	go func() {
		a, err := end()
		if err != nil {
			t.Error(err)
		}
		flushed <- a
	}()
	<-s.begun
	_, err = m.Apply(command(m, []byte{1}))
	require.NoError(t, err)
	require.EqualValues(t, 2, m.Index())
	require.Zero(t, port(t, m))
	s.end <- struct{}{}
	require.EqualValues(t, 1, (<-flushed).Index)
	go func() { <-s.begun; s.end <- struct{}{} }()
	require.NoError(t, m.Close())
}
