package duty

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/swim"
)

// An overloaded leader refuses its own reads and proposals, too.
func TestDutiesRetryAfterAPause(t *testing.T) {
	t.Parallel()
	ranges := catalog.VirtualRanges{IPv4: "240.0.0.0/4"}
	for name, x := range map[string]struct {
		duty   func(*Set) Duty
		stored any
		pause  time.Duration
	}{
		"gateways":    {func(s *Set) Duty { return s.Gateways }, []*catalog.ConfigEntry{{}}, RetryDelay},
		"virtual IPs": {func(s *Set) Duty { return s.VirtualIPs }, []string{"", ""}, rangeInterval},
		"history": {func(s *Set) Duty { s.History.OnApplied(true, true); return s.History },
			&catalog.HistoryStatus{Budgets: []catalog.HistoryBudget{{Oldest: time.Unix(1, 0)}}}, minHistoryCheck},
	} {
		f, l := newFake(Config{VirtualRanges: ranges})
		d := x.duty(f.Set)
		d.Lead(l)
		f.tick(d, busy)
		require.Equal(t, f.now+x.pause, d.Deadline(), name)
		f.tick(d, x.stored)
		refused := f.decide(busy)
		require.Equal(t, f.now+x.pause, d.Deadline(), name)
		f.tick(d, x.stored)
		require.Equal(t, refused, f.decide(applied), name)
	}
}

func TestDutiesEndWithTheLeadership(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{ReplicatesACLs: true, CachesTokens: true})
	for _, d := range []Duty{f.Gateways, f.Sessions, f.ACLReplica, f.TokenCache, f.Reconciler} {
		d.Lead(l)
		d.Follow()
		f.term = 0
		f.OnRestore()
		f.Reconciler.OnMember(swim.Event{Type: swim.EventReap, Member: inState(swim.StateDead)})
		require.Equal(t, never, d.Deadline(), "%T", d)
	}
}

func TestChangesOfTheStateWakeTheirDuties(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{})
	f.Tokens.Lead(l)
	f.tick(f.Tokens, tokens{})
	for d, topic := range map[Duty]catalog.Topic{
		f.Tokens: {Kind: catalog.TopicTokens}, f.History: {Kind: catalog.TopicHistoryConfig},
		f.Gateways: {Kind: catalog.TopicConfigEntries, Name: "http-route"},
	} {
		require.Equal(t, never, d.Deadline(), "%T", d)
		f.publish(topic)
		require.LessOrEqual(t, d.Deadline(), f.now+scanPause, "%T", d)
	}
}

func TestRangesThatAreRightAreNotWrittenAgain(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{VirtualRanges: catalog.VirtualRanges{IPv4: "240.0.0.0/4"}})
	f.VirtualIPs.Lead(l)
	f.tick(f.VirtualIPs)
	require.Equal(t, never, f.VirtualIPs.Deadline(), "one read at a time")
	f.answer([]string{"240.0.0.0/4", ""})
	require.Empty(t, f.proposals)
}
