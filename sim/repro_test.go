package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// readOptions also returns the warnings as an error.
func readOptions(options string) (Options, error) {
	r, err := ReadRepro(strings.NewReader(`{"options": {` + options + `}}`))
	return r.Options, errors.Join(append(r.Idle, err)...)
}

func TestReproRefuses(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		`"faults": {"latency": 5}`:   `no key "options.faults.latency": did you mean "latency_ns"?`,
		`"latency": 5`:               `did you mean "options.faults.latency_ns"?`,
		`"sevrers": 5`:               `did you mean "servers"?`,
		`"x\u001b": 5`:               "choose from acls, agents",
		`"servers": 3, "Servers": 5`: "options.servers is given twice",
		`"faults": {"every": {"crash": 1e9, "crash": 0}}`: "options.faults.every.crash is given twice",
		`"servers": "5"`:                      `options.servers must be a whole number from 0 on, not "5"`,
		`"servers": 2.5`:                      "must be a whole number",
		`"servers": null`:                     "must be a whole number",
		`"seed": -1`:                          "must be a whole number",
		`"acls": 1`:                           "must be true or false",
		`"think_ns": "5"`:                     `must be a duration such as "200ms"`,
		`"faults": []`:                        "options.faults must be an object",
		`"schedule": {}`:                      "must be a list",
		`"schedule": [{"at": 1}]`:             `"options.schedule[0].at": did you mean "at_ns"?`,
		`"servers": 0`:                        "options.servers must be 1 to 100, not 0",
		`"flush_bytes": 0`:                    "options.flush_bytes must be 1 to",
		`"faults": {"loss_percent": 101}`:     "must be 0 to 100, not 101",
		`"network": {"thin": 1}`:              "options.network.bandwidth must be 1 to",
		`"faults": {"every": {"crash": 1}}`:   "every.crash must be 1ms to",
		`"faults": {"every": {"crsh": "1s"}}`: `did you mean "crash"?`,
		`"schedule": [{"kind": "crash", "at_ns": "1h"}]`: "schedule[0].at_ns must be 0s to 10s",
		`"operations": ["first"]`:                        `write "0.1"`,
		`"raft_without": "prevot"`:                       "options.raft_without: raft: unknown rule",
		`"swim_without": 3`:                              "options.swim_without must be a text in quotes",
		`"raft_without": "0x8000"`:                       "a number that is no set of rules",
		`"swim_without": "0x80000000"`:                   "a number that is no set of rules",
		`"quorums": "4/2"`:                               "needs more than 3 servers",
		`"servers": 5, "quorums": "3/2"`:                 "options.quorums: raft:",
		`"upgrade": {"from": "concord.9"}`:               "options.upgrade.from must be concord.7",
		`"preset": "upgrade", "clusters": true`:          "options.upgrade cannot be combined",
		`"floods": [{"writers": 1}]`:                     "set cpu.entry_ns and cpu.entry_kib_ns",
		`"floods": [{"host": 3}]`:                        "options.floods[0].host must be 0 to 2, not 3",
		`"floods": [{"bytes": 1}]`:                       "options.floods[0].writers must be 1 to",
		`"floods": [{"every_ns": 1}]`:                    "options.floods[0].every_ns must be 100µs to",
		`"preset": "overload", "restores": true`:         "options.floods cannot be combined",
		`"set": "max-inflite=1"`:                         `did you mean "max-inflight"?`,
		`"set": "gossip-nodes=1"`:                        `is named "fanout" here`,
		`"set": "fanout"`:                                "write NAME=VALUE",
		`"set": "z.fanout=many"`:                         "write a number",
		`"set": "cache-bytes=0"`:                         "cannot be 0",
		`"set": "first.fanout=1"`:                        `there is no server "first"`,
		`"set": "fanout=1,fanout=2"`:                     "fanout=1 has no effect",
		`"set": "b.election-timeout=100ms"`:              "draws for server-1, so set these too: raft: ElectionTimeout",
		`"preset": "wan", "remote": {"fast": false}, "set": "probe-interval=2s"`: "in the WAN pool",
		`"preset": "tortur"`:  "unknown preset",
		"\n\"servers\": 3,\n": "line 3 is not JSON",
	} {
		_, err := readOptions(options)
		require.ErrorContains(t, err, want, options)
	}
	for file, want := range map[string]string{"": "line 1 is not JSON", "[]": "the file must be an object",
		"{} {}": "is not JSON", `{"servers": 5}`: `did you mean "options.servers"?`} {
		_, err := ReadRepro(strings.NewReader(file))
		require.ErrorContains(t, err, want, file)
	}
}

