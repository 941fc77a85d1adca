package raftstudy_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/examples/chain"
	"concord/examples/multipaxos"
	"concord/examples/pigpaxos"
	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/raftstudy"
)

var examples = []study.Protocol{
	{Name: "paxos", Start: pigpaxos.Config{}.Start}, {Name: "chain", Start: chain.Config{}.Start},
	{Name: "multi-paxos", WithTimeouts: func(t protocol.Timeouts) protocol.Protocol { return multipaxos.Config{Timeouts: t}.Start }},
}

func loaded(settings, events string, more ...study.Protocol) (study.Setup, error) {
	values := study.Words("scenario=load disk=none latency=1ms servers=3 duration=2s").With(study.Words(settings)...)
	if values.Get("servers") == "1" {
		values = values.Without("latency")
	}
	if events != "" {
		values = values.Without("scenario").With(study.Pair{Name: "events", Value: events})
	}
	return raftstudy.Subject.With(append(more, examples...)...).Setup(values, nil)
}

func runLoaded(t *testing.T, settings, events string, more ...study.Protocol) study.Result {
	t.Helper()
	s, err := loaded(settings, events, more...)
	require.NoError(t, err, settings)
	result, err := s.Run(1)
	require.NoError(t, err, settings)
	require.Nil(t, result.Violation, settings)
	return result
}

func TestCostsFollowTheirFormulas(t *testing.T) {
	t.Parallel()
	const (
		one     = "clients=1 write-share=100 "
		many    = "clients=50 warm-up=200ms "
		queue   = "protocol=paxos servers=1 request-cost=1ms write-bytes=8 duration=60s "
		thinned = many + "write-share=0 preload=on client-round-trip=1ms bandwidth=8Mbit write-bytes=900 header-bytes=100 "
	)
	for _, c := range []struct {
		settings, measure string
		want              float64
	}{
		// The first follower's vote makes a majority, and its copy does not wait for the cost of the second copy.
		{one + "protocol=paxos send-cost=500us", "request-latency", 0.5 + 1 + 0.5 + 1},
		{one + "protocol=chain send-cost=1ms receive-cost=2ms request-cost=4ms client-round-trip=8ms", "commit", 3*(1+1+2) + 4 + 8},
		{one + "protocol=paxos request-cost=1ms", "messages-per-request", 6},
		{many + "protocol=paxos send-cost=100us receive-cost=200us request-cost=400us servers=5", "requests", 1e6 / (400 + 4*300)},
		{many + "protocol=multi-paxos batches=off send-cost=100us receive-cost=400us", "requests", 1000},
		{many + "write-share=0 request-cost=500us", "requests", 2000},
		{many + "write-share=0 preload=on kib-cost=1ms write-bytes=1000 header-bytes=12", "requests", 1000},
		{thinned, "requests", 1000},
		{thinned + "protocol=chain", "requests", 1000},
		{thinned + "protocol=chain", "bytes-per-request", 1100},
		// M/D/1 at a utilization of u: s + us / (2(1-u)).
		{queue + "arrivals=poisson rate=500", "request-latency", 1.5},
		{queue + "arrivals=poisson rate=700", "request-latency", 1 + 0.7/0.6},
		{queue + "arrivals=poisson rate=700", "utilization", 70},
		{queue + "rate=200 write-share=25", "commits", 50},
	} {
		require.InEpsilon(t, c.want, runLoaded(t, c.settings, "").Values[c.measure], 0.04, c)
	}
}

func TestBatchesGrowWithTheLoad(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"raft", "multi-paxos"} {
		messages := func(settings string) float64 {
			const costs = " write-share=100 receive-cost=500us request-cost=200us duration=1s protocol="
			return runLoaded(t, settings+costs+name, "").Values["messages-per-request"]
		}
		require.GreaterOrEqual(t, messages("clients=1"), 6.0, name)
		require.GreaterOrEqual(t, messages("clients=30 batches=off"), 6.0, name)
		require.Less(t, messages("clients=30"), 3.0, name)
	}
}

// recorder is a protocol whose first node charges its work, and then sends to the second node. It notes each input.
type recorder struct {
	env   *protocol.Env
	notes *[]string
}

