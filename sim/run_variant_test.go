package sim

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/internal/setting"
	"concord/raft"
	"concord/sim/situation"
	"concord/sim/trace/safety"
	"concord/swim"
)

func vary(t *testing.T, o Options, set, without string) Options {
	t.Helper()
	v, err := parseVariant(set, without)
	require.NoError(t, err)
	o, err = o.With(v)
	require.NoError(t, err)
	return o
}

// startedCores starts a host, and returns the configurations that its cores report.
func startedCores(t *testing.T, h *Host) (ofRaft, ofSwim []any) {
	h.w.tune = func(c *node.Config) {
		c.Raft.Observe = func(o raft.Observation) {
			if o.Config != nil {
				ofRaft = append(ofRaft, new(*o.Config))
			}
		}
		c.LAN.Swim.Observe = func(o *swim.Observation) {
			if o.Started != nil {
				ofSwim = append(ofSwim, new(*o.Started))
			}
		}
		c.WAN.Swim.Observe = c.LAN.Swim.Observe
	}
	require.NoError(t, h.boot())
	return ofRaft, ofSwim
}

// The options have all that chooses settings by itself, and a WAN pool.
func TestEachSettingReachesItsCore(t *testing.T) {
	t.Parallel()
	o := upkeep(1)
	o.Unjudged, o.Remote, o.CPU = true, Remote{Servers: 1, Fast: true}, CPU{Entry: ms, EntryKiB: ms}
	cores := func(o Options, f setting.Field) []any {
		w := newWorld(o, nil)
		defer w.close()
		ofRaft, ofSwim := startedCores(t, w.hosts[0])
		require.Equal(t, []int{1, 2}, []int{len(ofRaft), len(ofSwim)})
		if isAmong(setting.Choice{Name: f.Name}, raftSettings()) {
			return ofRaft
		}
		return ofSwim
	}
	for _, f := range Settings() {
		usual := cores(o, f)[0]
		value := map[string]string{"on": "off", "off": "on"}[f.Get(usual)]
		switch v := f.Value(usual); {
		case f.Name == "probe-timeout": // it must fit the interval of both pools
			value = "123ms"
		case v.CanInt():
			v.SetInt(v.Int() + 1)
			value = f.Get(usual)
		case value == "":
			value = "1"
		}
		for _, got := range cores(vary(t, o, f.Name+"="+value, ""), f) {
			require.Equal(t, value, f.Get(got), f.Name)
		}
	}
}

func TestSettingsNameAgentsByTheirPlaceInTheDatacenter(t *testing.T) {
	t.Parallel()
	o := defaultOptions()
	o.Unjudged, o.Agents, o.Remote = true, 1, Remote{Servers: 2}
	o = vary(t, o, "b.fanout=7,fanout=5,d.fanout=8,d.max-inflight=1,e.fanout=9", "")
	require.Equal(t, "d.max-inflight=1,e.fanout=9", o.Unused().String())
	w := newWorld(o, nil)
	defer w.close()
	var got []int
	for _, h := range append(w.all(), w.hosts[1].newTwin(true)) {
		_, ofSwim := startedCores(t, h)
		got = append(got, ofSwim[0].(*swim.Config).GossipNodes)
	}
	require.Equal(t, []int{5, 7, 5, 8, 5, 7, 7}, got)
}

func TestOnlyChoicesCanBeWaived(t *testing.T) {
	t.Parallel()
	var all []string
	for _, rule := range Rules() {
		all = append(all, rule.Name)
	}
	for _, c := range Choices() {
		require.NotEmpty(t, c.Text, "%s is no promise", c.Name)
		require.GreaterOrEqual(t, slices.Index(all, c.Name), len(all)-len(choices), "a rule is also named %s", c.Name)
	}
	o := vary(t, defaultOptions(), "", strings.Join(all, ","))
	kept := []string{"linearizability", "commit during a lease", "durability", "liveness"}
	for _, p := range safety.Properties {
		kept = append(kept, strings.ToLower(p.Name))
	}
	for _, name := range kept {
		require.Contains(t, promises, name)
		w := newWorld(o, nil)
		w.fail(name, "harm")
		require.ErrorContains(t, failure(w), name+" violated")
		require.NotContains(t, failure(w).Error(), "waive it")
	}
}

func TestWaiversReachBothJudges(t *testing.T) {
	t.Parallel()
	w := newWorld(vary(t, defaultOptions(), "", "vote-is-due"), nil)
	defer w.close()
	h := w.hosts[0]
	require.NoError(t, h.boot())
	require.Equal(t, "vote-is-due (choice)", h.disk.judge.Waived.String())
	require.Equal(t, "vote-is-due (choice)", h.memberJudge(h.name).Waived.String())
}

