package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

const sessionID = "11111111-2222-4333-8444-555555555555"

func (h *host) command(cmd catalog.Command) *catalog.Result {
	return h.ask(&wire.Request{Command: wire.AppendCommand(nil, cmd)}).Result
}

func (h *host) lock(session string) bool {
	return h.command(&catalog.KVWrite{Op: catalog.KVLock, Key: "lock", Session: session}).OK
}

func (h *host) sessions() int {
	resp := h.ask(&wire.Request{Read: &wire.Read{Query: &catalog.SessionsQuery{}}})
	return len(resp.Answer.Value.([]*catalog.Session))
}

func (h *host) renews(id string) bool {
	resp := h.ask(&wire.Request{Procedure: &wire.RenewSession{ID: id}})
	require.Equal(h.c.t, wire.OK, resp.Code, resp.Err)
	return len(resp.Answer.Value.([]*catalog.Session)) == 1
}

// A session lasts as long as it is renewed, whichever server leads, and its lock is free after the lock-delay.
func TestSessionsExpire(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	client := c.hosts[3]
	s := catalog.Session{ID: sessionID, Node: "n3", Behavior: catalog.BehaviorRelease, TTL: "10s",
		LockDelay: 5 * time.Second}
	require.True(t, client.command(&catalog.CreateSession{Session: s}).OK)
	other := catalog.Session{ID: "2" + sessionID[1:], Node: "n3", Behavior: catalog.BehaviorRelease}
	require.True(t, client.command(&catalog.CreateSession{Session: other}).OK)
	require.True(t, client.lock(s.ID))
	for range 5 {
		c.pass(9 * time.Second)
		require.True(t, client.renews(s.ID))
	}
	c.boss().crash()
	c.pass(9 * time.Second)
	require.Equal(t, 2, client.sessions(), "the new leader gives it its full time")
	require.True(t, client.renews(s.ID))
	c.pass(19 * time.Second)
	require.False(t, client.lock(other.ID))
	c.pass(4 * time.Second)
	require.Equal(t, 1, client.sessions(), "nobody renewed it, and the other one has no TTL")
	require.False(t, client.renews(s.ID))
	require.False(t, client.lock(other.ID), "its holder may not know yet")
	c.pass(7 * time.Second)
	require.True(t, client.lock(other.ID))
}

func (h *host) has(key string) bool {
	resp := h.ask(&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: key}}})
	return resp.Answer.Value.(*catalog.DirEntry) != nil
}

// A key with a TTL ends unless it is written again: with a TTL, or without one, which keeps it.
func TestKeysExpire(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	client := c.hosts[3]
	set := func(key string) *catalog.KVWrite { return &catalog.KVWrite{Op: catalog.KVSet, Key: key} }
	for _, key := range []string{"gone", "again", "kept"} {
		require.True(t, client.command(&catalog.WriteWithTTL{Write: *set(key), TTL: 10 * time.Second}).OK)
	}
	c.pass(9 * time.Second)
	require.True(t, client.command(&catalog.WriteWithTTL{Write: *set("again"), TTL: 10 * time.Second}).OK)
	require.True(t, client.command(set("kept")).OK)
	require.True(t, client.has("gone"))
	c.pass(4 * time.Second)
	require.False(t, client.has("gone"))
	c.boss().crash()
	c.pass(9 * time.Second)
	require.True(t, client.has("again"), "the new leader gives it its full time")
	c.pass(4 * time.Second)
	require.False(t, client.has("again"))
	require.True(t, client.has("kept"))
}

// A token ends at the time that it says, also with another leader. Until then nobody removes it.
func TestTokensExpire(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	client, begun := c.hosts[3], c.hosts[3].wallTime()
	const first, second = "aaaaaaaa-0000-4000-8000-000000000001", "bbbbbbbb-0000-4000-8000-000000000001"
	for id, ttl := range map[string]time.Duration{first: time.Minute, second: 2 * time.Minute, sessionID: 0} {
		token := catalog.Token{AccessorID: id, SecretID: id}
		if ttl > 0 {
			token.ExpirationTime = begun.Add(ttl)
		}
		require.True(t, client.command(&catalog.WriteToken{Token: token, Create: true}).OK)
	}
	left := func() int {
		resp := client.ask(&wire.Request{Read: &wire.Read{Query: &catalog.TokensQuery{}}})
		return len(resp.Answer.Value.([]*catalog.Token))
	}
	c.pass(55 * time.Second)
	require.Equal(t, 3, left())
	c.pass(10 * time.Second)
	require.Equal(t, 2, left())
	c.boss().crash()
	c.pass(50 * time.Second)
	require.Equal(t, 2, left())
	c.pass(10 * time.Second)
	require.Equal(t, 1, left())
}

