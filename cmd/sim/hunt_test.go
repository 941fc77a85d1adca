package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/cmd/sim/hunt"
	"concord/internal/setting"
	"concord/sim"
	"concord/sim/variant"
)

func TestEachRoundOfAHuntBeginsWithFreshSeedsOfAllPresets(t *testing.T) {
	require.Subset(t, sim.Presets(), presetsByYield)
	var seen []string
	for number := range 3 {
		var presets []string
		for _, r := range planPresets(hunt.Round{Number: number, From: 1}) {
			require.NoError(t, r.Check())
			require.NotContains(t, seen, r.Flags)
			seen, presets = append(seen, r.Flags), append(presets, r.Kind)
		}
		require.ElementsMatch(t, sim.Presets(), presets[:len(sim.Presets())])
	}
}

func TestAHuntGivesItsVariantToWholeAgents(t *testing.T) {
	code, printed := call(t, "hunt", "-duration=1ns", "-without=lease,rest", "-set=fanout=2")
	require.Equal(t, 3, code, printed)
	require.Regexp(t, `agents +not reached\n`, printed)

	// Nobody campaigns within the run, so the cluster never forms.
	settings, err := setting.Parse("election-timeout=1h,z.prevote=off")
	require.NoError(t, err)
	r := presetRun("procedures", 1, variant.Variant{Settings: settings})
	require.NoError(t, r.Check())
	outcome := r.Do(t.Context())
	require.Equal(t, settings[:1], outcome.Applied.Settings)
	require.Error(t, outcome.Failure)
	_, printed = call(t, strings.Fields(r.Flags+" -shrink=0 -html=page")...)
	require.Contains(t, printed, outcome.Failure.Error())
	require.Contains(t, printed, "report: page\n")
}
