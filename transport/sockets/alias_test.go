package sockets_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport"
	"concord/transport/network"
	"concord/transport/sockets"
)

// misled is a network on which every name leads to one endpoint.
type misled struct {
	network.Network
	to    atomic.Pointer[sockets.Endpoint]
	dials atomic.Int32
	down  atomic.Pointer[func()] // if set, it runs in place of a dial, which then fails
}

func (m *misled) Dial(ctx context.Context, protocol, _ string, o network.Options) (net.Conn, error) {
	m.dials.Add(1)
	if down := m.down.Load(); down != nil {
		(*down)()
		return nil, context.DeadlineExceeded
	}
	return m.Network.Dial(ctx, protocol, string(m.to.Load().Address()), o)
}

// trio has a sender whose connections all end at wrong, and the endpoint that it may mean.
type trio struct {
	dns                        *misled
	sender, meant, wrong       *sockets.Endpoint
	atSender, atMeant, atWrong heard
}

func newTrio(t *testing.T) (x trio) {
	start := func(n network.Network) (*sockets.Endpoint, heard) {
		h := make(heard, 10_000)
		e := listen(t, sockets.Config{Network: n, Secret: secret, Log: slog.New(slog.NewTextHandler(h, nil))}, "127.0.0.1:0")
		e.Start(h)
		return e, h
	}
	x.dns = &misled{Network: network.Or(nil)}
	x.sender, x.atSender = start(x.dns)
	x.meant, x.atMeant = start(nil)
	x.wrong, x.atWrong = start(nil)
	x.dns.to.Store(x.wrong)
	return x
}

func send(from *sockets.Endpoint, to transport.Addr, text string) {
	from.Send(transport.Envelope{To: to, Class: transport.GossipStream, Payload: []byte(text)})
}

// requireHealing corrects DNS, and sends until the right endpoint gets a message.
func (x *trio) requireHealing(t *testing.T) {
	x.dns.to.Store(x.meant)
	require.Eventually(t, func() bool {
		send(x.sender, x.meant.Address(), "again")
		return len(x.atMeant) > 0
	}, 30*time.Second, 10*time.Millisecond)
}

func TestConnectionForAnotherIsRefused(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"the sender", "the receiver"} {
		t.Run(who+" knows the address", func(t *testing.T) {
			t.Parallel()
			x := newTrio(t)
			knows, at := x.sender, x.atSender
			if who == "the receiver" {
				knows, at = x.wrong, x.atWrong
			}
			send(x.meant, knows.Address(), "hello")
			require.Equal(t, "hello", <-at)
			send(x.sender, x.meant.Address(), "private")
			require.Contains(t, <-x.atWrong, "meant for another endpoint")
			require.Contains(t, <-x.atSender, "a different server responds")
			x.requireHealing(t)
		})
	}
}

func TestUnknownNameIsLookedUpAgain(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	send(x.sender, x.meant.Address(), "first")
	require.Equal(t, "first", <-x.atWrong)
	x.requireHealing(t)
}

func TestAliasKeepsAllMessagesInOrder(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	send(x.wrong, x.sender.Address(), "hello")
	require.Equal(t, "hello", <-x.atSender)
	const burst = 100
	for deadline := time.Now().Add(30 * time.Second); x.dns.dials.Load() < 3; {
		require.True(t, time.Now().Before(deadline), "the alias is not dialled again")
		for i := range burst {
			send(x.sender, "balancer.test:7000", fmt.Sprint(i))
		}
		for i := range burst {
			require.Equal(t, fmt.Sprint(i), <-x.atWrong)
		}
	}
	require.Empty(t, x.atSender, "no warning")
}

// Messages wait while their alias is dialled. So a name server that has stopped responding must be asked rarely.
func TestAliasStaysInUseWhileDialsTimeOut(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	const timeout = 200 * time.Millisecond
	dialled := make(chan time.Time, 100)
	for deadline := time.Now().Add(30 * time.Second); len(dialled) < 2; {
		require.True(t, time.Now().Before(deadline), "the alias is not dialled again")
		send(x.sender, "balancer.test:7000", "m")
		require.Equal(t, "m", <-x.atWrong)
		x.dns.down.Store(new(func() {
			dialled <- time.Now()
			time.Sleep(timeout)
		}))
	}
	first := <-dialled
	require.Greater(t, (<-dialled).Sub(first), 10*timeout)
}
