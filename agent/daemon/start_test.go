package daemon

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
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

// A server whose port strangers can reach says so at each start, unless they would need the gossip key.
func TestWarningOfStrangers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		bind, key string
		lenient   bool
		warns     bool
	}{{"127.0.0.1", "", false, false}, {"0.0.0.0", "", false, true}, {"0.0.0.0", keyA, false, false}, {"0.0.0.0", keyA,
		true, true}} {
		var log bytes.Buffer
		loopback := netip.MustParseAddr("127.0.0.1")
		cfg := Config{Bind: netip.MustParseAddr(c.bind), Advertise: loopback, BindLAN: loopback, ServerPort: port(t),
			SerfPort: port(t), SerfWANPort: -1,
			EncryptKey: c.key,
			Log:        hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &sync.Mutex{}})}
		cfg.Node = node.Config{Name: "own", Server: true}
		cfg.Node.LAN.AcceptPlaintext = c.lenient
		agent, err := Start(cfg)
		require.NoError(t, err)
		require.NoError(t, agent.Close())
		require.Equal(t, c.warns, strings.Contains(log.String(), "the server port is unauthenticated"), "%+v: %s", c, &log)
	}
}
