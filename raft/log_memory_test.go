package raft

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

// Many small entries leave an array with room for many large ones.
func TestEvictedEntriesAreFreed(t *testing.T) {
	t.Parallel()
	const cache, size = 1 << 20, 100_000
	l := newLog(InitialState{}, cache)
	l.entries = make([]Entry, 0, 1000)
	var values []weak.Pointer[byte]
	for range 100 {
		data := make([]byte, size)
		values = append(values, weak.Make(&data[0]))
		l.append(Entry{Index: l.last() + 1, Data: data})
		l.committed, l.applied, l.stable = l.last(), l.last(), l.last()
		l.evict()
	}
	runtime.GC()
	kept := 0
	for _, v := range values {
		if v.Value() != nil {
			kept++
		}
	}
	require.Len(t, l.entries, kept)
	require.Equal(t, cache/size, kept)
}
