package study

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestListsAndRanges(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0..6": "0 1 2 3 4 5 6", "on, off": "on off", "0..30/10,50": "0 10 20 30 50", "0..100": "0 20 40 60 80 100",
		"16..1024": "16 32 64 128 256 512 1024", "150ms..2s": "150ms 230ms 360ms 550ms 840ms 1.3s 2s", "3..3": "3",
		"0..1s/500ms": "0s 500ms 1s", "0..0.3/0.1": "0 0.1 0.2 0.3", "1Mbit..3Mbit/1Mbit": "1Mbit 2Mbit 3Mbit",
		"../a.csv,b/../c.csv": "../a.csv b/../c.csv",
	} {
		d, err := dimension(Pair{"x", text})
		assert.NoError(t, err)
		assert.Equal(t, want, strings.Join(d.Values, " "))
	}
	for _, text := range []string{"", "1,,2", "6..0", "1..", "1...3", "150..2s", "1s..2s/5", "0..5/0", "0..1e9/1",
		"1s,1000ms", "0..3,2", "a..b", "0..Inf"} {
		_, err := dimension(Pair{"x", text})
		assert.Error(t, err, text)
	}
}

func TestAtMostLowersLargerValues(t *testing.T) {
	t.Parallel()
	s := Study{Vary: Words("members=16..1024"), Variants: []Variant{{Set: Words("members=500 loss=500")}}}
	lowered := s.AtMost("members", 100)
	assert.Equal(t, Words("members=16,32,64,100"), lowered.Vary)
	assert.Equal(t, Words("members=100 loss=500"), lowered.Variants[0].Set)
	assert.Equal(t, "500", s.Variants[0].Set.Get("members"))
}

func TestANumberInQuotesIsCalledOut(t *testing.T) {
	t.Parallel()
	for _, line := range []string{`seeds: "3"`, `from: '3'`, `published: [{value: "3.5"}]`} {
		_, err := Parse("subject: raft\n" + line)
		assert.ErrorContains(t, err, "line 2: the quotes make 3", line)
		_, err = Parse("subject: raft\n" + strings.NewReplacer(`"`, "", "'", "").Replace(line))
		assert.NoError(t, err, line)
	}
}

func TestANewSettingMakesNoOtherStudy(t *testing.T) {
	t.Parallel()
	const before = "subject: raft\n#   loss: 0\n"
	assert.True(t, SameFile(before, before+"#   leader-region: any\n"))
	assert.False(t, SameFile(before, "subject: raft\n#   loss: 1\n"))
	assert.True(t, SameFile(before+"#   groups: 0\n#   keys: 1\n", "subject: raft\n#   keys: 1\n#   loss: 0\n"))
}