func TestIdleSettingsAreNamedAndChangeNothing(t *testing.T) {
	t.Parallel()
	read := func(settings string) Repro {
		options := withKeys(strings.Fields(`servers=1 clients=1 duration_ns="1s" ` + settings)...)
		r, err := ReadRepro(strings.NewReader(`{"options": {` + options + `}}`))
		require.NoError(t, err, settings)
		return r
	}
	for _, c := range []struct{ base, idle, want string }{
		{"", `faults.every.crash="1h"`, "duration_ns ends before the first such fault"},
		{"", `faults.every.wan-cut="300ms"`, "has no effect: it needs remote.servers"},
		{"", `faults.every.rebuild="300ms"`, "it needs restores"},
		{"agents=1", `set="b.max-inflight=1"`, "there is no such server"},
		{"unjudged=true", `without="vote-is-due"`, "it needs unjudged off"},
		{"", `remote.agents=2`, "it needs remote.servers"},
		{"schedule=[]", `faults.every.crash="300ms"`, "options.schedule lists the faults instead"},
		{"schedule=[]", `schedule=[{"kind":"ring"}]`, "it needs 5 servers"},
		{`operations=["0.1"]`, `operations=["0.1","7.1"]`, "there is no client 7"},
	} {
		with, without := read(c.base+" "+c.idle), read(c.base)
		require.ErrorContains(t, errors.Join(with.Idle...), c.want)
		require.Empty(t, without.Idle)
		require.Equal(t, Run(without.Options, nil).Hash, Run(with.Options, nil).Hash, c.idle)
	}
}

func TestReproDefaults(t *testing.T) {
	t.Parallel()
	r, err := ReadRepro(strings.NewReader("\ufeff{\r\n\"options\": {\"faults\": {\"latency_ns\": \"20ms\", \"fsync_ns\": 2e6}}}"))
	require.NoError(t, err)
	want := defaultOptions()
	want.Faults.Latency, want.Faults.FsyncTime = 20*ms, 2*ms
	require.Equal(t, want, r.Options)
	require.Equal(t, "3 servers, 0 agents, 3 clients, all operations, 0 faults\n", r.String())

	o, err := readOptions(`"servers": 7, "preset": "torture", "seed": 3, "faults": {"every": {"crash": 0}}`)
	require.NoError(t, err)
	want = torture(3)
	want.Servers, want.Faults.Every["crash"] = 7, 0
	require.Equal(t, want, o)
}

func TestTheManualsRunHolds(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../docs/runs.md")
	require.NoError(t, err)
	r, err := ReadRepro(strings.NewReader(strings.TrimPrefix(strings.Split(string(manual), "```")[1], "json")))
	require.NoError(t, err)
	require.Empty(t, r.Idle)
	run := Run(r.Options, nil)
	require.NoError(t, run.Err())
	require.Empty(t, run.Missed())
}

func TestFlexibleQuorumsHold(t *testing.T) {
	long(t)
	t.Parallel()
	o, err := readOptions(`"preset": "lite", "servers": 5, "quorums": "4/2", "raft_without": "leases+prevote"`)
	require.NoError(t, err)
	r := Run(o, nil)
	require.NoError(t, r.Err())
	again, err := ReadRepro(strings.NewReader(strings.Split(o.Replay(), "'")[1]))
	require.NoError(t, err)
	require.Equal(t, o, again.Options)
}

