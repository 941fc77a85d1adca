//go:build system

package study

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNoInputIsOverwritten(t *testing.T) {
	f := newFolder(t)
	f.write("in/mine.study.yaml", "# mine\nsubject: toy\nquick: {seeds: 2}\n")
	lines := []string{"in/mine.study.yaml -quick -out in", "in/mine.study.yaml -out in/../in"}
	for _, name := range []string{"toy-runs.csv", "toy-series.csv", "toy.txt", "toy.html"} {
		f.write(name+".d/"+name, sample)
		lines = append(lines, "toy -latency="+name+".d/"+name+" -out "+name+".d")
	}
	for _, line := range lines {
		dir := line[strings.LastIndex(line, " ")+1:]
		before := f.files(dir)
		assert.Regexp(t, "would be overwritten.*-out", f.run(2, line))
		assert.Equal(t, before, f.files(dir))
	}
	f.write("beside/mine.yaml", "subject: toy\n")
	f.write("beside/next.study.yaml", "subject: toy\n")
	f.run(0, "beside/mine.yaml -out beside")
}

func TestResultsAreNeitherLostNorMixed(t *testing.T) {
	f := newFolder(t)
	f.run(0, "toy -loss=10")
	first := f.files("figures/toy")
	assert.Contains(t, f.run(0, "toy -measure=sent"), "toy-2")
	assert.Len(t, f.files("figures/toy-2"), 6)
	for _, line := range []string{"toy", "toy -loss=10 -seeds=3", "raft", "figures/toy/toy.study.yaml -measure=sent"} {
		assert.Regexp(t, "results of another study.*-out", f.run(2, line+" -out figures/toy"))
	}
	f.run(0, "toy -loss=10 -out figures/toy")
	f.run(0, "figures/toy/toy.study.yaml -out figures/toy")
	assert.Equal(t, first, f.files("figures/toy"))

	f.write("figures/toy/toy.study.yaml", strings.Replace(first["toy.study.yaml"], "commit: ", "commit: older", 1))
	f.run(0, "figures/toy/toy.study.yaml -out figures/toy")
	f.write("figures/toy/toy.study.yaml", strings.Replace(first["toy.study.yaml"], "loss: 10", "loss: 20", 1))
	assert.Contains(t, f.run(2, "figures/toy/toy.study.yaml -out figures/toy"), "results of another study")
}

func TestAnInterruptedRepeatKeepsTheLongerResults(t *testing.T) {
	f := newFolder(t)
	const line = "toy -hangs=3 -parallel=1 -out o"
	f.run(130, line)
	f.write("o/toy-runs.csv", f.files("o")["toy-runs.csv"]+"one more run\n")
	before := f.files("o")
	assert.Contains(t, f.run(130, line), "earlier results")
	assert.Equal(t, before, f.files("o"))
}
