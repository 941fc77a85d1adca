//go:build system

package study

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"html"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// drawn returns the events on a page.
func (f folder) drawn(name string) string {
	page, err := os.ReadFile(filepath.Join(f.dir, name))
	require.NoError(f, err)
	packed := regexp.MustCompile(`H4sI[^"]+`).Find(page) // the beginning of gzip in Base64
	unpacked, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(packed)))
	require.NoError(f, err)
	events, err := io.ReadAll(unpacked)
	require.NoError(f, err)
	return string(events)
}

// The text, the page and the plots each name a command for each unsafe row.
func TestEachPrintedCommandDrawsTheReadsOfItsExplanation(t *testing.T) {
	f := newFolder(t)
	out := f.run(0, "raft -scenario=load -latency=five-regions.csv -servers=3 -duration=2s -clients=10 -protocol=chain -vary weak=off,on "+
		"-vary write-share=20,50 -seeds=2 -from=5 -measure=read-p50 -out o")
	printed := regexp.MustCompile(`Draw it: go run ./cmd/sim study (\S+ -draw=(\d+):(\d+))`)
	commands, files := printed.FindAllStringSubmatch(out, -1), f.files("o")
	require.Len(t, commands, 2, out)
	for _, name := range []string{"raft.txt", "read-p50.svg", "read-p50-by-site.svg"} {
		assert.Equal(t, commands, printed.FindAllStringSubmatch(files[name], -1), name)
	}
	for _, command := range commands {
		assert.Contains(t, files["raft.html"], "DIR/raft.study.yaml -draw="+command[2]+":"+command[3])
		explanation := regexp.MustCompile(`register: no order has room for .*`).FindString(f.run(0, command[1]))
		assert.Contains(t, out, "  "+explanation+"\n  "+command[0])
		reads := regexp.MustCompile(`read = (\d+) \[(#\d+) at`).FindAllStringSubmatch(explanation, -1)
		require.NotEmpty(t, reads, explanation)
		for _, read := range reads {
			assert.Contains(t, f.drawn("o/raft-violation-"+command[2]+"-"+command[3]+".html"), read[2]+" ends: read → "+read[1]+`"`)
		}
	}
}

// A lease that outlasts the election timeout of the other servers is unsafe.
func TestThePrintedCommandDrawsTheViolation(t *testing.T) {
	f := newFolder(t)
	out := f.run(0, "raft -servers=3 -events='0s cut leader' -duration=3s -set a.election-timeout=5s "+
		"-vary a.lease-timeout=300ms,4s -measure=outage -seeds=6 -from=3 -out 'my study'")
	assert.Regexp(t, `\n300ms .* no violation\n4s .* UNSAFE in \d of 6 runs\n`, out)
	command := regexp.MustCompile(`Draw it: go run ./cmd/sim study (.*-draw=2:(\d+))\n`).FindStringSubmatch(out)
	require.NotNil(t, command, out)
	assert.Contains(t, f.run(0, command[1]), "fails the check 'stale read'")
	assert.Contains(t, f.drawn("my study/raft-violation-2-"+command[2]+".html"), "stale read: a reads key")

	assert.Contains(t, f.run(1, "'my study/raft.study.yaml' -draw=1:"+command[2]), "has no violation")
	assert.Contains(t, f.run(2, "'my study/raft.study.yaml' -draw=3:1"), "from 1 to 2")
	assert.Contains(t, f.run(2, "gossip -draw=1:1"), "no violations to draw")
}

func TestTheCommandOnThePageRepeatsTheStudy(t *testing.T) {
	f := newFolder(t)
	f.run(0, "toy -vary loss=0,20 -seeds=3 -out 'my study'")
	first := f.files("my study")
	command := regexp.MustCompile(`id="command">go run ./cmd/sim study (.*)</code>`).FindStringSubmatch(first["toy.html"])
	require.NotNil(t, command)
	f.run(0, html.UnescapeString(command[1]))
	assert.Equal(t, first["toy-runs.csv"], f.files("figures/toy")["toy-runs.csv"])
}

func TestARunThatAViolationEndsHasFailed(t *testing.T) {
	assert.Regexp(t, `(?s)UNSAFE in 1 of 1 runs.*broke off`, newFolder(t).run(1, "toy -breaks=1 -seeds=1 -measure=sent"))
}

func TestASavedStudyRepeatsItsEvents(t *testing.T) {
	f := newFolder(t)
	f.write("s.yaml", "{subject: raft, seeds: 2, settings: {duration: 2s}, vary: {events: [none, [0s kill a, 1s loss b>c 5%]]}}")
	f.run(0, "s.yaml -measure=throughput -out first")
	f.run(0, "first/s.study.yaml -out second")
	assert.Equal(t, f.files("first"), f.files("second"))
	assert.Contains(t, f.run(2, "raft -events=0s crash a"), "put events in quotes")
}