// Clients cannot renew anything while the leader stands still.
func TestPausedLeaderEndsNoSession(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	leader := c.hosts[0]
	s := catalog.Session{ID: sessionID, Node: "n0", Behavior: catalog.BehaviorRelease, TTL: "10s"}
	require.True(t, leader.command(&catalog.CreateSession{Session: s}).OK)
	c.pass(2 * time.Second)
	c.now += time.Minute
	c.pass(time.Second)
	require.True(t, leader.renews(s.ID))
	c.pass(25 * time.Second)
	require.Zero(t, leader.sessions())
}

// Holders of locks count on twice the TTL: from the creation, from a renewal, and from a change of the leader.
func TestSessionsLastTwiceTheirTTL(t *testing.T) {
	t.Parallel()
	const margin = 300 * time.Millisecond
	for strict, lasts := range map[bool]time.Duration{false: 20 * time.Second, true: 11 * time.Second} {
		for name, event := range map[string]func(*cluster){
			"creation": func(*cluster) {},
			"renewal": func(c *cluster) {
				c.pass(lasts - margin)
				require.True(c.t, c.hosts[3].renews(sessionID))
			},
			"election": func(c *cluster) {
				c.pass(5 * time.Second)
				c.boss().crash()
				c.hosts[3].sessions() // waits for the next leader
			},
		} {
			t.Run(fmt.Sprintf("%s/strict=%t", name, strict), func(t *testing.T) {
				c := newClusterOf(t, 3, 1, func(cfg *Config) { cfg.StrictSessionTTL = strict })
				client := c.hosts[3]
				s := catalog.Session{ID: "2" + sessionID[1:], Node: "n3", Behavior: catalog.BehaviorRelease}
				require.True(t, client.command(&catalog.CreateSession{Session: s}).OK) // delays the next look
				c.pass(100 * time.Millisecond)
				s.ID, s.TTL = sessionID, "10s"
				require.True(t, client.command(&catalog.CreateSession{Session: s}).OK)
				event(c)
				c.pass(lasts - margin)
				require.Equal(t, 2, client.sessions())
				c.pass(2 * margin)
				require.Equal(t, 1, client.sessions())
			})
		}
	}
}

// While a client destroys a session, another one may hear that it is there. After that, nobody may.
func TestNoSessionIsRenewedAfterItsEnd(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	leader := c.hosts[0]
	s := catalog.Session{ID: sessionID, Node: "n0", Behavior: catalog.BehaviorRelease, TTL: "10s"}
	require.True(t, leader.command(&catalog.CreateSession{Session: s}).OK)
	leader.server.noteTopics([]catalog.Topic{{Kind: catalog.TopicSession, Name: s.ID}}) // so the leader reads the session again
	leader.OnRequest(1, &wire.Request{Procedure: &wire.RenewSession{ID: s.ID}})
	leader.Drain()
	answer := c.events
	c.events = nil
	require.True(t, leader.command(&catalog.DestroySession{ID: s.ID}).OK)
	c.events = append(answer, c.events...)
	c.until("the renewal is answered", func() bool { return leader.answers[1] != nil })
	require.False(t, leader.renews(s.ID))
}

// A renewal may wait between its read and its response, for the client's permissions. If the session ends meanwhile and
// the leader forgets it, what was read must not serve later renewals.
func TestALateRenewalBringsNoSessionBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	leader := c.hosts[0]
	s := catalog.Session{ID: sessionID, Node: "n0", Behavior: catalog.BehaviorRelease, TTL: "10s"}
	require.True(t, leader.command(&catalog.CreateSession{Session: s}).OK)
	require.True(t, leader.command(&catalog.DestroySession{ID: s.ID}).OK)
	c.pass(5 * time.Second) // the leader scans the table, and forgets the session
	l, leads := leader.server.leadership()
	require.True(t, leads)
	l.led.Sessions.Renew(l.forDuty(), &s)
	require.False(t, leader.renews(s.ID))
}