func (r *recorder) note(text string)                { *r.notes = append(*r.notes, text) }
func (r *recorder) OnMessage(protocol.Addr, []byte) { r.note("message") }
func (r *recorder) OnTimer()                        { r.note("timer") }
func (r *recorder) Role() protocol.Role             { return protocol.Role{Writes: r.env.Self == "a"} }

func (r *recorder) OnRequest(*protocol.Call) {
	r.note("request")
	for range 2 {
		r.env.Charge(100 * time.Millisecond)
		r.env.Send("b", []byte("x"))
	}
	r.env.SetTimer(0)
}

func record(t *testing.T, settings, events string) (string, study.Result) {
	var notes []string
	result := runLoaded(t, "protocol=recorder write-share=100 think-time=1us warm-up=0s "+settings, events, study.Protocol{
		Name: "recorder", Start: func(env *protocol.Env) (protocol.Node, error) { return &recorder{env, &notes}, nil }})
	return strings.Join(notes, " "), result
}

func TestACrashDropsWhatIsNotPaid(t *testing.T) {
	t.Parallel()
	notes, result := record(t, "clients=1", "150ms crash a")
	require.Equal(t, 1, strings.Count(notes, "message"))
	require.InDelta(t, 100*0.150/2, result.Values["utilization"], 0.01)
}

// The second and the third request arrive during the first turn. The timer that the second sets is due before the third.
func TestTheTimerFollowsTheInputsOfATurn(t *testing.T) {
	t.Parallel()
	notes, _ := record(t, "clients=3", "")
	require.Equal(t, "request timer request request timer", strings.ReplaceAll(notes, " message", ""))
}

func TestTroubles(t *testing.T) {
	t.Parallel()
	const open = "arrivals=poisson duration=5s "
	for _, c := range []struct {
		settings, events string
		want             []study.Trouble
	}{
		{open + "protocol=paxos request-cost=1ms rate=900", "", nil},
		{open + "protocol=paxos request-cost=1ms rate=1100", "", []study.Trouble{study.Overloaded}},
		{open + "protocol=paxos request-cost=1ms rate=1100 warm-up=20s", "", []study.Trouble{study.Overloaded}},
		{open + "protocol=chain receive-cost=1ms rate=1100 write-share=100", "", []study.Trouble{study.Overloaded}},
		{open + "request-cost=1ms rate=3000", "", []study.Trouble{study.Overloaded, study.Refusals, study.Elections}},
		{open + "protocol=paxos request-cost=1ms rate=1200", "0s cut follower for 10ms", []study.Trouble{study.Overloaded}},
		// The window limits this leader, and no resource does.
		{open + "rate=2000 write-share=100 latency=20ms max-inflight=1 max-append-entries=10 request-cost=10us", "",
			[]study.Trouble{study.Overloaded}},
		// A step of the latency, and a chain that is broken, raise the backlog without overload.
		{open + "rate=4000 disk=2ms request-cost=10us", "2500ms delay all 50ms", nil},
		{open + "rate=4000 disk=2ms request-cost=10us", "3400ms disk all 100ms", nil},
		{open + "protocol=chain request-cost=10us", "1s crash b", []study.Trouble{study.Timeouts}},
		// Batches keep the processor and the disk busy long before the peak.
		{open + "receive-cost=1ms disk=5ms rate=2000", "", nil},
		{open + "protocol=paxos latency=400ms request-cost=1ms rate=920", "", nil},
		{"protocol=paxos request-cost=10ms clients=50 client-timeout=200ms", "", []study.Trouble{study.Timeouts}},
		{open + "receive-cost=1ms disk=5ms rate=2000", "1s crash leader", []study.Trouble{study.Timeouts, study.Refusals, study.Elections}},
	} {
		result := runLoaded(t, c.settings, c.events)
		require.Equal(t, c.want, result.Troubles, c)
		_, hasLatency := result.Values["commit"]
		require.Equal(t, slices.Contains(c.want, study.Overloaded), !hasLatency, c)
	}
}

func TestANearlyFullQueueIsNotOverloaded(t *testing.T) {
	t.Parallel()
	s, err := loaded("protocol=paxos servers=1 request-cost=1ms rate=950 arrivals=poisson warm-up=1s", "")
	require.NoError(t, err)
	for seed := range uint64(30) {
		result, err := s.Run(seed)
		require.NoError(t, err)
		require.Empty(t, result.Troubles, seed)
	}
}

