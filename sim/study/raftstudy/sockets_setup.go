package raftstudy

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"concord/sim/study"
)

type socketSettings struct {
	RunOn     string  `options:"simulator,sockets" about:"sockets: a real process for each node; -sockets compares both"`
	TimeScale float64 `about:"on sockets, how many times as long each time takes; by default a message then costs 0.5 ms"`
}

const minTimeScale, maxTimeScale = 0.01, 100_000

// InRealTime is that of study.Real.
func (s *setup) InRealTime() bool { return s.Sockets.RunOn == study.OnSockets }

// deriveTimeScale makes the modelled cost of a message large against its real cost, which all nodes pay on few cores.
func (s *setup) deriveTimeScale(given func(string) bool) {
	const least, perNode = 500 * time.Microsecond, 60 * time.Microsecond
	if given("time-scale") || !s.InRealTime() {
		return
	}
	// A leader handles a request, its response, and two messages for each follower.
	servers := time.Duration(max(1, s.Servers))
	cost := cmp.Or((s.RequestCost+(servers-1)*(s.SendCost+s.ReceiveCost))/(2*servers)+s.OfBytes(s.Load.WriteBytes), forever)
	wanted := max(least, perNode*servers)
	s.Sockets.TimeScale = min(maxTimeScale, math.Ceil(float64(wanted)/float64(cost)))
}

// validateSockets refuses all that real processes would ignore.
func (s *setup) validateSockets() error {
	refuse := func(what, remedy string) error {
		return fmt.Errorf("%s cannot run on sockets: %s, or leave out -sockets", what, remedy)
	}
	switch {
	case !s.InRealTime():
		return nil
	case s.Protocol == raftName:
		return refuse("the study's Raft is no protocol of the lab, so it", "choose another protocol, such as multi-paxos")
	case len(s.Events) > 0:
		return refuse("events", "remove them")
	case s.Events == nil && !s.is(load):
		return refuse("scenario="+s.Scenario, "use scenario=load")
	case s.Loss > 0:
		return refuse("loss", "remove it")
	case s.Bandwidth > 0:
		return refuse("a limit of bandwidth", "use kib-cost")
	case !(s.Sockets.TimeScale >= minTimeScale && s.Sockets.TimeScale <= maxTimeScale):
		return fmt.Errorf("time-scale must be %v to %v", minTimeScale, maxTimeScale)
	case (s.WarmUp+s.Duration).Seconds()*s.Sockets.TimeScale > study.MaxDuration.Seconds():
		return fmt.Errorf("at time-scale=%v a run would take over %v: lower duration", s.Sockets.TimeScale, study.MaxDuration)
	}
	return nil
}

func (s *setup) realDuration() time.Duration {
	start := 200 * time.Millisecond
	if !s.leaderless {
		start += s.Raft.ElectionTimeout
	}
	return start + time.Duration(float64(s.WarmUp+s.Duration)*s.Sockets.TimeScale)
}

func (s *setup) socketAssumptions() []string {
	if !s.InRealTime() {
		return nil
	}
	return []string{"On sockets, each node is a process on protocol/runner, with TCP over loopback. Clients reach it by a pipe.",
		"Such a node sleeps for its costs, its disk and its latency. All times are stretched by time-scale, and the results " +
			"are in modelled time. So these runs check the queues, the batches and the transport, but not the costs."}
}
