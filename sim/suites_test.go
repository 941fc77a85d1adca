package sim

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// turnOn has the setting that turns a suite on, unless that is "true", and what else the suite needs to have an effect.
var turnOn = map[string]struct{ value, beside string }{
	"upgrade.from": {`"concord.7"`, ""},
	"fleet.size":   {"10000", "agents=10"},
	"floods":       {`[{"writers":2}]`, `cpu.entry_ns="4ms" cpu.entry_kib_ns="1ms"`},
	"foreign":      {"4", ""},
	"health":       {`"all,start,own,runs,steady"`, "network.tcp=true"},
	"space":        {`[{"bytes":6000000},{"bytes":6000000},{"bytes":6000000}]`, "servers=3"},
	"tokens":       {"true", "acls=true"},
}

// settingsFor returns the settings of a suite, and the settings that it needs beside them.
func settingsFor(s *suite) (own, beside string) {
	own, beside = s.key+"=true", turnOn[s.key].beside
	if on, special := turnOn[s.key]; special {
		own = s.key + "=" + on.value
	}
	if s == fleetSuite {
		own += " fleet.load_percent=30"
	}
	if slices.Contains(s.needs, "restores") {
		beside += " restores=true"
	}
	return own, beside
}

// readSettings reads a short run. It ends as soon as the faults do, because it has no time to settle.
func readSettings(settings ...string) (Repro, error) {
	all := strings.Fields(`agents=1 clients=1 watchers=1 duration_ns="1s" settle_ns=1 ` + strings.Join(settings, " "))
	return ReadRepro(strings.NewReader(`{"options": {` + withKeys(all...) + `}}`))
}

// requireWarnedIfIgnored compares the runs with and without a setting.
func requireWarnedIfIgnored(t *testing.T, key, setting, others string) {
	with, err := readSettings(others, setting)
	if err != nil {
		require.ErrorContains(t, err, "cannot be combined", "%s beside %s", setting, others)
		return
	}
	without, err := readSettings(others)
	require.NoError(t, err, others)
	ignored := Run(with.Options, nil).Hash == Run(without.Options, nil).Hash
	warned := strings.Contains(fmt.Sprint(with.Idle), "options."+key+" has no effect")
	require.Equal(t, ignored, warned, "%s beside %s causes the warnings %v", setting, others, with.Idle)
}

func TestAKeyBesideASuiteCausesAWarningExactlyIfItIsIgnored(t *testing.T) {
	long(t)
	t.Parallel()
	for _, first := range suites[len(suites)-tier.Sample(3, len(suites)):] {
		if first == defaultSuite {
			continue
		}
		t.Run(first.key, func(t *testing.T) {
			t.Parallel()
			own, beside := settingsFor(first)
			for _, second := range suites {
				// A suite that only uses a key may change its checks, which the hash does not show.
				if second != first && second != defaultSuite && !slices.Contains(first.uses, second.key) {
					setting, needed := settingsFor(second)
					requireWarnedIfIgnored(t, second.key, setting, strings.Join([]string{beside, needed, own}, " "))
				}
			}
			for _, setting := range []string{"clients=2", "watchers=2", "history=true", "bulk=1000", `liveness_ns="1s"`} {
				key, _, _ := strings.Cut(setting, "=")
				requireWarnedIfIgnored(t, key, setting, beside+" "+own)
			}
		})
	}
}

func TestAPresetAloneCausesNoWarning(t *testing.T) {
	t.Parallel()
	for _, name := range Presets() {
		_, err := readOptions(fmt.Sprintf(`"preset": %q`, name))
		require.NoError(t, err, name)
	}
}

func TestASuiteThatIsReplacedSaysWhatRemainsOfIt(t *testing.T) {
	t.Parallel()
	const floods = `cpu.entry_ns="4ms" cpu.entry_kib_ns="1ms" floods=[{"writers":2}]`
	for _, c := range []struct {
		settings, want string
		faults         int
	}{
		{"procedures=true watchers=0 straggler=true " + floods,
			"options.floods has no effect: it needs procedures off\noptions.straggler has no effect: it needs procedures off", 0},
		{`preset="starts" watchers=0 procedures=true faults.every.unfit-start=0`,
			"options.starts has no effect: it needs procedures off", 0},
		{`starts=true turnover=true schedule=[{"kind":"swap"}]`,
			"options.turnover only allows its faults: its workloads and checks need starts off", 1},
		{`procedures=true watchers=0 restores=true schedule=[{"kind":"save"}]`,
			"options.restores only allows its faults: its workloads and checks need procedures off", 1},
		{`starts=true foreign=4 schedule=[{"kind":"deaf"}]`, "options.foreign has no effect: it needs starts off\n" +
			"options.schedule[0], a deaf, has no effect: it needs starts off", 0},
	} {
		r, err := readSettings(c.settings)
		require.NoError(t, err)
		require.EqualError(t, errors.Join(r.Idle...), c.want)
		require.Len(t, r.Options.faultsToMake(), c.faults, c.settings)
	}
}

// A recorded run keeps all its faults, whatever somebody has done to its other keys.
func TestAFaultWithoutItsSuiteFindsNoVictim(t *testing.T) {
	t.Parallel()
	o := defaultOptions()
	o.Agents, o.Duration = 1, second
	for _, s := range suites {
		for _, kind := range namesOf(s.faults) {
			if !s.lendsFaults {
				o.Schedule = append(o.Schedule, Fault{Kind: kind})
			}
		}
	}
	r := Run(o, nil)
	require.NoError(t, r.Err())
	require.Len(t, r.Missed(), len(o.Schedule))
}

func TestEachSuiteIsDescribed(t *testing.T) {
	t.Parallel()
	design, err := os.ReadFile("DESIGN.md")
	require.NoError(t, err)
	heads := suiteHeads(t)
	require.Len(t, heads, len(suites), "each file suite_NAME.go declares a suite of the table")
	keys, owners := pathsOf("", reflect.TypeFor[Options]()), map[string]bool{}
	for _, s := range suites {
		head := heads[s.key]
		require.Contains(t, string(design), "]("+head.file+")", "the table of suites lacks a row")
		for _, word := range slices.Concat([]string{"\nPromise", "\nWorkloads", "\nFaults", "\nChecks"}, namesOf(s.faults)) {
			require.Contains(t, head.comment, word, head.file)
		}
		for name := range s.promises {
			require.Contains(t, head.comment, name, head.file)
			require.False(t, owners[name] || promises[name].text != "", "the promise %q is declared twice", name)
			owners[name] = true
		}
		require.Subset(t, keys, slices.Concat(s.needs, s.refuses, s.settings, s.uses))
	}
}
