package budget

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/agent/budget/fair"
)

// user keeps its own account of a claim.
type user struct {
	Claim
	stalled, since time.Duration
	has, wants     int
	ended          bool
}

func (u *user) Stalled() time.Duration { return u.stalled }
func (u *user) Evict() bool            { u.ended = true; return true }

// Whatever users do, no grant breaks the limit, memory is charged until it is released, only stalled users are evicted
// and only for a waiter, nobody waits beside free units, and everybody is served in the end.
func TestProperties(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string, most int) int { return rapid.IntRange(0, most).Draw(t, name) }
		seconds := func(name string) time.Duration { return time.Duration(draw(name, 2)) * time.Second }
		cfg := Config{Limit: 10, Exact: draw("exact", 1) == 1, Grace: seconds("grace"), Overdue: seconds("overdue")}
		b, now, users := New(cfg), time.Duration(0), make([]*user, 8)
		for i := range users {
			u := &user{stalled: seconds("stalled")}
			u.Claim = Claim{Caller: fair.Caller{"ab"[draw("host", 1):], "ab"[draw("token", 1):]},
				Ticket: seconds("ticket"), Lease: seconds("lease"), Holder: u}
			users[i] = u
		}
		for range 60 {
			switch u, step := users[draw("user", 7)], draw("step", 5); {
			case step <= 1 && u.wants == 0:
				u.wants = 1 + draw("units", 12)
				b.Acquire(now, &u.Claim, u.wants, func() {
					require.Positive(t, u.wants, "it has left the queue")
					before := b.Used() - u.wants
					require.Less(t, before, cfg.Limit)
					require.True(t, !cfg.Exact || before == 0 || b.Used() <= cfg.Limit)
					if u.Lease > 0 && now >= u.since+u.Lease && u.Held() == u.wants {
						u.has = 0
					}
					u.has, u.wants, u.since = u.has+u.wants, 0, now
				})
			case step == 2:
				u.has, u.wants = 0, 0
				b.Release(now, &u.Claim)
			case step == 3:
				require.Equal(t, u.wants > 0, b.Cancel(now, &u.Claim))
				u.wants = 0
			case step == 4:
				u.has, u.since = u.has/2, now
				b.Resize(now, &u.Claim, u.has)
			default:
				now += seconds("pause")
				b.Tick(now)
				at, due := b.Next()
				require.True(t, !due || at > now, "the timer would spin")
			}
			checkAccounts(t, b, now, users)
		}
		for range len(users) + 1 {
			for _, u := range users {
				u.has = 0
				b.Resize(now, &u.Claim, 0)
			}
		}
		require.Equal(t, [5]int{}, [5]int{b.Used(), b.Waiting(), b.leaving, b.evictable, len(b.holders)})
	})
}

func checkAccounts(t *rapid.T, b *Budget, now time.Duration, users []*user) {
	used, waiting, largest := 0, 0, 0
	for _, u := range users {
		if u.Lease > 0 && now >= u.since+u.Lease && u.Held() == 0 {
			u.has = 0
		}
		require.Equal(t, u.has, u.Held())
		require.True(t, !u.ended || u.stalled > 0 && b.Waiting() > 0 && b.Delay(now) >= b.cfg.Grace)
		u.ended = false
		used, waiting, largest = used+u.has, waiting+min(u.wants, 1), max(largest, u.wants)
	}
	require.Equal(t, [2]int{used, waiting}, [2]int{b.Used(), b.Waiting()})
	require.True(t, waiting == 0 || used >= b.cfg.Limit || b.cfg.Exact && used > 0 && used+largest > b.cfg.Limit)
}

func TestTheSlowestOfTheLargestCallerIsEvicted(t *testing.T) {
	t.Parallel()
	b := New(Config{Limit: 9})
	hold := func(host, token string, n int, stalled time.Duration) *user {
		u := &user{stalled: stalled}
		u.Claim = Claim{Caller: fair.Caller{host, token}, Holder: u}
		require.True(t, b.Try(0, &u.Claim, n))
		return u
	}
	modest, slow, slower := hold("a", "", 3, time.Hour), hold("b", "1", 1, 0), hold("b", "1", 1, 0)
	hold("b", "2", 2, 0)
	hold("b", "3", 2, 0)
	granted := false
	b.Acquire(0, &Claim{}, 1, func() { granted = true })
	slow.stalled, slower.stalled = 1, 2
	b.Tick(time.Second)
	b.Tick(time.Minute)
	require.Equal(t, []bool{false, false, true, false}, []bool{modest.ended, slow.ended, slower.ended, granted})
	b.Release(time.Minute, &slower.Claim)
	require.True(t, granted)
}

// mover is a user that is slow, but makes progress.
type mover struct{ user }

func (*mover) Speed() (float64, bool) { return 0.4, true }
func (*mover) Throttles() bool        { return false }

func TestAMovingHolderMakesWayOnlyForACallerThatHoldsMuchLess(t *testing.T) {
	t.Parallel()
	b, crowd := New(Config{Limit: 4, Exact: true}), make([]*mover, 4)
	for i := range crowd {
		m := &mover{user{stalled: time.Duration(4 - i)}}
		m.Holder, crowd[i] = m, m
		require.True(t, b.Try(0, &m.Claim, 1))
	}
	ended := func() []bool { return []bool{crowd[0].ended, crowd[1].ended, crowd[2].ended, crowd[3].ended} }
	var own Claim
	require.False(t, b.Seize(0, &Claim{}, 1))
	require.False(t, b.Seize(0, &Claim{Caller: fair.Caller{"", "other"}}, 3))
	b.Acquire(0, &own, 1, func() {})
	require.Equal(t, make([]bool, 4), ended())

	other := Claim{Caller: fair.Caller{"", "other"}}
	b.Acquire(time.Second, &other, 1, func() {})
	b.Tick(2 * time.Second)
	require.Equal(t, []bool{false, false, false, true}, ended(), "it has lost the least")
	b.Release(2*time.Second, &crowd[3].Claim)
	require.Equal(t, []int{0, 1}, []int{own.Held(), other.Held()})
}

func TestOrderOfGrants(t *testing.T) {
	t.Parallel()
	for overdue, want := range map[time.Duration][]int{0: {3, 4, 2, 1, 0}, time.Second: {0, 3, 1, 4, 2}} {
		b := New(Config{Overdue: overdue})
		var order []int
		for i, host := range []string{"a", "a", "a", "a", "b"} {
			b.Acquire(0, &Claim{Caller: fair.Caller{host}, Ticket: -time.Duration(i)}, 1, func() { order = append(order, i) })
		}
		b.SetLimit(time.Second, 5)
		require.Equal(t, want, order)
	}
}
