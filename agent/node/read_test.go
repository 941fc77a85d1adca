package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// TestAgeOfAStaleAnswer: a server has heard from no leader since its start. Its answer must not claim to be as young as
// the server.
func TestAgeOfAStaleAnswer(t *testing.T) {
	t.Parallel()
	w := &reader{}
	w.now = time.Second
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Server: true, Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	n, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	n.server.replay.done = true
	read := &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}
	n.OnRequest(1, &wire.Request{Read: read})
	require.Equal(t, forward.UnknownAge, w.reads[0].Response.LastContact)
	view := ReadView{Replayed: true}
	require.True(t, view.Allows(read, 0))
	require.Equal(t, forward.UnknownAge, view.Response(read, w.now).LastContact)
	view.Fresh = 400 * time.Millisecond
	require.Equal(t, 600*time.Millisecond, view.Response(read, w.now).LastContact)
}

// A new view is published when readers have to know, and not for each tick of the clocks.
func TestWhenAViewIsPublished(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	s := c.boss().server
	s.publishView()
	now := s.view
	require.True(t, now.Leads)
	require.Positive(t, now.Until)
	for name, c := range map[string]struct {
		change    func(*ReadView)
		published bool
	}{
		"nothing":          {func(*ReadView) {}, false},
		"replayed":         {func(v *ReadView) { v.Replayed = !v.Replayed }, true},
		"role":             {func(v *ReadView) { v.Leads = false }, true},
		"keeps up":         {func(v *ReadView) { v.KeepsUp = false }, true},
		"commit index":     {func(v *ReadView) { v.Committed-- }, true},
		"leader":           {func(v *ReadView) { v.Leader = "" }, true},
		"only voter":       {func(v *ReadView) { v.Sole = true }, true},
		"no lease":         {func(v *ReadView) { v.Until = 0 }, true},
		"a shorter lease":  {func(v *ReadView) { v.Until++ }, true},
		"a longer lease":   {func(v *ReadView) { v.Until -= viewGrain }, true},
		"hardly longer":    {func(v *ReadView) { v.Until -= viewGrain - 1 }, false},
		"contact":          {func(v *ReadView) { v.Fresh -= viewGrain }, true},
		"contact just now": {func(v *ReadView) { v.Fresh -= viewGrain - 1 }, false},
	} {
		before := now
		c.change(&before)
		s.view = before
		s.publishView()
		if c.published {
			require.Equal(t, now, s.view, name)
		} else {
			require.Equal(t, before, s.view, name)
		}
	}
}

// Nothing announces changes of what a transaction reads, so the server answers a blocking one at once.
func TestTransactionsDoNotBlock(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	client, read := c.hosts[1], &wire.Read{Query: &catalog.TxnQuery{}, Wait: time.Minute}
	read.MinIndex = client.put("a").Result.Index
	began := c.now
	require.Equal(t, wire.OK, client.ask(&wire.Request{Read: read}).Code)
	require.Less(t, c.now-began, 10*time.Second)
}
