package runner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMailbox(t *testing.T) {
	t.Parallel()
	m := newMailbox[int](2)
	require.Empty(t, m.ready)
	require.True(t, m.put(1))
	require.True(t, m.offer(2))
	require.False(t, m.offer(3), "it is full")
	require.True(t, m.force(4), "what was asked for comes in")
	<-m.ready
	require.Empty(t, m.ready, "one token stands for all")
	done := make(chan bool)
	go func() { done <- m.put(5) }()
	require.Equal(t, []int{1, 2, 4}, m.take())
	require.True(t, <-done, "put waits for space")
	<-m.ready
	require.Equal(t, []int{5}, m.take())

	require.True(t, m.put(6, 7))
	go func() { done <- m.put(8) }()
	m.close()
	require.False(t, <-done, "a closed one takes nothing")
	require.False(t, m.offer(9))
	require.False(t, m.force(10))
	<-m.ready
	require.Equal(t, []int{6, 7}, m.take(), "what came before is still there")
}
