package disks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// leading returns the Space of leader a, once the servers a, b and c have reported their rooms.
func leading(a, b, c int64) *Space {
	s := NewSpace()
	s.OnMeasured(withRoom(a), true)
	s.OnLead(now)
	for id, room := range map[raft.ID]int64{"a": a, "b": b, "c": c} {
		s.OnReport(id, &withRoom(room).Space, "a", true)
	}
	return &s
}

func TestRoomOfTheBestQuorum(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		change func(*Space, *Facts)
		want   int64
	}{
		"all respond":              {func(*Space, *Facts) {}, 200},
		"one is silent":            {func(_ *Space, f *Facts) { silentC(f) }, 100},
		"one catches up":           {func(_ *Space, f *Facts) { f.Members[2].Behind = true }, 100},
		"two catch up":             {func(_ *Space, f *Facts) { f.Members[1].Behind, f.Members[2].Behind = true, true }, 200},
		"the leader is exhausted":  {func(s *Space, _ *Facts) { s.own.Free = reserve / 4 }, 0},
		"one is no voter":          {func(_ *Space, f *Facts) { f.Members[2].Voter = false }, 100},
		"one has not reported":     {func(s *Space, _ *Facts) { delete(s.reports, "c") }, 100},
		"one measures nothing":     {func(s *Space, _ *Facts) { s.OnReport("b", nil, "a", true) }, 300},
		"a write since the report": {func(s *Space, _ *Facts) { s.Charge(30); s.OnProposed(2) }, 170},
		"a write in the report":    {func(s *Space, _ *Facts) { s.Charge(30); s.OnProposed(1) }, 200},
	} {
		s, f := leading(100, 200, 300), leader()
		x.change(s, f)
		require.Equal(t, x.want, s.Room(f.Members, catalog.Adds, 0), name)
	}
}

func TestRefusalsBeginLateAndEndOnlyWithSpareRoom(t *testing.T) {
	t.Parallel()
	s, members := leading(0, 0, 0), leader().Members
	for _, step := range []struct {
		at       time.Duration
		room     int64
		refusing bool
	}{
		{0, -1, false}, {SpacePatience - 1, -1, false}, {SpacePatience, -1, true},
		{time.Minute, reserve/4 - 1, true}, {time.Minute, reserve / 4, false}, {time.Minute, -1, false},
	} {
		s.reports = leading(step.room, step.room, step.room).reports
		s.Review(now+step.at, members, 0)
		require.Equal(t, step.refusing, s.IsRefusing(), step)
		require.Equal(t, step.refusing || step.room < 1, s.Lacking(members, catalog.Adds, 1) > 0, step)
		require.Negative(t, s.Lacking(members, catalog.Frees, 1), step)
	}
}

func TestTheSmallestDiskSetsWhenRefusalsEnd(t *testing.T) {
	t.Parallel()
	s := leading(total, total, total)
	s.OnReport("b", &wire.Space{Reserve: 4 << 20}, "a", true)
	require.EqualValues(t, 1<<20, s.resumeRoom())
}

func TestOnlyAnAmpleDiskSparesTheWeighing(t *testing.T) {
	t.Parallel()
	const history, room = 100, 8*margin + 2*100 + 1000
	s := leading(room, room, room)
	require.False(t, s.IsAmple(1), "a new leader has made no review")
	s.Review(now, leader().Members, history)
	s.Charge(600)
	require.True(t, s.IsAmple(399))
	require.False(t, s.IsAmple(400))
	s.OnStepDown()
	require.True(t, s.IsAmple(total))
}

func TestAFollowerCopiesOnlyTheLeadersRefusal(t *testing.T) {
	t.Parallel()
	s := NewSpace()
	s.OnMeasured(withRoom(0), true)
	require.False(t, s.OnReport("c", &wire.Space{Refusing: true}, "b", false))
	require.False(t, s.Report().Refusing)
	s.OnReport("b", &wire.Space{Refusing: true}, "b", false)
	require.True(t, s.Report().Refusing)
}

func TestAFollowerCountsItsEntriesUntilTheNextMeasurement(t *testing.T) {
	t.Parallel()
	s, disk := NewSpace(), withRoom(-margin-reserve/2+300)
	s.OnMeasured(disk, true)
	s.OnAppended(100)
	require.False(t, s.IsRunningOut(0))
	require.True(t, s.IsRunningOut(1))
	s.OnMeasured(disk, true)
	require.False(t, s.IsRunningOut(150))
}

func TestWhichGrowthOfTheStateCounts(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		before, after int64
		replayed      bool
		grown         int64
	}{
		"on a full disk":        {-1, -1, true, 50},
		"while it replays":      {-1, -1, false, 0},
		"until the disk filled": {0, -1, true, 0},
		"once there is room":    {-1, 0, true, 0},
	} {
		s, second := NewSpace(), withRoom(x.after)
		second.State = 50
		s.OnMeasured(withRoom(x.before), x.replayed)
		s.OnMeasured(second, true)
		require.Equal(t, x.grown, s.Report().Grown, name)
	}
}

