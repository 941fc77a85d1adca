package duty

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// expiring is a leader with one stored token, which expires in a minute.
type expiring struct {
	*fake
	stored tokens
}

// create stores a token with the accessor ID and the secret of the last one.
func (x *expiring) create(ttl time.Duration) {
	x.stored = tokens{{AccessorID: "a", SecretID: "s", ExpirationTime: x.Wall().Add(ttl),
		RaftIndex: catalog.RaftIndex{CreateIndex: uint64(x.now)}}}
	x.publish(catalog.Topic{Kind: catalog.TopicTokens}, catalog.Topic{Kind: catalog.TopicToken, Name: catalog.Fingerprint("s")})
}

// createDuringScan replaces the token as it expires, and returns what a scan in flight has found.
func (x *expiring) createDuringScan() tokens {
	old := x.stored
	x.now += time.Minute - 1
	x.Tokens.changed()
	x.tick(x.Tokens)
	x.create(time.Hour)
	return old
}

// run lets some time pass, and returns the accessor IDs that the leader has proposed to delete.
func (x *expiring) run(d time.Duration, outcome *wire.Response) (ended []string) {
	for end := x.now + d; ; {
		switch {
		case len(x.reads) > 0:
			x.answer(x.stored)
		case len(x.proposals) > 0:
			end := x.decide(outcome).(*catalog.EndTokens)
			ended = append(ended, end.Accessors...)
			if outcome == applied && len(end.Accessors) > 0 && !x.stored[0].ExpirationTime.After(end.ExpiredBy) {
				x.stored = nil
			}
		case x.Tokens.Deadline() <= end:
			x.tick(x.Tokens)
		default:
			x.now = end
			return ended
		}
	}
}

func newExpiring() *expiring {
	f, l := newFake(Config{})
	x := &expiring{fake: f}
	x.create(time.Minute)
	f.Tokens.Lead(l)
	f.tick(f.Tokens, x.stored)
	return x
}

func TestExpirySparesARecreatedToken(t *testing.T) {
	t.Parallel()
	for name, recreate := range map[string]func(*expiring){
		"before a retry": func(x *expiring) { x.run(time.Minute, busy); x.create(time.Hour) },
		"before a scan":  func(x *expiring) { x.now += time.Minute; x.create(time.Hour) },
		"during a scan":  func(x *expiring) { x.answer(x.createDuringScan()) },
		"during the first of two scans": func(x *expiring) {
			old := x.createDuringScan()
			x.now += 2 * scanPause
			x.tick(x.Tokens, old)
			x.tick(x.Tokens)
		},
		"behind an attempt that is applied late": func(x *expiring) {
			x.run(time.Minute, &wire.Response{Code: wire.Unknown})
			for x.tick(x.Tokens); len(x.reads) > 0; {
				x.answer(x.stored)
			}
			x.create(time.Hour)
		},
		"by replication, which keeps the CreateIndex": func(x *expiring) {
			old := x.stored[0]
			x.run(time.Minute, busy)
			x.create(time.Hour)
			x.stored[0].CreateIndex = old.CreateIndex
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newExpiring()
			recreate(x)
			require.Empty(t, x.run(time.Hour/2, applied))
			require.Equal(t, []string{"a"}, x.run(time.Hour, applied), "it expires at its own time")
		})
	}
}

func TestExpiryOfATokenIsRetried(t *testing.T) {
	t.Parallel()
	x := newExpiring()
	require.Equal(t, []string{"a"}, x.run(time.Minute, busy))
	require.Empty(t, x.run(RetryDelay, busy))
	require.Equal(t, []string{"a"}, x.run(RetryDelay, applied))
}

func TestExpiryNamesTheTimeOfItsToken(t *testing.T) {
	t.Parallel()
	x := newExpiring()
	old := x.stored[0]
	x.tick(x.Tokens)
	x.create(time.Hour)
	x.stored[0].CreateIndex = old.CreateIndex
	require.True(t, old.ExpirationTime.Equal(x.decide(applied).(*catalog.EndTokens).ExpiredBy))
	require.Empty(t, x.run(time.Hour/2, applied))
	require.Contains(t, x.run(time.Hour/2, applied), "a", "the token that was spared expires at its own time")
}

func TestATokenWithTheIDOfAnExpiredOneExpires(t *testing.T) {
	t.Parallel()
	x := newExpiring()
	require.Equal(t, []string{"a"}, x.run(time.Minute, applied))
	x.create(time.Hour)
	require.Equal(t, []string{"a"}, x.run(2*time.Hour, applied))
}
