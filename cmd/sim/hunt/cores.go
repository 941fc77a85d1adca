package hunt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	explorecommand "concord/cmd/sim/explore"
	"concord/cmd/sim/gossip"
	walkcommand "concord/cmd/sim/walk"
	"concord/internal/setting"
	"concord/raft"
	"concord/sim/explore"
	"concord/sim/explore/raftworld"
	"concord/sim/explore/swimworld"
	"concord/sim/pool"
	"concord/sim/variant"
	"concord/sim/walk"
	"concord/spec"
	"concord/spec/raftspec"
	"concord/spec/swimspec"
	"concord/swim"
)

// These sizes give each engine a few seconds of CPU time in a round. The verdicts on the planted bugs need up to 426
// walks, and nearly all their harm in pools shows within five seeds.
const (
	randomWalks, steeredWalks, damagedWalks = 500, 200, 100
	steeredPools, randomPools               = 10, 6
	// firstViews is how many combinations of the nodes' states a search visits in the first round. Each round begins
	// anew, and goes four times as far.
	firstViews = 200
)

// Cores returns the engines that need no agent, the cheapest first.
func Cores() []Engine {
	ofRaft := Vocabulary{setting.Raft.Fields(&raft.Config{}), spec.Rules(raftspec.Actions)}
	ofSwim := Vocabulary{setting.SWIM.Fields(&swim.Config{}), spec.Rules(swimspec.Actions)}
	searches := func(r Round) []Run {
		return append(planSearches(r, raftworld.Scenarios(), ofRaft, raftworld.Vary),
			planSearches(r, swimworld.Scenarios(), ofSwim, swimworld.Vary)...)
	}
	return []Engine{
		{Name: "walks", Vocabulary: ofRaft, Plan: planWalks, Command: "walk", Main: walkcommand.Main},
		{Name: "pools", Vocabulary: ofSwim.and(Vocabulary{Rules: pool.Promises()}), Plan: planPools, Command: "gossip",
			Main: gossip.Main, TakesShrink: true},
		{Name: "explorer", Vocabulary: ofRaft.and(ofSwim), Plan: searches, Exhaustive: true, Command: "explore",
			Main: explorecommand.Main},
	}
}

// appliedTo leaves out the settings that none of so many nodes gets.
func appliedTo(nodes int, v variant.Variant) variant.Variant {
	all := v.Settings
	v.Settings = slices.DeleteFunc(slices.Clone(all), func(c setting.Choice) bool { return !all.Reaches(c, nodes) })
	return v
}

func planWalks(r Round) (runs []Run) {
	add := func(kind, flag string, seeds int, change func(walk.Walk) walk.Walk) {
		for _, seed := range r.Seeds(seeds) {
			w := walk.New(seed)
			w.Variant = r.Variant
			w = change(w)
			runs = append(runs, Run{Kind: kind, Flags: fmt.Sprint("-seed=", seed, flag, r.Variant.Flags()), Check: w.Check,
				Do: func(context.Context) Outcome { return take(w) }})
		}
	}
	add("random", "", randomWalks, func(w walk.Walk) walk.Walk { return w })
	add("steered", " -steered", steeredWalks, walk.Walk.Steer)
	add("damaged", " -damage", damagedWalks, func(w walk.Walk) walk.Walk { w.Damage = true; return w })
	return runs
}

func take(w walk.Walk) (o Outcome) {
	o.Applied = appliedTo(w.Servers(), w.Variant)
	w.Situations, w.Progress = &o.Situations, &o.Progress
	if f := w.Run(); f != nil {
		o.Failure = f
	}
	return o
}

func planPools(r Round) (runs []Run) {
	add := func(kind, flag string, seeds int, mode pool.Mode) {
		for _, seed := range r.Seeds(seeds) {
			runs = append(runs, Run{Kind: kind, Flags: fmt.Sprint("-quiet -seed=", seed, flag, r.Variant.Flags()),
				Check: func() error { return mode.Check(seed) },
				Do: func(context.Context) Outcome {
					report := mode.Run(seed, nil)
					return Outcome{Failure: report.Err(), Applied: appliedTo(report.Hosts, r.Variant), Situations: report.Situations}
				}})
		}
	}
	add("steered", " -steered", steeredPools, pool.Mode{Variant: r.Variant, Steered: true})
	add("random", "", randomPools, pool.Mode{Variant: r.Variant})
	return runs
}

func planSearches(r Round, scenarios []explore.Scenario, protocol Vocabulary,
	vary func(explore.Scenario, variant.Variant) (explore.Scenario, error)) (runs []Run) {
	for _, sc := range scenarios {
		v, nodes := protocol.partOf(r.Variant), sc.World.Names()
		applied := appliedTo(len(nodes), v)
		v.Settings = withoutOverridden(v.Settings.For(nodes...))
		varied, misfit := vary(sc, v)
		runs = append(runs, Run{Kind: sc.Name, Flags: "-scenario=" + sc.Name + v.Flags(), Unvaried: isEmpty(applied),
			Check: func() error { return misfit },
			Do: func(ctx context.Context) Outcome {
				o := searchUpTo(ctx, varied, uint64(firstViews)<<min(2*r.Number, 32))
				o.Applied = applied
				return o
			}})
	}
	return runs
}

// withoutOverridden keeps the last choice of each key, because -set refuses one that has no effect.
func withoutOverridden(all setting.List) (kept setting.List) {
	for i, c := range all {
		if !slices.ContainsFunc(all[i+1:], func(later setting.Choice) bool { return later.Key() == c.Key() }) {
			kept = append(kept, c)
		}
	}
	return kept
}

// searchUpTo bounds a search by its size and not by time, so that it goes equally far on each machine.
func searchUpTo(ctx context.Context, sc explore.Scenario, views uint64) Outcome {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	visited := uint64(0)
	r, err := explore.Search(ctx, sc, explore.Options{Memory: memoryLimit, Visit: func([]any) {
		if visited++; visited == views {
			stop()
		}
	}})
	if r.Violation != nil || err != nil {
		return Outcome{Failure: r.Violation, Skipped: err}
	}
	return Outcome{Exhausted: r.Stopped == nil, OutOfMemory: errors.Is(r.Stopped, explore.ErrMemory)}
}
