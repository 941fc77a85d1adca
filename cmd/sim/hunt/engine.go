package hunt

import (
	"context"
	"slices"

	"concord/internal/setting"
	"concord/sim/situation"
	"concord/sim/variant"
	"concord/sim/walk"
	"concord/spec"
)

// Engine is one way to look for a failure.
type Engine struct {
	Name string
	Vocabulary
	// Plan returns the runs of a round, the cheapest first. Each round has the same kinds of runs.
	Plan func(Round) []Run
	// Exhaustive tells that each kind of run is a search that can come to an end.
	Exhaustive bool

	// Command is the name of the command that repeats a run, and Main runs it. It takes -html, and perhaps -shrink.
	Command     string
	Main        func(args []string) int
	TakesShrink bool
}

// Vocabulary has what -set and -without may name.
type Vocabulary struct {
	Settings []setting.Field
	Rules    []*spec.Rule
}

func (v Vocabulary) hasSetting(name string) bool {
	return slices.ContainsFunc(v.Settings, func(f setting.Field) bool { return f.Name == name })
}

func (v Vocabulary) and(other Vocabulary) Vocabulary {
	added := slices.DeleteFunc(slices.Clone(other.Settings), func(f setting.Field) bool { return v.hasSetting(f.Name) })
	return Vocabulary{slices.Concat(v.Settings, added), slices.Concat(v.Rules, other.Rules)}
}

// partOf returns those settings and waivers that are in the vocabulary.
func (v Vocabulary) partOf(all variant.Variant) variant.Variant {
	return variant.Variant{
		Settings: slices.DeleteFunc(slices.Clone(all.Settings), func(c setting.Choice) bool { return !v.hasSetting(c.Name) }),
		Waived:   slices.DeleteFunc(slices.Clone(all.Waived), func(r *spec.Rule) bool { return !spec.Waivers(v.Rules).Has(r) }),
	}
}

// ignores tells whether there is a variant, and none of it is in the vocabulary.
func (v Vocabulary) ignores(all variant.Variant) bool { return !isEmpty(all) && isEmpty(v.partOf(all)) }

func isEmpty(v variant.Variant) bool { return len(v.Settings)+len(v.Waived) == 0 }

// Round is one turn of an engine.
type Round struct {
	Number int    // from 0
	From   uint64 // the first seed of the hunt
	// Variant has only what is in the engine's vocabulary.
	Variant variant.Variant
}

// Seeds returns those of the round, for a kind of run that has so many in each.
func (r Round) Seeds(count int) (seeds []uint64) {
	for i := range count {
		seeds = append(seeds, r.From+uint64(r.Number*count+i))
	}
	return seeds
}

// Run is one seed, or one search of a scenario.
type Run struct {
	// Kind groups the runs of an engine, such as by their preset.
	Kind string
	// Flags make the engine's command repeat the run. None of them has a space.
	Flags string
	// Unvaried tells that none of the round's settings and waivers concerns the run.
	Unvaried bool
	// Check tells why the settings do not fit the run, which is then skipped.
	Check func() error
	// Do makes the run. Nobody waits for it once ctx is done.
	Do func(ctx context.Context) Outcome
}

// Outcome is the result of a run.
type Outcome struct {
	Failure error
	// Skipped tells why the run could not be made, as when a variant prevents the first steps of a scenario.
	Skipped error
	// Applied has the settings that some node got, and the waivers of the protocols that ran.
	Applied    variant.Variant
	Situations situation.Tally
	Progress   walk.ProgressTally
	// Exhausted tells that a search has come to its end, and OutOfMemory that it never will. Neither is run again.
	Exhausted, OutOfMemory bool
}
