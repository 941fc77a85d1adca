package swim

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var errForeign = errors.New("part of another datacenter")

// of accepts the members of one datacenter.
func of(dc string) Config {
	c := LAN()
	c.Tags = map[string]string{"dc": dc}
	c.Refuse = func(u *Update) error {
		if u.Tags["dc"] != dc {
			return errForeign
		}
		return nil
	}
	return c
}

// An operator tells a member of one pool to join another. The pools stay apart, however long the member tries, and it
// learns the reason.
func TestForeignPoolsStayApart(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	for i := range 3 {
		w.add(i, of("a"))
		w.add(10+i, of("b"))
	}
	for _, p := range w.peers {
		w.join(p, w.peers[0], w.peers[1])
		w.run(time.Second)
	}
	w.fire(w.peers[0], "of a")
	w.fire(w.peers[3], "of b")
	for range 20 {
		w.join(w.peers[1], w.peers[0])
		w.run(10 * time.Second)
	}
	for _, p := range w.peers {
		require.Len(t, p.Members(), 3, p.name)
		for _, m := range p.Members() {
			require.Equal(t, p.cfg.Tags, m.Tags)
		}
		require.Equal(t, []string{"of " + p.cfg.Tags["dc"]}, eventNames(p.fired), "%s: events must not pass from one pool to the other", p.name)
	}
	require.ErrorIs(t, w.peers[1].joined[len(w.peers[1].joined)-1].Err, errForeign)
	require.NotEmpty(t, w.peers[0].notices)
	require.Positive(t, w.peers[0].Stats().StrangersRefused)
	require.Less(t, len(w.peers[0].notices), 20, "not each time")
}

// Some ages would overflow a node's clock. No member has them. Such a claim once kept Tick busy without end.
func TestAgesWithoutEnd(t *testing.T) {
	t.Parallel()
	for _, age := range []time.Duration{maxAge + 1, math.MaxInt64 - 1, math.MaxInt64} {
		n := solo(t, Config{})
		u := claimOf(5, StateDead, 1)
		u.Age = age
		heard(n, time.Second, aliveClaim(2, 1), aliveClaim(5, 1), u)
		n.HandlePacket(time.Second, Packet{Addr: address(2), Message: Message{Type: MsgGossip, From: "n00002"},
			Events: []UserEvent{{LTime: 7, Name: "e", From: "n00002", Age: age}}})
		n.Tick(2 * time.Second)
		m, known := n.Member(nodeName(5))
		require.True(t, known)
		require.Equal(t, StateAlive, m.State)
		require.EqualValues(t, 1, n.Stats().InvalidUpdates)
		require.EqualValues(t, 1, n.Stats().EventsInvalid)
	}
	n := solo(t, Config{})
	u := claimOf(5, StateDead, 1)
	u.Age = maxAge
	heard(n, time.Second, aliveClaim(5, 1), u)
	n.Tick(2 * time.Second)
	_, known := n.Member(nodeName(5))
	require.False(t, known, "it is long past its time")
	require.ErrorContains(t, Config{Name: "a", Addr: address(1), ReconnectTimeout: math.MaxInt64}.WithDefaults().Validate(), "reconnect timeout")
}

// Logs show the texts of others. None of these begins a line of its own.
func TestIDsArePrintable(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"a\nb", "\x1b[2J", "\xff", strings.Repeat("x", MaxID+1)} {
		u := aliveClaim(5, 1)
		u.ID = id
		require.ErrorIs(t, u.Validate(), ErrUpdate, "%q", id)
	}
	u := aliveClaim(5, 1)
	u.ID = ""
	require.NoError(t, u.Validate())
}

// The same holds for a stranger's tags, which the reason for its refusal may quote.
func TestNoticesAreOneLine(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{Refuse: func(u *Update) error { return fmt.Errorf("wrong datacenter '%s'", u.Tags["dc"]) }})
	u := aliveClaim(5, 1)
	u.Tags = map[string]string{"dc": "a\n[ERROR] b\x1b"}
	heard(n, 0, u)
	require.Equal(t, "wrong datacenter 'a\ufffd[ERROR] b\ufffd'; it is rejected", n.Output().Notices[0].Text)
}

// However many names a stranger invents, they do not fill the log, and this member still reports its own.
func TestReportsAreBounded(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{Refuse: func(u *Update) error { return errForeign }})
	reports := func(now time.Duration, names int) int {
		for i := range names {
			heard(n, now, aliveClaim(100+i, 1))
		}
		return len(n.Output().Notices)
	}
	require.Equal(t, maxReported, reports(0, 1000))
	require.Zero(t, reports(reportEvery-1, 1000))
	require.True(t, n.mayReport("self"))
	require.False(t, n.mayReport("self"))
	require.InDelta(t, maxReported, reports(reportEvery, 1000), 1)
	require.LessOrEqual(t, len(n.reported), maxReported+1)
}

// A caller that waits for a join learns that this member has left.
func TestJoinsEndWithLeave(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{})
	n.Join(0, []netip.AddrPort{address(2), address(3)})
	n.Leave(0)
	out := n.Output()
	require.True(t, out.Left)
	require.Equal(t, []JoinResult{{Addr: address(2), Err: ErrLeft}, {Addr: address(3), Err: ErrLeft}}, out.Joined)
}

// A node that is refused may be outside the allowed networks. It learns nothing but the member's own claim.
func TestRefusedNodeGetsNoEvents(t *testing.T) {
	t.Parallel()
	n := solo(t, of("a"))
	require.NoError(t, n.FireEvent(time.Second, "deploy", []byte("for members"), false))
	n.Output()
	n.TurnAway(time.Second, Packet{Addr: address(2), Message: Message{Type: MsgPushPull, From: "n00002"}}, errForeign)
	replies := n.Output().Streams
	require.Len(t, replies, 1)
	require.Len(t, replies[0].Message.Members, 1)
	require.Empty(t, replies[0].Events)
}
