package duty

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Changes of a table with many timeouts lead to few scans of it.
func TestScansAreRare(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{})
	e := f.Sessions
	e.changed()
	require.Equal(t, never, e.scanAt, "only a leader scans")
	e.Lead(l)
	e.scanAt, e.scanned = never, f.now
	for i := range 1000 {
		e.timers[fmt.Sprint(i)] = nil
	}
	e.changed()
	require.Equal(t, f.now+scanPause+1000*scanPauseEach, e.scanAt)
	e.scanAt, e.scanned = never, 0
	e.changed()
	require.Equal(t, f.now, e.scanAt, "the last scan was long ago")
}

const sessionTTL = 10 * time.Second

var (
	session        = &catalog.Session{ID: "s", TTL: sessionTTL.String()}
	sessions       = []*catalog.Session{session}
	sessionChanged = []catalog.Topic{{Kind: catalog.TopicSession, Name: "s"}, {Kind: catalog.TopicSessions}}
)

// timing returns a leader that has just started the timeout of one session.
func timing() (*fake, Leadership) {
	f, l := newFake(Config{StrictSessionTTL: true})
	f.Sessions.Lead(l)
	f.tick(f.Sessions, sessions)
	return f, l
}

// Otherwise the session would keep its locks until the next election.
func TestRefusedExpiryIsRetried(t *testing.T) {
	t.Parallel()
	f, l := timing()
	f.tick(f.Sessions)
	f.decide(busy)
	require.Equal(t, f.now+RetryDelay, f.Sessions.Deadline())
	f.publish(sessionChanged...)
	f.tick(f.Sessions, sessions)
	require.False(t, f.Sessions.Renew(l, session), "the retry would break the promise of a renewal")
	f.tick(f.Sessions)
	require.Equal(t, &catalog.DestroySession{ID: "s"}, f.decide(applied))
	require.Equal(t, never, f.Sessions.Deadline())
}

func TestFailedScanIsRepeated(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{})
	f.Sessions.Lead(l)
	f.tick(f.Sessions, busy)
	require.Equal(t, f.now+scanPause, f.Sessions.Deadline())
}

func TestRestoredSessionGetsItsFullTime(t *testing.T) {
	t.Parallel()
	f, _ := timing()
	f.tick(f.Sessions)
	f.publish(sessionChanged...)
	f.tick(f.Sessions)
	f.OnRestore()
	f.tick(f.Sessions)
	slices.Reverse(f.reads)
	f.answer(sessions, []*catalog.Session{}) // the scan from before the restore ends last
	f.decide(busy)
	require.Equal(t, f.now+sessionTTL, f.Sessions.Deadline())
	require.Equal(t, session, f.Sessions.Cached("s"))
}

func TestTimeoutsFollowTheirRecords(t *testing.T) {
	t.Parallel()
	for name, stored := range map[string]tokens{
		"deleted": {}, "extended": {{AccessorID: "a", ExpirationTime: time.Unix(0, int64(3*time.Hour))}},
	} {
		f, l := newFake(Config{})
		first := tokens{{AccessorID: "a", ExpirationTime: f.Wall().Add(time.Minute)}}
		f.Tokens.Lead(l)
		f.tick(f.Tokens, first)
		f.Tokens.changed()
		f.tick(f.Tokens, stored)
		f.tick(f.Tokens)
		require.Empty(t, f.proposals, name)
		f.Tokens.changed()
		f.tick(f.Tokens, first)
		f.tick(f.Tokens)
		require.Len(t, f.proposals, 1, "%s, and back", name)
	}
}

func TestClockJumpRestartsAllTimeouts(t *testing.T) {
	t.Parallel()
	f, l := timing()
	f.Keys.Lead(l)
	f.tick(f.Keys, []*catalog.KeyTTL{{TTL: sessionTTL}})
	f.LockDelays.Lead(l)
	f.tick(f.LockDelays, []*catalog.LockDelay{{Delay: sessionTTL}})
	f.now += sessionTTL
	f.OnClockJump()
	for _, e := range []*Expiry{f.Sessions, f.Keys, f.LockDelays} {
		f.tick(e)
		require.Equal(t, f.now+sessionTTL, e.Deadline(), e.what)
	}
	f.now += time.Second
	require.True(t, f.Sessions.Renew(l, session))
	f.tick(f.Sessions)
	require.Empty(t, f.proposals, "the renewal has replaced the restarted timeout")
}

func TestSessionThatMayHaveChangedIsNotCached(t *testing.T) {
	t.Parallel()
	f, _ := timing()
	e := f.Sessions
	f.publish(sessionChanged...)
	require.Nil(t, e.Cached("s"))
	f.tick(e)
	f.publish(sessionChanged...)
	f.answer(sessions)
	require.Nil(t, e.Cached("s"), "it has changed during the scan")
	f.tick(e)
	f.publish(sessionChanged...)
	f.tick(e)
	slices.Reverse(f.reads)
	f.answer(sessions)
	require.Equal(t, session, e.Cached("s"))
	f.answer(sessions)
	require.Nil(t, e.Cached("s"), "an older scan has ended last")
}

func TestLockDelaysEndInBoundedCommands(t *testing.T) {
	t.Parallel()
	require.Len(t, lockDelayTimeouts(slices.Repeat([]*catalog.LockDelay{{}}, catalog.MaxLockDelays+1)), 2)
}

func TestClockJumpRestartsASessionThatNoScanHasFound(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{StrictSessionTTL: true})
	f.Sessions.Lead(l)
	f.tick(f.Sessions, []*catalog.Session{})
	f.publish(sessionChanged...)
	f.now += scanPause
	f.OnClockJump()
	f.tick(f.Sessions, sessions)
	require.Equal(t, f.now+sessionTTL, f.Sessions.Deadline())
}

func TestKeysThatBeginWithDigitsHaveTimersOfTheirOwn(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{})
	f.Keys.Lead(l)
	f.tick(f.Keys, []*catalog.KeyTTL{{Key: "07", TTL: time.Hour, RaftIndex: catalog.RaftIndex{CreateIndex: 10}},
		{Key: "7", TTL: time.Second, RaftIndex: catalog.RaftIndex{CreateIndex: 100}}})
	require.Equal(t, f.now+time.Second, f.Keys.Deadline())
}

// The expiry may follow the restore in the log, and would end a session that was just renewed.
func TestRestoreLetsNoRenewalOvertakeAnExpiry(t *testing.T) {
	t.Parallel()
	f, l := timing()
	f.tick(f.Sessions)
	f.OnRestore()
	f.tick(f.Sessions, sessions)
	require.False(t, f.Sessions.Renew(l, session))
	f.decide(busy)
	require.True(t, f.Sessions.Renew(l, session))
}

func TestASessionWithTheIDOfAnExpiredOneExpires(t *testing.T) {
	t.Parallel()
	f, _ := timing()
	f.tick(f.Sessions)
	f.decide(applied)
	again := *session
	again.CreateIndex++
	f.publish(sessionChanged...)
	f.tick(f.Sessions, []*catalog.Session{&again})
	require.Equal(t, f.now+f.Sessions.full(timeout{after: sessionTTL}), f.Sessions.Deadline())
	f.tick(f.Sessions)
	require.Equal(t, &catalog.DestroySession{ID: "s"}, f.decide(applied))
}
