//go:build system

package study

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"concord/protocol"
	"concord/sim/study"
)

// gauge is a protocol whose first node measures its settings at each write, and sends a ping.
type gauge struct {
	Level       int `about:"what it measures"`
	MaxInflight int // Raft has that name too
	Pongs       bool
	Unlisted    bool
	offset      int
}

var gaugeProtocol = study.Protocol{Name: "gauge", Config: &gauge{Level: 3, MaxInflight: 7, offset: 100},
	Measures: []protocol.Measure{{Name: "level", Unit: "m", Summary: protocol.Mean}, {Name: "inflight", Summary: protocol.Max},
		{Name: "served", About: "writes that it has served"}, {Name: "pace", Summary: protocol.Rate},
		{Name: "neighbours", Summary: protocol.Max}}}

type gaugeNode struct {
	*gauge
	env *protocol.Env
}

func (g *gauge) Start(env *protocol.Env) (protocol.Node, error) {
	g.Level += g.offset // in this node's own copy
	return gaugeNode{g, env}, nil
}

func (n gaugeNode) OnTimer() {}

func (n gaugeNode) OnMessage(from protocol.Addr, message []byte) {
	if n.Pongs && string(message) == "ping 1" {
		n.env.SendJSON(from, struct{ Type string }{"pong"})
	}
}

func (n gaugeNode) Role() protocol.Role { return protocol.Role{Writes: n.env.Self == n.env.Peers[0]} }

func (n gaugeNode) OnRequest(c *protocol.Call) {
	env, neighbours := n.env, 0
	for place, peer := range env.Peers { // the matrix has two regions
		if place%2 == 0 && env.Region(peer) == "east" {
			neighbours++
		}
	}
	for name, value := range map[string]int{"level": n.Level, "inflight": n.MaxInflight, "served": 1, "pace": 1, "neighbours": neighbours} {
		env.Measure(name, float64(value))
	}
	if n.Unlisted {
		env.Measure("secret", 1)
	}
	env.Charge(time.Millisecond)
	env.Send(env.Peers[1], []byte("ping 1"))
	c.Respond("ok")
}

const (
	gaugeLoad  = " -scenario=load -reads=0 -warm-up=200ms -duration=500ms -seeds=1 "
	twoRegions = "ms one way,east,west\neast,1,2\nwest,2,1\n"
)

// columns returns the numbers of the runs by their heads, and -1 for an empty cell.
func (f folder) columns(dir string) map[string][]float64 {
	rows := f.rows(dir, "raft-runs.csv")
	columns := map[string][]float64{}
	for _, row := range rows[1:] {
		for i, cell := range row {
			n, err := strconv.ParseFloat(cell, 64)
			if err != nil {
				n = -1
			}
			columns[rows[0][i]] = append(columns[rows[0][i]], n)
		}
	}
	return columns
}

func TestOwnSettingsAreAxesAndOwnMeasuresAreColumns(t *testing.T) {
	f := newFolder(t)
	out := f.run(0, "raft -vary protocol=gauge,raft -vary level=1,2 -max-inflight=9 -out a"+gaugeLoad)
	assert.Contains(t, out, "pongs=off")
	runs := f.columns("a")
	assert.Equal(t, []float64{101, 102, -1, -1}, runs["level (m)"])
	assert.Equal(t, []float64{9, 9, -1, -1}, runs["inflight"])
	assert.InDelta(t, runs["commits (per s)"][0], runs["pace"][0], 2, "without the warm-up")
	assert.Equal(t, runs["pace"][0]/2, runs["served"][0])
	assert.Contains(t, f.files("a")["served.svg"], "gauge")

	f.run(0, "a/raft.study.yaml -out b")
	assert.Equal(t, f.files("a")["raft-runs.csv"], f.files("b")["raft-runs.csv"])

	for line, want := range map[string]string{
		"-vary level=1,2":                     "level has no effect here: it needs protocol=gauge",
		"-protocol=gauge -vary groups=1,2":    "it needs protocol=pigpaxos or pigpaxos-fixed",
		"-protocol=gauge -level=high":         "level=high: write a number",
		"-protocol=gauge -levl=1":             `did you mean "level"`,
		"-protocol=gauge -set a.level=1":      "is the same at all nodes",
		"-protocol=gauge -measure=bytes.pign": "no run measured bytes.pign",
	} {
		assert.Contains(t, f.run(2, "raft "+line+gaugeLoad), want)
	}
	assert.Contains(t, f.run(1, "raft -protocol=gauge -unlisted=on"+gaugeLoad), `it measures "secret", which its protocol does not list`)
}