func TestReproOfTheRelease(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("testdata/released-repro.json")
	require.NoError(t, err)
	var want Repro
	require.NoError(t, json.Unmarshal(data, &want))
	r, err := ReadRepro(strings.NewReader(string(data)))
	require.NoError(t, err)
	require.Equal(t, want.Options, r.Options)
}

// Options that no preset draws are in the replay line itself.
func TestReplayRepeatsAnyOptions(t *testing.T) {
	t.Parallel()
	for _, p := range Presets() {
		for s := range uint64(12) {
			o, err := Preset(p, s)
			require.NoError(t, err)
			require.Regexp(t, fmt.Sprintf(`^go test ./sim .*-seed=%d$`, s), o.Replay())
			o.Schedule, o.Faults.Every = append([]Fault{}, o.faultsToMake()...), nil
			r, err := ReadRepro(strings.NewReader(strings.Split(o.Replay(), "'")[1]))
			require.NoError(t, err)
			require.Equal(t, o, r.Options)
		}
	}
}

// leafOf returns the type of a key of Options.
func leafOf(path string) reflect.Type {
	t := reflect.TypeFor[Options]()
	for key := range strings.SplitSeq(path, ".") {
		t = keysOf(t)[key].Type
	}
	return t
}

// withKeys returns the options for settings such as "faults.loss_percent=5". The last one of a key wins.
func withKeys(settings ...string) string {
	root := map[string]any{}
	for _, setting := range settings {
		path, value, _ := strings.Cut(setting, "=")
		keys, object := strings.Split(path, "."), root
		for _, key := range keys[:len(keys)-1] {
			if object[key] == nil {
				object[key] = map[string]any{}
			}
			object = object[key].(map[string]any)
		}
		object[keys[len(keys)-1]] = json.RawMessage(value)
	}
	data, _ := json.Marshal(root)
	return string(data[1 : len(data)-1])
}