func TestClosedLoopsAreBoundedByWhatTheyReallySend(t *testing.T) {
	t.Parallel()
	const eager = "clients=256 think-time=none client-round-trip=400us latency=100us duration=20s "
	require.Positive(t, runLoaded(t, eager+"protocol=paxos receive-cost=1ms send-cost=1ms", "").Values["requests"])
	require.Positive(t, runLoaded(t, eager+"protocol=chain bandwidth=10Mbit write-bytes=5000", "").Values["requests"])
	s, err := loaded(eager+"protocol=chain write-bytes=1000000", "")
	require.NoError(t, err)
	_, err = s.Run(1)
	require.ErrorContains(t, err, "200 MB")
}

// relay is a protocol whose role moves from a to b at the timer. Only b responds.
type relay struct {
	env     *protocol.Env
	serving bool
}

func (r *relay) OnMessage(protocol.Addr, []byte) {}
func (r *relay) OnTimer()                        { r.serving = r.env.Self == "b" }
func (r *relay) Role() protocol.Role             { return protocol.Role{Writes: r.serving} }

func (r *relay) OnRequest(c *protocol.Call) {
	if r.env.Self == "b" {
		c.Respond("ok")
	}
}

func TestClientsFollowARoleThatMoves(t *testing.T) {
	t.Parallel()
	result := runLoaded(t, "protocol=relay clients=1 write-share=100", "", study.Protocol{Name: "relay",
		Start: func(env *protocol.Env) (protocol.Node, error) {
			env.SetTimer(time.Second)
			return &relay{env, env.Self == "a"}, nil
		}})
	require.Positive(t, result.Values["requests"])
}

func TestAShortRunOfLargeBatchesIsWarnedOf(t *testing.T) {
	t.Parallel()
	const settings = "clients=200 request-cost=1ms warm-up=1s duration="
	require.Contains(t, runLoaded(t, settings+"500ms", "").Caveats["requests"], "Raise duration")
	longer := runLoaded(t, settings+"5s", "")
	require.Empty(t, longer.Caveats)
	require.InEpsilon(t, 1000, longer.Values["requests"], 0.05)
}

func TestOverloadWithoutCostsHasNoLatency(t *testing.T) {
	t.Parallel()
	result := runLoaded(t, "bandwidth=8Mbit write-bytes=1000 writes=800", "")
	for _, measure := range []string{"commit", "commit-p99", "request-latency"} {
		require.NotContains(t, result.Values, measure)
		require.Contains(t, result.Unbounded, measure)
	}
	require.Positive(t, result.Values["commits"])
}

// A response that is under way when a later write commits shows no stale read.
func TestCostsCauseNoFalseViolation(t *testing.T) {
	t.Parallel()
	const slow = "send-cost=300us receive-cost=1ms request-cost=500us client-round-trip=30ms clients=20 disk=1ms-3ms duration=6s "
	for _, settings := range []string{"route=any-leader check-quorum=off", "read-at=follower", "read-mode=read-index batches=off",
		"protocol=multi-paxos route=any-leader"} {
		result := runLoaded(t, slow+settings, "0s cut leader for 2s; 3s crash current-leader for 100ms every 1500ms")
		require.Positive(t, result.Values["commits"], settings)
	}
}

func TestSocketsRefuseWhatTheyCannotDo(t *testing.T) {
	t.Parallel()
	const real = "run-on=sockets protocol=multi-paxos receive-cost=10us "
	for settings, want := range map[string]string{
		"protocol=raft":                 "the study's Raft",
		"scenario=partition":            "use scenario=load",
		"loss=1":                        "loss cannot run on sockets",
		"bandwidth=1Mbit":               "bandwidth cannot run on sockets",
		"time-scale=0":                  "time-scale must be",
		"duration=1h clients=1":         "lower duration",
		"run-on=simulator time-scale=2": "it needs -sockets",
	} {
		_, err := loaded(real+settings, "")
		require.ErrorContains(t, err, want, settings)
	}
	_, err := loaded(real, "0s crash leader")
	require.ErrorContains(t, err, "events cannot run on sockets")
}
