package runner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
)

// The request of a read's round is made after the read arrived, and serves all reads that came before it.
func TestRoundBeginsAfterItsReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		asked := make(chan chan result, 3)
		rs := &rounds{ask: func() result {
			reply := make(chan result)
			asked <- reply
			return <-reply
		}}
		begun := time.Now()
		first := rs.join()
		firstReply := <-asked
		second := rs.join()
		require.NotSame(t, first, second, "the quorum may have answered the first round already")
		synctest.Wait()
		require.Same(t, second, rs.join())
		require.Empty(t, asked)

		confirmed := result{resp: &wire.Response{}}
		firstReply <- confirmed
		secondReply := <-asked
		require.Equal(t, confirmed, first.result)
		require.Zero(t, second.result)
		require.Zero(t, time.Since(begun))

		third := rs.join()
		(<-asked) <- confirmed
		<-third.done
		require.Equal(t, roundPatience, time.Since(begun), "a round that hangs does not hold up the next one")
		secondReply <- confirmed
	})
}