func TestMessagesAreCountedByType(t *testing.T) {
	f := newFolder(t)
	f.run(0, "raft -vary protocol=gauge,raft -vary pongs=off,on -header-bytes=10 -measure=messages-by-type,bytes.ping,messages -out a"+gaugeLoad)
	runs := f.columns("a")
	pings, pongs := runs["messages.ping (per s)"], runs["messages.pong (per s)"]
	assert.Equal(t, []float64{runs["messages (per s)"][0], 0}, []float64{pings[0], pongs[0]})
	assert.InDelta(t, pings[1], pongs[1], 2)
	assert.Equal(t, 16*pings[0], runs["bytes.ping (B/s)"][0])
	assert.Equal(t, runs["messages (per s)"][2], runs["messages.Append (per s)"][2]+runs["messages.AppendReply (per s)"][2])
	assert.Contains(t, f.files("a")["messages.pong.svg"], "messages.pong")
}

// From 27 servers on, the order of the names is not that of the hosts, which the regions follow.
func TestPeersAreInTheOrderOfTheRegions(t *testing.T) {
	f := newFolder(t)
	f.write("two.csv", twoRegions)
	f.run(0, "raft -protocol=gauge -latency=two.csv -vary servers=26,27,29 -out a"+gaugeLoad)
	assert.Equal(t, []float64{13, 14, 15}, f.columns("a")["neighbours"])
}

func TestOwnSettingsAndMeasuresOnSockets(t *testing.T) {
	f := newFolder(t)
	f.write("two.csv", twoRegions)
	f.run(0, "raft -protocol=gauge -level=5 -servers=3 -latency=two.csv -sockets -time-scale=1 -measure=level,neighbours,bytes-by-type -out a"+gaugeLoad)
	runs := f.columns("a")
	assert.Equal(t, []float64{105, 105}, runs["level (m)"])
	assert.Equal(t, []float64{2, 2}, runs["neighbours"])
	assert.Equal(t, runs["bytes (B/s)"], runs["bytes.ping (B/s)"])
}

func TestHelpListsOnlyTheSettingsOfTheProtocol(t *testing.T) {
	f := newFolder(t)
	f.write("s.yaml", "subject: raft\nvariants: [{name: a, set: {protocol: pigpaxos}}, {name: b}]\n")
	some := []string{"-level=3", "-max-inflight=7", "\n  served ", "-groups=0", "-step-down=off", "-prevote=", "-election-timeout=",
		"-leader-region=", "-min-quorum=", "-time-scale=", "Presets"}
	for line, want := range map[string]string{
		"raft -help -protocol=gauge":                    "-level=3 -max-inflight=7 served -time-scale=",
		"raft -protocol multi-paxos -help":              "-step-down=off -election-timeout= -leader-region= -time-scale= Presets",
		"raft -protocol=raft -help":                     "-prevote= -election-timeout= -leader-region= -min-quorum= Presets",
		"raft -vary protocol=pigpaxos,craq -help":       "-groups=0 -time-scale=",
		"s.yaml -help":                                  "-groups=0 -prevote= -election-timeout= -leader-region= -min-quorum= -time-scale= Presets",
		"s.yaml -vary servers=3,5 -protocol=craq -help": "-groups=0 -time-scale=",
		"raft -help":                                    strings.Join(some, " "),
	} {
		out := f.run(0, line)
		listed := slices.DeleteFunc(slices.Clone(some), func(text string) bool { return !strings.Contains(out, text) })
		assert.Equal(t, strings.Fields(want), strings.Fields(strings.Join(listed, " ")), line)
		assert.Contains(t, out, "-latency=")
	}
	assert.Contains(t, f.run(2, "raft -protocol=guage -help"), `did you mean "gauge"`)
}

// A busy machine can only add to a latency, so the test has lower bounds alone.
func TestSitesAndKeysOnSockets(t *testing.T) {
	f := newFolder(t)
	f.write("far.csv", "RTT,east,west\neast,1,60\nwest,60,1\n")
	out := f.run(0, "raft -vary protocol=epaxos,multi-paxos -run-on=sockets -scenario=load -servers=2 -latency=far.csv -disk=none "+
		"-leader-region=west -clients=8 -keys=3 -write-share=80 -duration=2s -seeds=1 -measure=commit-p1 -out a")
	assert.Contains(t, out, "no violation in 2 runs (2 checked for linearizability)")
	assert.NotContains(t, out, "only this machine")
	rows := f.rows("a", "raft-sites.csv")
	assert.Len(t, rows, 1+2*2)
	for _, row := range rows[1:] {
		fastest, err := strconv.ParseFloat(row[slices.Index(rows[0], "commit-p1 (ms)")], 64)
		assert.NoError(t, err)
		assert.GreaterOrEqual(t, fastest, 60.0, row[:2])
	}
}

func TestAViewBySiteNeedsSites(t *testing.T) {
	f := newFolder(t)
	assert.Contains(t, f.run(2, "raft -scenario=load -measure=commit -x=site"), "no client has a site")
	const sited = "raft -scenario=load -latency=five-regions.csv -duration=1s -seeds=1 "
	assert.Contains(t, f.run(2, sited+"-measure=syncs -x=site"), "no run measured syncs by site")
	assert.Contains(t, f.run(2, sited+"-measure=commit-p100"), `there is no measure "commit-p100"`)
}
