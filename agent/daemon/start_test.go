package daemon

import (
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/internal/test/freeport"
	"concord/internal/test/tier"
)

func port(t *testing.T) int {
	p, err := freeport.Find()
	require.NoError(t, err)
	return p
}

// TestStartAmongBusyPeers starts agents while others send to their ports all the time. The agents also have messages to
// send from the first moment. Neither direction may begin before both ends of the agent know each other.
//
// It has no tests beside it: a program that one of them starts keeps a copy of closed sockets for a moment, and with it
// their ports.
func TestStartAmongBusyPeers(t *testing.T) {
	starts := tier.Size(50, 1000)
	p := []int{port(t), port(t), port(t)}
	loopback := netip.MustParseAddr("127.0.0.1")
	var over atomic.Bool
	done := make(chan struct{})
	go func() { // connections and datagrams as fast as they go
		defer close(done)
		for !over.Load() {
			for _, at := range p[:2] {
				addr := fmt.Sprint("127.0.0.1:", at)
				if c, err := net.Dial("tcp", addr); err == nil {
					c.Write([]byte("CNCD\x02\x04\x0b127.0.0.1:1"))
					c.Close()
				}
				if c, err := net.Dial("udp", addr); err == nil {
					c.Write([]byte("x"))
					c.Close()
				}
			}
		}
	}()
	defer func() {
		over.Store(true)
		<-done
	}()
	for i := range starts {
		cfg := Config{Bind: loopback, Advertise: loopback, BindLAN: loopback, ServerPort: p[0], SerfPort: p[1],
			SerfWANPort: -1, Log: hclog.NewNullLogger()}
		cfg.Node = node.Config{Name: "restless", Server: i%10 == 0, Bootstrap: i%10 == 0}
		cfg.LAN = Joining{Retry: []string{fmt.Sprint("127.0.0.1:", p[2])}, RetryInterval: time.Minute} // where nobody listens
		agent, err := Start(cfg)
		require.NoError(t, err)
		require.NoError(t, agent.Close())
	}
}