func TestLimitOfTheHistory(t *testing.T) {
	t.Parallel()
	const maxBytes, least = 256 << 20, reserve / 8
	wanted := catalog.LargestBudget(maxBytes)
	for name, x := range map[string]struct {
		s    Space
		room int64
		h    History
		want []Effect
	}{
		"there is room":          {Space{}, total, History{KeyBytes: wanted}, nil},
		"the lack is new":        {Space{lackSince: now - HistoryPatience + 1}, -1, History{KeyBytes: wanted}, nil},
		"the lack lasts":         {Space{lackSince: now - HistoryPatience}, -1, History{KeyBytes: wanted}, []Effect{LimitHistory{least}}},
		"a write waits":          {Space{}, 1, History{KeyBytes: wanted, Awaited: true}, []Effect{LimitHistory{least}}},
		"it is small already":    {Space{refusing: true}, -1, History{KeyBytes: least}, nil},
		"a change is under way":  {Space{refusing: true, limiting: true}, -1, History{KeyBytes: wanted}, nil},
		"room for twice as much": {Space{}, 8 * least, History{KeyBytes: least}, []Effect{LimitHistory{2 * least}}},
		"room for a little more": {Space{}, 7 * least, History{KeyBytes: least}, nil},
		"it was limited lately":  {Space{limitAt: now + 1}, total, History{KeyBytes: least}, nil},
	} {
		x.s.own, x.h.MaxBytes = withRoom(x.room), maxBytes
		require.Equal(t, x.want, quiet(x.s.TendHistory(now, x.room, x.h)), name)
	}
}

func TestWhenAFullLeaderHandsOver(t *testing.T) {
	t.Parallel()
	const full, plenty = -margin, 3 * margin
	for name, x := range map[string]struct {
		s    *Space
		f    *Facts
		want []Effect
	}{
		"the others have plenty": {leading(full, plenty, plenty), leader(), []Effect{HandOver{FullDisk, []raft.ID{"b", "c"}}}},
		"one of them is damaged": {leading(full, plenty, plenty), leader(damagedB), []Effect{HandOver{FullDisk, []raft.ID{"c"}}}},
		"only one has plenty":    {leading(full, plenty, margin), leader(), nil},
		"it uses its reserve":    {leading(full-1, 0, 0), leader(), []Effect{HandOver{FullDisk, []raft.ID{"b", "c"}}}},
		"all use their reserves": {leading(full-1, full, full), leader(), nil},
		"one of them catches up": {leading(full-1, plenty, plenty), leader(func(f *Facts) { f.Members[1].Behind = true }), nil},
		"it is only just full":   {leading(-1, plenty, plenty), leader(), nil},
	} {
		x.s.Review(now, x.f.Members, 0)
		x.s.HandOver(now-reservePatience, x.f.Members)
		require.Equal(t, x.want, x.s.HandOver(now, x.f.Members), name)
		x.s.OnHandOver(now)
		require.Empty(t, x.s.HandOver(now+SpaceRetry-1, x.f.Members), name)
	}
}

func TestALeaderThatOnlyTouchesItsReserveStays(t *testing.T) {
	t.Parallel()
	s, members := leading(-margin-1, 0, 0), leader().Members
	require.Empty(t, s.HandOver(now, members))
	s.OnMeasured(withRoom(-margin), true)
	require.Empty(t, s.HandOver(now+reservePatience, members))
}

func TestWhichVotersAreAskedForReports(t *testing.T) {
	t.Parallel()
	b, both := []Effect{Checkup{"b"}}, []Effect{Checkup{"b"}, Checkup{"c"}}
	for name, x := range map[string]struct {
		change func(*Space, *Facts)
		held   bool
		want   []Effect
	}{
		"the reports are current": {func(*Space, *Facts) {}, false, nil},
		"one has not reported":    {func(s *Space, _ *Facts) { delete(s.reports, "b") }, false, b},
		"much was written":        {func(s *Space, _ *Facts) { s.Charge(SmallCost + 1) }, false, both},
		"a write waits":           {func(*Space, *Facts) {}, true, both},
		"one was just asked":      {func(_ *Space, f *Facts) { f.Members[2].Asked = now }, true, b},
		"one is silent":           {func(_ *Space, f *Facts) { silentC(f) }, true, b},
	} {
		s, f := leading(0, 0, 0), leader()
		s.Review(now, f.Members, 0)
		x.change(s, f)
		require.Equal(t, x.want, s.AskVoters(now, f.Members, x.held), name)
		require.Equal(t, x.held, s.Deadline() != never, name)
	}
}

func TestLargeOverwritesLeaveRoomForDiscovery(t *testing.T) {
	t.Parallel()
	for _, total := range []int64{64 << 20, 1 << 30, 1 << 40} {
		margin := wire.Margin(total)
		disk := &wire.Space{Total: total, Reserve: min(2*margin, 32<<20)}
		disk.Free = disk.Reserve + margin
		fill := func(growth catalog.Growth, cost int64) (writes int) {
			for ; roomIn(disk, growth, cost) >= cost; writes++ {
				disk.Free, disk.Grown = disk.Free-cost, disk.Grown+cost
			}
			return writes
		}
		require.Zero(t, fill(catalog.Adds, 1000))
		require.Positive(t, fill(catalog.Keeps, 300_000))
		for _, growth := range []catalog.Growth{catalog.Essential, catalog.Keeps, catalog.Frees} {
			require.Greater(t, fill(growth, 1000), 1000, "growth %d on %d bytes", growth, total)
		}
	}
}
