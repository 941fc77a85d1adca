package report

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/sim/study"
	"concord/sim/study/gossipstudy"
	"concord/sim/study/raftstudy"
)

const matrix = "Round trips\nfrom,a,b,c,d\na,,20,40,10\nb,,,60,10\nc,,,,10\nd,,,,\n"

func plan(file string) (*study.Plan, error) {
	s, err := study.Parse(file)
	if err != nil {
		return nil, err
	}
	return s.Plan([]*study.Subject{raftstudy.Subject, gossipstudy.Subject},
		func(string) (string, error) { return matrix, nil })
}

// results returns the table and the runs of a study.
func results(t *testing.T, file string) (table, runs string) {
	t.Helper()
	p, err := plan(file)
	require.NoError(t, err)
	require.NoError(t, p.Run(context.Background(), 1, func(int) {}))
	r := newReport(p, "")
	return r.text(), r.runs()
}

const far = `subject: raft
seeds: 12
table: [{measure: commit}]
settings: {scenario: load, servers: 3, latency: m.csv, client-regions: leader, disk: none, reads: 0, writes: 20, duration: 1s`

func TestInputsAndAssumptionsStandAboveTheTable(t *testing.T) {
	t.Parallel()
	table, _ := results(t, far+"}\nvary: {bandwidth: [none, 1Mbit], election-timeout: [600ms, 1200ms]}")
	above, _, _ := strings.Cut(table, "\nbandwidth ")
	for _, want := range []string{"m.csv: 4 regions", "milliseconds, which is assumed", `as "Round trips" says`,
		"4096 messages or 64 MiB. (In some rows.)", "preset=concord", "heartbeat-interval=75ms|150ms", "write-bytes=100"} {
		assert.Contains(t, above, want)
	}
	assert.NotContains(t, above, "crash=", "it does not matter in this scenario")
}

func TestSettingsSayHowToReadAMatrix(t *testing.T) {
	t.Parallel()
	table, _ := results(t, far+", leader-region: c, latency-unit: us}\nvary: {latency-direction: [one-way, from-file]}")
	assert.Regexp(t, `microseconds, as latency-unit=us says(?s:.*)\none-way +0\.08\nfrom-file +0\.04\n`, table)
}

func TestTheLeadersRegionIsShownAndCanBeChosen(t *testing.T) {
	t.Parallel()
	table, runs := results(t, far+"}")
	assert.Regexp(t, `by leader-region:\n.*\n.*\na +20\nb +20\nc +40\n`, table)
	assert.Regexp(t, `,leader-region,censored,hash,commit-p50 .ms.,verdict\n(?s:.*)\n\d+,40,.*,c,,`, runs)

	table, runs = results(t, far+"}\nvary: {leader-region: [C, a]}")
	assert.Regexp(t, `\nC +40\na +20\n`, table)
	assert.Equal(t, 1, strings.Count(runs, "leader-region"))

	for region, want := range map[string]string{"d": "add hosts, or choose from a, b, c", "mars": `no region "mars"`} {
		_, err := plan(far + ", leader-region: " + region + "}")
		assert.ErrorContains(t, err, want)
	}
	_, err := plan(strings.Replace(far, "servers: 3", "servers: 4", 1) + ", leader-region: d}")
	assert.NoError(t, err)
}

func TestTheLastValueOfASeriesIsCalledThat(t *testing.T) {
	t.Parallel()
	table, _ := results(t, "{subject: gossip, seeds: 1, settings: {scenario: joins, members: 3}}")
	assert.Contains(t, table, "group-size (last value)")
}

func TestNewColumnsFollowTheReleasedOnes(t *testing.T) {
	t.Parallel()
	_, runs := results(t, "{subject: raft, seeds: 1, settings: {scenario: load, duration: 1s}}")
	assert.Regexp(t, `^seed,.*,censored,hash,read-throughput .*,verdict\n1,.*,,\w{32},[\d.,]+,safe\n`, runs)
	_, runs = results(t, "{subject: gossip, seeds: 1, settings: {scenario: rest, members: 3}}")
	assert.Contains(t, runs, ",censored,hash,view-size ")
}

func TestABarWithoutAValueDoesNotLookLikeZero(t *testing.T) {
	t.Parallel()
	p, err := plan("{subject: raft, seeds: 1, settings: {duration: 2s}, vary: {scenario: [load, failover]}}")
	require.NoError(t, err)
	require.NoError(t, p.Run(t.Context(), 1, func(int) {}))
	plot := report{Plan: p}.chart(study.Plot{Quantity: study.Quantity{Measure: "commit"}}).svg()
	assert.Equal(t, 1, strings.Count(plot, ">no value<"))
	assert.NotContains(t, plot, "NaN")
}