// Each key of Options gets another value. That changes the trace, or causes a warning if the key lacks what it needs.
func TestEachOptionChangesTheRunOrCausesAWarning(t *testing.T) {
	long(t)
	t.Parallel()
	const short = `duration_ns="1s" settle_ns=1`
	const remote, thin = "remote.servers=1", "network.thin=1 network.bandwidth=10000"
	const cpu, flood = `cpu.entry_ns="4ms" cpu.entry_kib_ns="1ms"`, `[{"writers":2}]`
	const snapshots = `flush_bytes=100 trailing_logs=1 settle_ns="30s" ` +
		`schedule=[{"kind":"wipe"},{"kind":"power-loss","at_ns":"10ms"}]`
	const fleet = `agents=10 fleet.size=10000 fleet.load_percent=30 duration_ns="62s" ` +
		`schedule=[{"kind":"total-outage","at_ns":"61s"}]`
	byType := map[reflect.Type]string{reflect.TypeFor[bool](): "true", reflect.TypeFor[int](): "4",
		reflect.TypeFor[uint64](): "20", reflect.TypeFor[time.Duration](): `"300ms"`}
	special := map[string]struct{ value, needs string }{
		"raft_without": {`"prevote"`, ""}, "swim_without": {`"extra-gossip"`, ""}, "quorums": {`"3/1"`, ""},
		"preset": {`"lite"`, ""}, "schedule": {`[{"kind":"crash"}]`, ""}, "operations": {`["0.1"]`, ""},
		"faults.every": {`{"crash":"300ms"}`, ""}, "settle_ns": {`"30s"`, `faults.latency_ns="1h"`},
		"chunk_bytes": {"", snapshots}, "trailing_logs": {"1000000", snapshots}, "quiet": {"", `liveness_ns="1s"`},
		"stranded_leader": {"", `liveness_ns="1s" duration_ns="5s" servers=5`},
		"network.thin":    {"2", thin}, "network.bandwidth": {"20000", thin},
		"remote.agents": {"", remote}, "remote.clients": {"", remote}, "remote.abroad": {"", remote},
		"upgrade.from":      {`"concord.7"`, ""},
		"remote.latency_ns": {"", remote}, "remote.fast": {"", remote}, "tokens": {"", "acls=true"},
		"faults.disk_loss":    {`"minority"`, `schedule=[{"kind":"power-loss"},{"kind":"wipe","at_ns":"10ms"}]`},
		"locks":               {"", "restores=true"},
		"stranded_readers":    {"", `liveness_ns="1s" agents=1`},
		"stalled_heartbeats":  {"", `liveness_ns="32s" network.tcp=true quiet=true`},
		"set":                 {`"max-append-entries=1"`, ""},
		"remote.stops_tokens": {"", remote + " acls=true restores=true"},
		"lists":               {"", "agents=1"},
		"faults.impatient":    {"", `schedule=[{"kind":"twin"}]`},
		"floods":              {flood, cpu}, "straggler": {"", cpu + " floods=" + flood}, "upkeep": {"", "restores=true"},
		"fleet.size": {"20000", fleet}, "fleet.load_percent": {"40", fleet}, "fleet.outage_ns": {"", fleet},
		"health": {`"nobody,later,own,restarts,steady"`, "agents=2 network.tcp=true"},
		"space":  {`[{"bytes":8000000},{"bytes":8000000},{"bytes":8000000}]`, ""},
	}
	hash := func(settings string) (string, error) {
		o, err := readOptions(withKeys(strings.Fields(short + " " + settings)...))
		if err != nil {
			return "", err
		}
		return Run(o, nil).Hash, nil
	}
	manual, err := os.ReadFile("../docs/runs.md")
	require.NoError(t, err)
	plain, err := hash("")
	require.NoError(t, err)
	for i, path := range pathsOf("", reflect.TypeFor[Options]()) {
		if leafOf(path).Kind() == reflect.Struct && path != "quorums" {
			continue
		}
		require.Contains(t, string(manual), "`"+path+"`")
		if path == "pebble" || path == "remote.routers" { // they change the nodes' world, and nodes must not notice
			continue
		}
		if path == "without" { // it changes only the verdict: see TestAWaiverLetsTheRunGoOn
			continue
		}
		if path == "unjudged" { // nor must they notice their judges
			o, err := readOptions(withKeys(strings.Fields(short + " unjudged=true")...))
			require.NoError(t, err)
			r := Run(o, nil)
			require.Equal(t, plain, r.Hash)
			require.Zero(t, r.Stats.Raft.Steps+r.Stats.Swim.Steps)
			continue
		}
		if i%tier.Sample(4, 1) != 0 {
			continue
		}
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			s := special[path]
			if s.value == "" {
				s.value = byType[leafOf(path)]
			}
			require.NotEmpty(t, s.value, "give this test a value for the key")
			before, setting := plain, " "+path+"="+s.value
			if s.needs != "" {
				var err error
				before, err = hash(s.needs)
				require.NoError(t, err)
			}
			after, err := hash(s.needs + setting)
			require.NoError(t, err)
			require.NotEqual(t, before, after)
			if s.needs == "" || s.needs == snapshots || path == "settle_ns" {
				return
			}
			if alone, err := hash(setting); err == nil {
				require.NotEqual(t, plain, alone, "without %s it must cause a warning", s.needs)
			}
		})
	}
}

func TestASavedUpgradeFromAnOlderReleaseOpens(t *testing.T) {
	t.Parallel()
	for _, upgrade := range []string{`{"from": "concord.4"}`, `{"from": "concord.2", "records_levels": true}`,
		`{"records_levels": false, "from": "concord.3"}`} {
		r, err := ReadRepro(strings.NewReader(`{"options": {"upgrade": ` + upgrade + `}}`))
		require.NoError(t, err, upgrade)
		require.Contains(t, upgrade, `"from": "`+r.Options.Upgrade.From+`"`)
	}
}