func TestAWaivedDeadlineHidesNoOther(t *testing.T) {
	t.Parallel()
	w := newWorld(vary(t, defaultOptions(), "", "catch-up"), nil)
	var x taskList
	x.pending("catch-up", -1, "first")
	x.pending("replicas", -1, "second")
	x.checkDeadlines(w)
	require.ErrorContains(t, failure(w), "replicas violated")
}

// longLease is an unsafe variant: the lease of server a outlasts the promises of its followers.
const longLease = "a.election-timeout=5s,a.lease-timeout=5s"

// deposeFirst pauses server a once it leads.
func deposeFirst(t *testing.T, without string) *World {
	w := newWorld(vary(t, defaultOptions(), longLease, without), nil)
	t.Cleanup(w.close)
	w.boot()
	w.RunUntil(10 * time.Second)
	w.leader().request(procedure(&wire.TransferLeader{ID: w.hosts[0].id}), func(*wire.Response) {})
	w.RunUntil(w.Now() + time.Second)
	require.Equal(t, "server-0", w.leader().name)
	w.hosts[0].pause()
	w.RunUntil(w.Now() + 4*time.Second)
	return w
}

func TestAWaiverLetsTheRunGoOn(t *testing.T) {
	t.Parallel()
	w := deposeFirst(t, "")
	require.Regexp(t, `^lease violated .* leads in term \d+, but the lease of server-0 .*\n.*waive it: -without=lease\n`, failure(w))
	w = deposeFirst(t, "lease,lease-from-quorum")
	require.Regexp(t, `^commit during a lease violated .* but the lease of server-0 .*\nreplay: `, failure(w))
	require.Contains(t, new(w.report()).Exercised(""), "for lease-from-quorum: reached 1 time")
}

func TestAnExcusedLeaseIsNoSituation(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"vm-pause", "slow-clocks"} {
		o := defaultOptions()
		o.Duration, o.Clients, o.Schedule = 3*time.Second, 1, []Fault{{Kind: kind}}
		r := Run(o, nil)
		require.NoError(t, r.Err())
		require.Greater(t, r.Stats.Elections, uint64(1), kind)
		require.Zero(t, r.Stats.Situations[situation.DeposedLeaseholder.Name], kind)
	}
}

func TestOnlyARunningAgentIsALiveSuspect(t *testing.T) {
	t.Parallel()
	suspected := func(strike func(*Host)) int {
		w := newWorld(defaultOptions(), nil)
		defer w.close()
		w.boot()
		w.RunUntil(faultsBegin)
		strike(w.hosts[0])
		w.RunUntil(w.Now() + 5*time.Second)
		return w.stats.Situations[situation.LiveSuspect.Name]
	}
	require.Positive(t, suspected((*Host).pause))
	require.Zero(t, suspected(func(h *Host) { h.crash("killed") }))
}

func TestReplaysAndReportsCarryTheVariant(t *testing.T) {
	t.Parallel()
	const set, without = "max-inflight=1,a.fanout=2", "lease,lease-from-quorum"
	require.Equal(t, "go test ./sim -preset=calm -seed=3 -set="+set+" -without="+without, vary(t, calm(3), set, without).Replay())

	o := defaultOptions()
	o.Duration, o.Settle, o.Faults.Latency = 0, 1, time.Hour
	small := Shrink(Run(vary(t, o, set, without), nil), time.Hour, func(string) {})
	again, err := ReadRepro(strings.NewReader(strings.Split(small.Options.Replay(), "'")[1]))
	require.NoError(t, err)
	r := Run(again.Options, nil)
	require.Equal(t, small.Hash, r.Hash)
	var page bytes.Buffer
	require.NoError(t, r.WriteHTML(&page))
	for _, want := range []string{"settings: " + set, "waived: lease (choice), lease-from-quorum (safety)", "not exercised"} {
		require.True(t, strings.Contains(page.String(), want), want)
		require.Contains(t, summary(&r), want)
	}
}

func TestAPassNamesUnjudgedServers(t *testing.T) {
	t.Parallel()
	for set, said := range map[string]bool{"b.own-term-commit=false": true, "own-term-commit=on,prevote=off,fanout=2": false} {
		require.Equal(t, said, strings.Contains(vary(t, defaultOptions(), set, "").Variant().Summary(""), "unjudged"), set)
	}
}

func TestAgentsWithoutCoordinatesComeToRest(t *testing.T) {
	t.Parallel()
	o, err := Preset("procedures", 1)
	require.NoError(t, err)
	for _, set := range []string{"coordinates=off", "a.coordinates=off"} {
		r := Run(vary(t, o, set, ""), nil)
		require.NoError(t, r.Err())
	}
}
