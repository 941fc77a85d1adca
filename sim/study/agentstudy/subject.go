// Package agentstudy is the subject "agents" of studies: whole agents of package sim, in which Raft, gossip and the
// catalog work together. It weighs how soon they notice a vanished host against their mistakes.
package agentstudy

import (
	"errors"
	"fmt"
	"math"
	"time"

	"concord/agent/node"
	"concord/raft"
	"concord/sim"
	"concord/sim/study"
	"concord/swim"
)

// Subject is a datacenter.
var Subject = &study.Subject{
	Name:  "agents",
	About: "whole agents under loss and stalls: needless elections, false failures, and then hosts that vanish",
	Presets: []study.Preset{{Name: "concord", About: "the defaults of an agent", New: func() study.Setup {
		lan := swim.LAN()
		return &setup{Servers: 3, Clients: 3, Duration: 5 * time.Minute, Stalled: "leader",
			Respite: study.Between(time.Second, 10*time.Second), FastFailover: true, EarlyProof: true,
			ProbeInterval: lan.ProbeInterval, SuspicionMult: lan.SuspicionMult}
	}}},
	Measures: []study.Measure{
		{Name: "elections", About: "new leaders while no host has vanished"},
		{Name: "false-failures", About: "times that serfHealth becomes critical while no host has vanished"},
		{Name: "failed", Unit: "s", About: "from when a client agent vanishes until its serfHealth is critical"},
		{Name: "replaced", Unit: "s", About: "from when the leader vanishes until another server leads"},
	},
}

type setup struct {
	Servers  int           `about:"number of servers"`
	Clients  int           `about:"number of client agents"`
	Duration time.Duration `about:"time until a client agent vanishes, and then the leader"`

	Loss    study.Percent `about:"percentage of the packets that are lost, of UDP and TCP; a whole number"`
	Stall   study.Span    `about:"how long a process does not run, drawn anew each time; none: no stalls"`
	Respite study.Span    `about:"time before each stall, drawn likewise"`
	Stalled string        `options:"leader,client,all" about:"whichever server leads, one client agent, or each agent"`

	FastFailover  bool          `about:"a follower campaigns early if nobody reaches the leader"`
	EarlyProof    bool          `about:"the leader confirms the failure of a client agent during its suspicion"`
	ProbeInterval time.Duration `about:"the protocol period of gossip; a probe times out after half of it"`
	SuspicionMult int           `about:"shortest suspicion, in periods times log10(members)"`
}

// Resolve implements study.Setup.
func (s *setup) Resolve(given func(string) bool) error {
	var problems []error
	for _, c := range []struct {
		ok   bool
		text string
	}{
		{s.Servers >= 3 && s.Servers <= 9, "servers must be 3 to 9"},
		{s.Clients >= 1 && s.Clients <= 200, "clients must be 1 to 200"},
		{s.Duration > 0 && s.Duration <= 24*time.Hour, "duration must be positive, and at most 24h"},
		{float64(s.Loss) == math.Trunc(float64(s.Loss)), "loss must be a whole number"},
		{s.Respite.Min >= 10*time.Millisecond, "respite must be at least 10ms"},
		{s.Stall.Max == 0 || s.Respite.Min < s.Duration-s.Stall.Min, "duration must be longer than a respite and a stall"},
		{s.ProbeInterval >= 10*time.Millisecond && s.ProbeInterval <= time.Minute, "probe-interval must be 10ms to 1m"},
		{s.SuspicionMult >= 1 && s.SuspicionMult <= 100, "suspicion-mult must be 1 to 100"},
	} {
		if !c.ok {
			problems = append(problems, errors.New(c.text))
		}
	}
	for _, name := range []string{"respite", "stalled"} {
		if given(name) && s.Stall.Max == 0 {
			problems = append(problems, study.NoEffect{Setting: name, Needs: "a stall"})
		}
	}
	return errors.Join(problems...)
}

// Size implements study.Sized.
func (s *setup) Size() (string, int) { return "clients", s.Servers + s.Clients }

// Assumptions implements study.Explained.
func (s *setup) Assumptions() []string {
	return []string{
		"A packet takes about 1 ms one way, and an fsync about 1 ms. Links have no limit of bandwidth.",
		"TCP retransmits what is lost, after 200 ms, 400 ms and so on. Agents take no time to compute.",
		"The loss lasts to the end, but the stalls end before the hosts vanish.",
	}
}

func (s *setup) tune(c *node.Config) {
	lan := &c.LAN.Swim
	lan.ProbeInterval, lan.ProbeTimeout, lan.SuspicionMult = s.ProbeInterval, s.ProbeInterval/2, s.SuspicionMult
	if !s.EarlyProof {
		lan.ProveEarly = func(*swim.Update) bool { return false }
	}
	if !s.FastFailover {
		c.Raft.Without |= raft.FastFailover
	}
}

// Run implements study.Setup.
func (s *setup) Run(seed uint64) (study.Result, error) {
	e, err := sim.Hardship{Servers: s.Servers, Agents: s.Clients, Duration: s.Duration, LossPercent: uint64(s.Loss),
		Stalled: s.Stalled, Stall: s.Stall.Span, Respite: s.Respite.Span, Tune: s.tune}.Run(seed)
	if err != nil {
		return study.Result{}, fmt.Errorf("the simulation failed: %w", err)
	}
	return study.Result{Hash: e.Hash, Values: map[string]float64{"elections": float64(e.Elections),
		"false-failures": float64(e.FalseFailures), "failed": seconds(e.Failed), "replaced": seconds(e.Replaced)}}, nil
}

func seconds(d time.Duration) float64 {
	if d == node.Never {
		return study.Never
	}
	return d.Seconds()
}
