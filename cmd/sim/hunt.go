package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"concord/cmd/sim/hunt"
	"concord/internal/setting"
	"concord/sim"
	"concord/sim/variant"
)

// presetsByYield puts next the preset whose first seed executes most new statements of the product for its CPU time, as
// measured with go build -cover. It only orders: a preset that it lacks comes first.
var presetsByYield = strings.Fields(`starts upgrade swarm lists damage restore turnover real foreign survivor upkeep clusters
	overload procedures tokens wan ailing locks usurper liveness space fleet disks torture late health scale calm lite restarts`)

// swarmSeeds is how many a round has of swarm, because each of them lacks half of the faults. Other presets get one.
const swarmSeeds = 8

// huntAll is the command hunt, with whole agents as its last engine.
func huntAll(args []string) int { return hunt.Main(append(hunt.Cores(), agents()), args) }

func agents() hunt.Engine {
	return hunt.Engine{Name: "agents", Vocabulary: hunt.Vocabulary{Settings: sim.Settings(), Rules: sim.Rules()},
		Plan: planPresets, Main: run, TakesShrink: true}
}

// planPresets gives each preset a seed before any gets a second one.
func planPresets(r hunt.Round) []hunt.Run {
	presets := sim.Presets()
	slices.SortStableFunc(presets, func(a, b string) int { return slices.Index(presetsByYield, a) - slices.Index(presetsByYield, b) })
	var first, further []hunt.Run
	for _, preset := range presets {
		seeds := r.Seeds(1)
		if preset == "swarm" {
			seeds = r.Seeds(swarmSeeds)
		}
		first = append(first, presetRun(preset, seeds[0], r.Variant))
		for _, seed := range seeds[1:] {
			further = append(further, presetRun(preset, seed, r.Variant))
		}
	}
	return append(first, further...)
}

func presetRun(preset string, seed uint64, v variant.Variant) hunt.Run {
	o, err := sim.Preset(preset, seed)
	if err == nil {
		o, err = o.With(v)
	}
	return hunt.Run{Kind: preset, Flags: fmt.Sprintf("-quiet -preset=%s -seed=%d%s", preset, seed, v.Flags()),
		Check: func() error { return err },
		Do: func(context.Context) hunt.Outcome {
			r, applied, unused := sim.Run(o, nil), o.Variant(), o.Unused()
			applied.Settings = slices.DeleteFunc(applied.Settings, func(c setting.Choice) bool { return slices.Contains(unused, c) })
			return hunt.Outcome{Failure: r.Err(), Applied: applied, Situations: r.Stats.Situations}
		}}
}
