package disks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/raft"
	"concord/store"
)

func damagedB(f *Facts) { f.Members[1].Damaged = true }
func silentC(f *Facts)  { f.Members[2].Missed, f.Members[2].Responds = true, false }

func noRoomForACopy(f *Facts) {
	f.Disk = withRoom(0)
	f.Disk.State = total / 2
}

func TestNextStepOfARepair(t *testing.T) {
	t.Parallel()
	broken, paused, missing := Repair{StateDamage: damaged}, Repair{StateDamage: damaged, paused: true}, Repair{missing: true}
	pause, resume := []Effect{SetStateless{true}}, []Effect{SetStateless{false}}
	for name, x := range map[string]struct {
		r             Repair
		f             *Facts
		want          []Effect
		prefersLeader bool
	}{
		"a whole follower":             {Repair{}, follower(), nil, false},
		"a whole leader":               {Repair{}, leader(), nil, false},
		"damaged":                      {broken, follower(), pause, true},
		"so is the leader":             {broken, follower(damagedB), nil, false},
		"there is no leader":           {broken, follower(func(f *Facts) { f.Leader.ID = "" }), nil, false},
		"the leader is stuck":          {broken, follower(func(f *Facts) { f.Leader.Stuck = true }), nil, true},
		"a copy has no room":           {broken, follower(noRoomForACopy), nil, true},
		"the copy has taken that room": {paused, follower(noRoomForACopy), nil, true},
		"the leader is damaged by now": {paused, follower(damagedB), resume, false},
		"a damaged leader":             {broken, leader(damagedB), []Effect{HandOver{DamagedState, []raft.ID{"c"}}}, false},
		"no follower is whole":         {broken, leader(damagedB, silentC), nil, false},
		"missing":                      {missing, follower(), nil, true},
	} {
		require.Equal(t, x.want, quiet(x.r.Check(x.f)), name)
		require.Equal(t, x.prefersLeader, x.r.PrefersLeader(), name)
	}
}

func TestStepsOfARepairWaitBeforeTheyAreRepeated(t *testing.T) {
	t.Parallel()
	later := func(f *Facts) { f.Now += RepairRetry }
	r := NewRepair(false, damaged, nil)
	require.NotEmpty(t, r.Check(leader()))
	require.NotEmpty(t, r.Check(leader()), "Raft has refused the transfer")
	r.OnHandOver(now)
	require.Empty(t, r.Check(leader()))
	require.NotEmpty(t, r.Check(leader(later)))

	require.Equal(t, []Effect{SetStateless{true}}, quiet(r.Check(follower())))
	r.OnChunkFailed(now)
	require.Equal(t, []Effect{SetStateless{false}}, quiet(r.Check(follower())))
	require.Equal(t, []Effect{SetStateless{true}}, quiet(r.Check(follower(later))))
	require.Len(t, r.OnInstalled(), 1)
	require.False(t, r.AvoidsState())
}

func TestWhomAStatelessLeaderPromotes(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		change   func(*Facts)
		promotes bool
	}{
		"only a nonvoter has a state": {nil, true},
		"a voter has one":             {func(f *Facts) { f.Raft.Followers[0].Stateless = false }, false},
		"the nonvoter lags":           {func(f *Facts) { f.Raft.Followers[1].Match-- }, false},
		"the nonvoter is silent":      {func(f *Facts) { f.Answering = nil }, false},
		"a transfer is under way":     {func(f *Facts) { f.Raft.TransferTo = "b" }, false},
	} {
		f := leader(func(f *Facts) { f.Raft.Followers[0].Stateless, f.Raft.Followers[1].Voter = true, false }, x.change)
		var want []Effect
		if x.promotes {
			want = []Effect{Promote{f.Config.Servers[2]}}
		}
		require.Equal(t, want, (&Repair{missing: true}).Check(f), name)
	}
}

