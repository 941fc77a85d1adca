package stream

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"concord/transport"
)

func TestOnlyRaftPeersSkipTheQueueOfHandshakes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tr, err := New(Config{})
		require.NoError(t, err)
		defer tr.Close()
		tr.noteRaftHost(key{addr: "10.0.0.1:8300", class: transport.Raft})
		tr.noteRaftHost(key{addr: "10.0.0.2:8300", class: transport.RPC})
		for range cap(tr.handshakes) {
			tr.handshakes <- struct{}{} // a crowd is passing
		}
		passed := make(chan string, 2)
		for _, host := range []string{"10.0.0.2", "10.0.0.1"} {
			go func() { tr.awaitTurn(&conn{from: netip.MustParseAddr(host)}); passed <- host }()
		}
		synctest.Wait()
		require.Len(t, passed, 1)
		require.Equal(t, "10.0.0.1", <-passed)
		<-tr.handshakes
		require.Equal(t, "10.0.0.2", <-passed)
	})
}
