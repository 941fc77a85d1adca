//go:build system

package study

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/sim/study"
)

func TestReportOfALoadedCluster(t *testing.T) {
	f := newFolder(t)
	out := f.run(0, "raft -scenario=load -servers=3 -disk=none -request-cost=1ms -duration=2s -seeds=2 "+
		"-vary protocol=paxos,chain -vary rate=200,950,3000 -out o")
	assert.Regexp(t, `paxos +3000 .*overloaded`, out)
	assert.Regexp(t, `protocol=paxos +9\d\d +rate=950 +processor of the leader a, 9\d %`, out)
	assert.Contains(t, out, "- chain reads at the tail, from its own state")
	files := f.files("o")
	assert.Contains(t, files["raft-hosts.csv"], "chain,3000,1,c,tail,processor,")
	for _, text := range []string{"requests (mean, per s)", "overloaded: no finite latency", "protocol=chain<",
		"write-share=50%",
		"Note: the runs had no faults."} {
		assert.Contains(t, files["latency-throughput.svg"], text)
	}

	out = f.run(0, "raft -scenario=load -request-cost=1ms -duration=1s -seeds=1 -vary clients=1,2 -measure=requests")
	assert.Regexp(t, `clients=2 \(still rising\) +not reached`, out)
	out = f.run(0, "raft -scenario=load -request-cost=1ms -rate=3000 -duration=1s -seeds=1 -measure=request-latency")
	assert.Contains(t, out, "overloaded", "a study whose points are all overloaded has a result")
	out = f.run(0, "raft -scenario=load -request-cost=1ms -disk=none -vary rate=500,3000 -duration=1s -seeds=1 -measure=requests")
	assert.Contains(t, out, "try loads below 3000")
	out = f.run(0, "raft -scenario=load -bandwidth=8Mbit -write-bytes=1000 -writes=800 -duration=2s -seeds=2")
	assert.Regexp(t, `(?m)^commit .*\n.*\noverloaded `, out)
	out = f.run(0, "raft -scenario=load -bandwidth=1Mbit -client-round-trip=1ms -vary writes=10,20 -vary clients=1,64 -duration=1s -seeds=1")
	assert.Regexp(t, `writes=20 +[\d.]+ +clients=64.* link of the leader`, out)
}

func TestPlotSaysThatServersHadNoCosts(t *testing.T) {
	f := newFolder(t)
	out := f.run(0, "raft -scenario=load -duration=1s -seeds=1 -vary clients=1,10 -out plain")
	assert.NotContains(t, out, "request-latency", "the default table is that of the last release")
	assert.Contains(t, f.files("plain")["read.svg"], "the servers took no time to compute")

	f.run(0, "raft -events='0s crash leader' -duration=2s -seeds=1 -vary clients=1,10 -measure=request-latency -x=requests -out x")
	plot := f.files("x")["request-latency.svg"]
	assert.Contains(t, plot, "Marked as elections")
	assert.NotContains(t, plot, "no faults")
	assert.Contains(t, f.run(2, "raft -scenario=load -vary clients=1,2 -measure=read -x=request"), "x may also be a measure")
}

func TestLongStudiesGetAnEstimateFirst(t *testing.T) {
	t.Parallel()
	assert.Equal(t, "0 of 2 runs after 10s, about 1m30s left", progress(0, 2, 0.1, 10e9))
	c := command{}
	_, err := c.open("raft")
	require.NoError(t, err)
	c.study.Settings = study.Words("scenario=load duration=10m writes=1000")
	c.study.Seeds = 1000
	plan, err := c.study.Plan(Subjects, nil)
	require.NoError(t, err)
	assert.Greater(t, plan.Estimate(2).Hours(), 1.0)
}

// A busy machine can only lower the throughput, so the test has an upper bound alone.
func TestSockets(t *testing.T) {
	f := newFolder(t)
	const costs = " -sockets -scenario=load -servers=3 -request-cost=5ms -receive-cost=1ms -clients=8 -duration=2s -seeds=1"
	out := f.run(0, "raft -vary protocol=multi-paxos,craq -measure=requests -out o"+costs)
	assert.Regexp(t, `Runs on sockets take real time: about \d+s`, out)
	assert.Contains(t, out, "no violation in 4 runs (4 checked for linearizability)")
	assert.Contains(t, out, "does not confirm the costs")
	row := regexp.MustCompile(`(?s)Sockets against.*?protocol=multi-paxos +[\d.]+ +([\d.]+)`).FindStringSubmatch(out)
	require.NotNil(t, row, out)
	served, err := strconv.ParseFloat(row[1], 64)
	require.NoError(t, err)
	assert.Positive(t, served)
	assert.Less(t, served, 205.0, "each request costs the leader 5 ms")

	out = f.run(0, "raft -protocol=osdi-weak -latency=100ms -write-share=10 -measure=requests -out weak"+costs)
	assert.Regexp(t, `sockets .*UNSAFE`, out)
	assert.Contains(t, out, "No seed repeats a run on sockets")
	assert.Contains(t, f.run(2, "weak/raft.study.yaml -draw=2:1"), "no seed repeats")

	assert.Contains(t, f.run(2, "raft -vary protocol=raft,chain"+costs), "the study's Raft")
	assert.Contains(t, f.run(2, "gossip -sockets"), "only the subject raft")
}

func TestNodesLeaveNoFolder(t *testing.T) {
	f, temporary := folder{t, t.TempDir()}, t.TempDir()
	t.Setenv("TMPDIR", temporary)
	f.run(0, "raft -run-on=sockets -protocol=chain -scenario=load -request-cost=1ms -duration=200ms -seeds=1")
	left, err := filepath.Glob(temporary + string(os.PathSeparator) + "concord-study-*")
	require.NoError(t, err)
	assert.Empty(t, left)
}