func TestWhenTheSpareStateIsChecked(t *testing.T) {
	t.Parallel()
	empty := func(f *Facts) { f.Raft.LastIndex = 0 }
	for name, x := range map[string]struct {
		missing bool
		change  func(*Facts)
		m       raft.Message
		want    []Effect
	}{
		"the leader has a state":    {true, nil, raft.Message{Term: term}, nil},
		"the leader has none":       {true, nil, raft.Message{Term: term, Stateless: true}, []Effect{CheckSpare{}}},
		"the leader's is damaged":   {true, damagedB, raft.Message{Term: term}, []Effect{CheckSpare{}}},
		"a former leader has none":  {true, nil, raft.Message{Term: term - 1, Stateless: true}, nil},
		"this server has a state":   {false, nil, raft.Message{Term: term, Stateless: true}, nil},
		"this server is empty":      {false, empty, raft.Message{Term: term, Stateless: true}, []Effect{CheckSpare{}}},
		"and still counts as voter": {false, empty, raft.Message{Term: term, Stateless: true, Voter: true}, nil},
	} {
		r, f := Repair{missing: x.missing}, follower(x.change)
		require.Empty(t, r.OnAppend(f, &x.m), name)
		f.Now += f.ElectionTimeout
		require.Equal(t, x.want, r.OnAppend(f, &x.m), name)
		require.Empty(t, r.OnAppend(f, &x.m), name)
	}
}

func TestAnEmptyServerAsksTheLeaderBeforeItTriesItsSpare(t *testing.T) {
	t.Parallel()
	r, m := Repair{}, &raft.Message{Term: term, Cluster: "ours"}
	f := follower(func(f *Facts) { f.Raft.LastIndex, f.Members, f.SetAside = 0, nil, true })
	require.Equal(t, []Effect{AskLeader{term}}, r.OnAppend(f, m))
	r.OnLeaderResponse(AskLeader{term}, &wire.Response{Reply: &wire.Reply{Condition: &wire.Condition{Damaged: true}}})
	require.Empty(t, r.OnAppend(f, m))
	f.Now += f.ElectionTimeout
	require.Equal(t, []Effect{CheckSpare{}}, r.OnAppend(f, m))

	ours, theirs := raft.SnapshotMeta{Config: voters()}, raft.SnapshotMeta{Config: raft.Configuration{Cluster: "theirs"}}
	require.Empty(t, r.OnSpareChecked(now, theirs, nil))
	require.Empty(t, quiet(r.OnSpareChecked(now, ours, store.ErrDamaged)))
	require.Equal(t, []Effect{InstallSpare{ours}}, r.OnSpareChecked(now, ours, nil))
}

func TestAStatelessLeaderCountsAsNone(t *testing.T) {
	t.Parallel()
	leads := raft.RoleChange{Role: raft.Leader, Term: term, Leader: "a"}
	follows := raft.RoleChange{Role: raft.Follower, Term: term, Leader: "b"}
	none := raft.RoleChange{Role: raft.Follower, Term: term}
	for name, x := range map[string]struct {
		r            Repair
		change, want raft.RoleChange
	}{
		"this leader has a state":   {Repair{}, leads, leads},
		"this leader has none":      {Repair{missing: true}, leads, none},
		"the other leader has none": {Repair{statelessTerm: term}, follows, none},
		"a former leader had none":  {Repair{statelessTerm: term - 1}, follows, follows},
	} {
		got, _ := x.r.OnRole(x.change)
		require.Equal(t, x.want, got, name)
	}
}

func TestWhichEntriesAStatelessServerDeclines(t *testing.T) {
	t.Parallel()
	r := Repair{paused: true}
	require.True(t, r.Declines(&raft.Message{Sure: 1, PrevIndex: 5}, 5))
	require.False(t, r.Declines(&raft.Message{Sure: 1, PrevIndex: 4}, 5), "they lead up to a membership change")
	require.False(t, r.Declines(&raft.Message{Sure: 1, Stateless: true}, 0), "the leader is stateless")
	require.False(t, r.Declines(&raft.Message{}, 0), "the leader has committed nothing")
	require.False(t, new(Repair).Declines(&raft.Message{Sure: 1}, 0), "this server has a state")
}

func TestWhoWantsToDropItsState(t *testing.T) {
	t.Parallel()
	refused := shortage{term, now + time.Second, voters("a", "b", "c")}
	for name, x := range map[string]struct {
		r    Repair
		f    *Facts
		asks bool
	}{
		"a snapshot did not fit":          {Repair{shortage: refused}, follower(), true},
		"that was in an earlier term":     {Repair{shortage: refused}, follower(func(f *Facts) { f.Term++ }), false},
		"that was long ago":               {Repair{shortage: refused}, follower(func(f *Facts) { f.Now += time.Second }), false},
		"the log is damaged":              {Repair{shortage: refused, LogDamage: damaged}, follower(), false},
		"the log is complete":             {Repair{shortage: refused}, follower(func(f *Facts) { f.Raft.FirstIndex = 1 }), false},
		"the disk is exhausted":           {Repair{shortage: refused}, follower(exhausted), true},
		"there is no state to drop":       {Repair{shortage: refused, missing: true}, follower(), false},
		"a spare state is in the way":     {Repair{shortage: refused, missing: true}, follower(func(f *Facts) { f.SpareState = true }), true},
		"damaged, and a copy has room":    {Repair{StateDamage: damaged}, follower(), false},
		"damaged, and a copy has no room": {Repair{StateDamage: damaged}, follower(noRoomForACopy), true},
		"damaged, and leading":            {Repair{StateDamage: damaged}, leader(noRoomForACopy), false},
		"whole, and a copy has no room":   {Repair{}, follower(noRoomForACopy), false},
	} {
		require.Equal(t, x.asks, len(x.r.OnAppend(x.f, &raft.Message{Term: x.f.Term})) == 2, name)
		require.Empty(t, x.r.OnAppend(x.f, &raft.Message{Term: x.f.Term}), name)
	}
}

