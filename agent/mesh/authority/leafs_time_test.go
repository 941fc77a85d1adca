package authority

import (
	"context"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/internal/ca"
)

// signer stands for servers, in requests for certificates.
type signer func(*wire.Request) *wire.Response

func (s signer) Do(_ context.Context, req *wire.Request) *wire.Response { return s(req) }

// The servers' clock may be anywhere. The agent neither crashes nor asks all the time, nor lets a certificate run out.
func TestLeafsOfAnotherTime(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	for _, offset := range []time.Duration{-50 * year, -4 * ca.Day, -3 * ca.Day, 2 * ca.Day, 60 * year, 200 * year} {
		then := time.Now().Add(offset)
		a, _, err := ca.New(ca.Root{Valid: year}, then)
		require.NoError(t, err)
		l := NewLeafs(signer(func(req *wire.Request) *wire.Response {
			cert, err := a.Sign([]byte(req.Procedure.(*wire.SignLeaf).Signing.Request),
				ca.Leaf{URIs: []*url.URL{{Scheme: "spiffe", Host: "a"}}, Valid: 3 * ca.Day}, then)
			if err != nil {
				return wire.ResponseOf(err)
			}
			return &wire.Response{Reply: &wire.Reply{Certificate: string(cert)}}
		}), NewRoots(t.Context(), c))
		start := time.Now()
		_, _, err = l.Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err, offset)
		require.WithinRange(t, l.known["web"].renewAt, start.Add(time.Second), start.Add(3*ca.Day), offset)
	}
}

// The timers of a suspended host stand still, so the time for a renewal can pass while a client's timer is far from it.
func TestLeafsOfASuspendedHost(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	l := c.leafs(t)
	first, _, err := l.Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	time.AfterFunc(50*time.Millisecond, func() { l.postpone("web", time.Now().Add(-time.Hour)) })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	next, _, err := l.Get(ctx, "", "web", first.ModifyIndex, time.Hour)
	require.NoError(t, err)
	require.NotEqual(t, first.SerialNumber, next.SerialNumber)
}

// After a restore all services ask at once. Those that the rate limit refuses come back soon, and not together.
func TestRefusedLeafsComeBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1", Settings: object{"csr_max_per_second": 0}}, nil)
	c.roots(t)
	var busy atomic.Bool
	l := NewLeafs(signer(func(req *wire.Request) *wire.Response {
		if busy.Load() {
			return &wire.Response{Code: wire.Busy, Err: ErrRate.Error()}
		}
		return c.Do(t.Context(), req)
	}), NewRoots(t.Context(), c))
	ask := func() time.Duration {
		l.Renew("web")
		_, _, err := l.Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err)
		return time.Until(l.known["web"].renewAt)
	}
	ask()
	busy.Store(true)
	require.LessOrEqual(t, ask(), time.Second)
	seconds := map[time.Duration]bool{}
	for range 100 {
		seconds[ask().Truncate(time.Second)] = true
	}
	require.Greater(t, len(seconds), 10)
	require.WithinRange(t, l.known["web"].renewAt, time.Now().Add(leafRetry/4), time.Now().Add(leafRetry))

	l.known["web"].leaf.ValidBefore = time.Now().Add(10 * time.Second)
	require.LessOrEqual(t, ask(), 10*time.Second, "no pause outlasts the certificate")
}
