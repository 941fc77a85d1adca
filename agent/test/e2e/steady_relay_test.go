//go:build system && linux

package e2e

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// relayDelay holds up what proxies send to their agent. A state that lasts until a proxy's next request then lasts
	// long enough for a call to meet it.
	relayDelay = callPace
	// keepAliveSize is the most bytes that the keep-alive of a connection sends at once.
	keepAliveSize = 32
	// relayBacklog bounds the reads that wait for their delay.
	relayBacklog = 256
)

// controlRelay stands between the proxies and their agent. It tells when they last talked, and can separate them.
type controlRelay struct {
	address string
	last    atomic.Int64 // in Unix nanoseconds

	mu     sync.Mutex
	broken bool
	conns  []net.Conn
}

func startControlRelay(t *testing.T, agent string) *controlRelay {
	l, err := net.Listen("tcp", freeAddress(t))
	require.NoError(t, err)
	r := &controlRelay{address: l.Addr().String()}
	t.Cleanup(func() {
		l.Close()
		r.setBroken(true)
	})
	go func() {
		for {
			proxy, err := l.Accept()
			if err != nil {
				return
			}
			r.connect(proxy, agent)
		}
	}()
	return r
}

func (r *controlRelay) connect(proxy net.Conn, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.broken {
		if agent, err := net.Dial("tcp", address); err == nil {
			r.conns = append(r.conns, proxy, agent)
			go r.forward(agent, proxy, relayDelay)
			go r.forward(proxy, agent, 0)
			return
		}
	}
	proxy.Close()
}

func (r *controlRelay) forward(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, relayBacklog)
	defer close(chunks)
	go func() {
		defer to.Close()
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			to.Write(c.data) // the other direction notices a failure
		}
	}()
	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if n > keepAliveSize {
			r.touch()
		}
		chunks <- chunk{append([]byte(nil), buffer[:n]...), time.Now().Add(delay)}
	}
}

// setBroken closes all connections and refuses new ones, or ends that.
func (r *controlRelay) setBroken(broken bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken = broken; broken {
		for _, c := range r.conns {
			c.Close()
		}
		r.conns = nil
	}
}

// touch counts as an exchange.
func (r *controlRelay) touch() { r.last.Store(time.Now().UnixNano()) }

// silent tells that no exchange is going on.
func (r *controlRelay) silent() bool { return time.Since(time.Unix(0, r.last.Load())) > 2*relayDelay }