func exhausted(f *Facts) { f.Disk, f.RunningOut = withRoom(-margin-reserve/2-1), true }

func TestWhenAFollowerSparesItsDisk(t *testing.T) {
	t.Parallel()
	stateless := func(log int64) func(*Facts) {
		return func(f *Facts) { f.Disk, f.Stateless, f.LogMemory = withRoom(total/2), true, log }
	}
	for name, x := range map[string]struct {
		f      *Facts
		spares bool
	}{
		"it has half of its reserve":   {follower(func(f *Facts) { f.Disk = withRoom(-margin - reserve/2) }), false},
		"it has less":                  {follower(exhausted), true},
		"it leads":                     {leader(exhausted), false},
		"another voter is silent":      {follower(exhausted, silentC), false},
		"another voter is damaged":     {follower(exhausted, damagedB), false},
		"another voter catches up":     {follower(exhausted, func(f *Facts) { f.Members[2].Behind = true }), false},
		"another voter is exhausted":   {follower(exhausted, func(f *Facts) { f.Members[2].Exhausted = true }), false},
		"the leader needs it":          {follower(exhausted, func(f *Facts) { f.Leader.NeedsThis = true }), false},
		"stateless, with a short log":  {follower(stateless(margin)), false},
		"stateless, with a longer log": {follower(stateless(margin + 1)), true},
		"the quorum needs that log":    {follower(stateless(margin+1), silentC), false},
	} {
		require.Equal(t, x.spares, SparesDisk(x.f), name)
	}
}

func TestAStrandedFollowerAsksForTheStateUntilTheQuorumNeedsIt(t *testing.T) {
	t.Parallel()
	r := Repair{}
	after := func(d time.Duration) func(*Facts) { return func(f *Facts) { f.Now += d } }
	require.Empty(t, r.Check(follower(exhausted)))
	require.Empty(t, r.Check(follower(exhausted, after(SpaceRetry-1))))
	require.Equal(t, []Effect{SetStateless{true}}, quiet(r.Check(follower(exhausted, after(SpaceRetry)))))
	require.Equal(t, []Effect{SetStateless{false}}, quiet(r.Check(follower(exhausted, after(SpaceRetry), silentC))))
}

// The snapshot names five voters, although this server's own configuration has three. The first to respond is c.
func TestAStateIsDroppedOnlyBesideAQuorumOfWholeOnes(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		others []raft.ID
		change func(*Facts, *wire.Response) // before c responds
		drops  bool
	}{
		"a quorum with the leader":    {[]raft.ID{"b", "d"}, func(*Facts, *wire.Response) {}, true},
		"a quorum without the leader": {[]raft.ID{"d", "e"}, func(*Facts, *wire.Response) {}, false},
		"no quorum":                   {[]raft.ID{"b"}, func(*Facts, *wire.Response) {}, false},
		"the term has ended":          {[]raft.ID{"b", "d"}, func(f *Facts, _ *wire.Response) { f.Term++ }, false},
		"one is damaged":              {[]raft.ID{"b", "d"}, func(_ *Facts, r *wire.Response) { r.Reply.Condition.Damaged = true }, false},
		"one has left":                {[]raft.ID{"b", "d"}, func(_ *Facts, r *wire.Response) { r.Reply.Left = true }, false},
		"one lags":                    {[]raft.ID{"b", "d"}, func(_ *Facts, r *wire.Response) { r.LastContact = time.Minute }, false},
		"one is not verified": {[]raft.ID{"b", "d"},
			func(_ *Facts, r *wire.Response) { r.Reply.Condition.Verification.Completed = false }, false},
		"one has a damaged log": {[]raft.ID{"b", "d"},
			func(_ *Facts, r *wire.Response) { r.Reply.Condition.Verification.LogDamaged = true }, false},
	} {
		r, f := Repair{}, follower()
		chunk := &raft.ChunkWrite{Leader: term, Meta: raft.SnapshotMeta{Config: voters("a", "b", "c", "d", "e")}}
		require.Equal(t, []Effect{DropApplied{}}, quiet(r.OnNoRoom(f, chunk)), name)
		asked := r.OnAppend(f, &raft.Message{Term: term})
		require.Len(t, asked, 4, name)
		var effects []Effect
		for _, id := range append([]raft.ID{"c"}, x.others...) {
			resp := &wire.Response{KnownLeader: true,
				Reply: &wire.Reply{Condition: &wire.Condition{Verification: &wire.Verification{Completed: true}}}}
			if id == "c" {
				x.change(f, resp)
			}
			effects = append(effects, r.OnVoterResponse(f, AskVoter{id, asked[0].(AskVoter).Round}, resp)...)
		}
		if x.drops {
			require.Equal(t, []Effect{Stop{ErrDropState}}, effects, name)
		} else {
			require.Empty(t, effects, name)
		}
	}
}

