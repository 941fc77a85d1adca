package sim

import (
	"errors"
	"slices"
	"time"

	"concord/agent/node"
	"concord/catalog"
	"concord/sim/virtual"
)

// Hardship is a run for a study of failure detection: whole agents with the shipped timing and the model of TCP. For a
// while they suffer packet loss and stalls, and none fails. Then a client agent vanishes, and after it the leader.
type Hardship struct {
	Servers, Agents int
	Duration        time.Duration // of the stalls; the loss lasts to the end
	LossPercent     uint64
	// Stalled is "leader" (whichever leads then), "client" (always the same) or "all" (each at its own times).
	Stalled        string
	Stall, Respite virtual.Span // no stalls if Stall is zero
	// Tune changes the configuration of each agent.
	Tune func(*node.Config)
}

// Endured is the result of a Hardship. A time is node.Never if that did not happen within hardshipPatience.
type Endured struct {
	// Elections counts new leaders, and FalseFailures the times that the catalog failed an agent, before any vanished.
	Elections, FalseFailures int
	// Failed is the time until the catalog has failed the client agent, and Replaced that until another server leads.
	Failed, Replaced time.Duration
	Hash             string
}

const hardshipPatience = 2 * time.Minute

// Run runs one seed.
func (s Hardship) Run(seed uint64) (e Endured, err error) {
	w := newWorld(Options{Seed: seed, Servers: s.Servers, Agents: s.Agents, RaftMultiplier: node.DefaultRaftMultiplier,
		Network: Network{TCP: true}, Faults: Faults{Latency: ms, FsyncTime: ms}}, nil)
	defer w.close()
	w.tune = s.Tune
	w.boot()
	w.RunUntil(w.rng.Fork("begin").Duration(30*second, 40*second))
	if w.await(w.isHealthy) == never {
		return e, errors.New("a new cluster has not become healthy")
	}
	w.net.addLoss(w.hosts, s.LossPercent)
	elections, end := w.stats.Elections, w.Now()+s.Duration
	s.stall(w, end)
	e.FalseFailures = w.countFailures(end)
	e.Elections = int(w.stats.Elections - elections)

	e.Failed, e.Replaced = never, never
	if client := w.hosts[len(w.hosts)-1]; w.await(w.isHealthy) != never {
		client.pause()
		e.Failed = w.await(func() bool { return w.health(client) == catalog.HealthCritical })
	}
	if w.await(func() bool { return w.leader() != nil }) != never {
		old := w.leader()
		old.pause()
		e.Replaced = w.await(func() bool { return w.leader() != old })
	}
	if e.Hash = w.Hash(); w.failure != nil {
		return e, w.failure
	}
	return e, nil
}

// stall pauses hosts again and again. Each pause is over by the end.
func (s Hardship) stall(w *World, end time.Duration) {
	victims := w.hosts
	if s.Stalled != "all" {
		victims = w.hosts[len(w.hosts)-1:]
	}
	for _, h := range victims {
		r := h.rng.Fork("stalls")
		for at := w.Now(); s.Stall.Max > 0 && at < end; {
			from, lasts := at+s.Respite.Draw(r), s.Stall.Draw(r)
			if at = from + lasts; at >= end {
				break
			}
			w.At(from, "stall", h.index, func() {
				victim := h
				if s.Stalled == "leader" {
					victim = w.leader()
				}
				if victim != nil {
					victim.pause()
					w.After(lasts, "stall ends", victim.index, victim.resume)
				}
			})
		}
	}
}

// countFailures lets time pass, and counts how often a serfHealth check becomes critical.
func (w *World) countFailures(end time.Duration) int {
	failures, seen := map[uint64]bool{}, uint64(0) // by their indexes
	for w.Step(end) {
		leader := w.leader()
		if leader == nil || leader.disk.machine.Index() == seen {
			continue
		}
		seen = leader.disk.machine.Index()
		if answer, err := w.readLeader(&catalog.StateChecksQuery{State: catalog.HealthCritical}); err == nil {
			for _, c := range answer.Value.([]*catalog.HealthCheck) {
				failures[c.ModifyIndex] = true
			}
		}
	}
	return len(failures)
}

func (w *World) isHealthy() bool {
	return !slices.ContainsFunc(w.hosts, func(h *Host) bool { return w.health(h) != catalog.HealthPassing })
}

// await lets time pass until something is so, and returns how long that took.
func (w *World) await(so func() bool) time.Duration {
	for began := w.Now(); w.Now() < began+hardshipPatience && w.failure == nil; w.RunUntil(w.Now() + 10*ms) {
		if so() {
			return w.Now() - began
		}
	}
	return never
}
