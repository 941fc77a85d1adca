package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog/userevent"
	"concord/swim"
)

// A server fires events for its own agents and for those of other datacenters. An event that comes again is the same
// event.
func TestFireEvent(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	n.cfg.Expect = 1
	e := userevent.Event{ID: "11111111-2222-4333-8444-555555555555", Name: "deploy", Payload: []byte("v1"), NodeFilter: "^own$"}
	n.OnRequest(1, &wire.Request{Datacenter: "dc2", Procedure: &wire.FireEvent{Event: &e}})
	require.Equal(t, &e, w.request(0).Procedure.(*wire.FireEvent).Event, "it goes to a server of the other datacenter")
	for token := range uint64(2) {
		n.OnRequest(token+2, &wire.Request{Procedure: &wire.FireEvent{Event: &e}})
		require.Equal(t, wire.OK, w.lastAnswer().Code)
	}
	e.ID, e.NodeFilter = "11111111-2222-4333-8444-000000000002", "other"
	require.NoError(t, n.FireEvent(e))
	e.ID, e.NodeFilter, e.ServiceFilter = "11111111-2222-4333-8444-000000000003", "", "web"
	require.NoError(t, n.FireEvent(e))
	n.Drain()
	n.WithAgent(func(now time.Duration, a *local.State) {
		require.NoError(t, a.AddService(now, local.ServiceDefinition{Name: "web"}))
	})
	e.ID = "11111111-2222-4333-8444-000000000004"
	require.NoError(t, n.FireEvent(e))
	n.Drain()
	require.Len(t, w.events, 2)
	require.Equal(t, []string{"11111111-2222-4333-8444-555555555555", "11111111-2222-4333-8444-000000000004"}, []string{w.events[0].ID, w.events[1].ID})
	require.Equal(t, []byte("v1"), w.events[0].Payload)
	require.EqualValues(t, 1, w.events[0].LTime)
	require.Equal(t, userevent.MaxVersion, w.events[0].Version)

	e.Payload = make([]byte, 500)
	n.OnRequest(9, &wire.Request{Procedure: &wire.FireEvent{Event: &e}})
	require.Equal(t, wire.Refused, w.lastAnswer().Code)
	require.Contains(t, w.lastAnswer().Err, "limit of 512 bytes")
	n.OnRequest(10, &wire.Request{Procedure: &wire.FireEvent{}})
	require.Equal(t, wire.Refused, w.lastAnswer().Code)
	require.ErrorIs(t, n.FireEvent(userevent.Event{}), userevent.ErrInvalid)
}

func TestEventBeforeTheJoinIsRefused(t *testing.T) {
	t.Parallel()
	e := userevent.Event{ID: "11111111-2222-4333-8444-555555555555", Name: "ready"}
	waiting, _ := border(t, 0)
	require.ErrorIs(t, waiting.FireEvent(e), swim.ErrJoining, "a server that is neither sole nor joined")

	c := newCluster(t, 1, 0)
	server, client := c.hosts[0], c.apart(false, func(*Config) {})
	require.NoError(t, server.FireEvent(userevent.Event{ID: "11111111-2222-4333-8444-000000000001", Name: "sole"}))
	require.ErrorContains(t, client.FireEvent(e), "No known Consul servers")
	require.NoError(t, client.joins(server, false))
	require.NoError(t, client.FireEvent(e))
	c.pass(5 * time.Second)
	require.Equal(t, []string{"sole", "ready"}, server.fired)
}

// No front door has checked the events from gossip. The node drops those that do not come from a datacenter's users.
func TestEventsThatAreNotValid(t *testing.T) {
	t.Parallel()
	n, w := border(t, 0)
	valid := userevent.Event{ID: "11111111-2222-4333-8444-555555555555", Name: "deploy", Version: userevent.MaxVersion}
	nameless := valid
	nameless.Name = ""
	for i, e := range []struct {
		name    string
		payload []byte
	}{
		{eventPrefix + "deploy", []byte("garbage")},
		{eventPrefix, wire.AppendEvent(nil, &nameless)},
		{"another:deploy", wire.AppendEvent(nil, &valid)},
		{eventPrefix + "deploy", wire.AppendEvent(nil, &valid)},
	} {
		require.NoError(t, n.lan.FireEvent(w.now, e.name, e.payload, false))
		n.Drain()
		require.Len(t, w.events, i/3)
	}
}

func TestEventsArriveAfterAStepOfTheWallClock(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{-time.Hour, time.Hour} {
		c := newCluster(t, 1, 2)
		require.NoError(t, c.hosts[0].FireEvent(userevent.Event{ID: "11111111-2222-4333-8444-000000000001", Name: "before"}))
		c.now, c.ahead = c.now+time.Millisecond, step
		require.NoError(t, c.hosts[1].FireEvent(userevent.Event{ID: "11111111-2222-4333-8444-000000000002", Name: "after"}))
		c.pass(5 * time.Second)
		for _, h := range c.hosts {
			require.ElementsMatch(t, []string{"before", "after"}, h.fired, "%s after a step of %v", h.cfg.Name, step)
		}
	}
}