func TestAStateIsDroppedOnlyIfTheLeadersThenFits(t *testing.T) {
	t.Parallel()
	const state, roomy = total / 4, reserve + margin
	for name, x := range map[string]struct {
		before, free, leaders int64 // before was free a second earlier
		drops                 bool
	}{
		"equal states have filled equal disks":  {roomy, roomy, state, true},
		"they have taken half of the margin":    {roomy - margin/2, roomy - margin/2, state, true},
		"the leader does not say":               {roomy, roomy, 0, true},
		"the leader's has outgrown this disk":   {roomy, roomy, state + roomy, false},
		"a deletion has shrunk the leader's":    {reserve / 4, reserve / 4, state / 2, true},
		"the smallest disk, before a deletion":  {reserve / 4, reserve / 4, state + margin, false},
		"another program has filled the disk":   {reserve / 4, reserve / 4, state, false},
		"it has left only the reserve":          {reserve, reserve, state - margin/2, false},
		"it has yet to take what was just free": {reserve, reserve + margin/2, state, false},
	} {
		onDisk := func(free int64, later time.Duration) *Facts {
			return follower(func(f *Facts) {
				f.Disk = withRoom(free - roomy)
				f.Disk.State, f.Now = state, now+later
			})
		}
		r, f := Repair{}, onDisk(x.free, time.Second)
		r.OnAppend(onDisk(x.before, 0), &raft.Message{Term: term})
		r.OnNoRoom(f, &raft.ChunkWrite{Leader: term, Meta: raft.SnapshotMeta{Config: f.Config}})
		var effects []Effect
		for _, asked := range r.OnAppend(f, &raft.Message{Term: term}) {
			c := &wire.Condition{Verification: &wire.Verification{Completed: true}, Space: &wire.Space{StateBytes: x.leaders}}
			effects = r.OnVoterResponse(f, asked.(AskVoter), &wire.Response{KnownLeader: true, Reply: &wire.Reply{Condition: c}})
		}
		require.Equal(t, x.drops, len(effects) > 0, name)
	}
}

func TestWhenTheQuorumNeedsASuspect(t *testing.T) {
	t.Parallel()
	done, running := &wire.Verification{Completed: true}, &wire.Verification{}
	unaskedB := func(f *Facts) { f.Members[1].Answered = false }
	for name, x := range map[string]struct {
		r                   Repair
		own                 *wire.Verification
		f                   *Facts
		damaged, unverified bool
	}{
		"all are whole":                {Repair{}, done, leader(silentC), false, false},
		"the others are a quorum":      {Repair{}, done, leader(damagedB), false, false},
		"one is damaged, one silent":   {Repair{}, done, leader(damagedB, silentC), true, true},
		"two are damaged":              {Repair{StateDamage: damaged}, done, leader(damagedB), true, true},
		"the first pass is under way":  {Repair{}, running, leader(silentC), false, true},
		"the first pass is overdue":    {Repair{}, &wire.Verification{Overdue: true}, leader(silentC), false, false},
		"one has not reported yet":     {Repair{}, done, leader(unaskedB, silentC), false, true},
		"nothing verifies these files": {Repair{}, nil, leader(unaskedB, silentC), false, false},
	} {
		require.Equal(t, x.damaged, x.r.QuorumNeedsDamaged(x.f.Members), name)
		require.Equal(t, x.unverified, x.r.QuorumNeedsUnverified(x.f.Members, x.own), name)
	}
}
