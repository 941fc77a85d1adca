//go:build system

package study

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The commands run with fewer seeds and members.
func TestTheManualsCommands(t *testing.T) {
	f := newFolder(t)
	page, err := os.ReadFile("../../../docs/studies.md")
	require.NoError(t, err)
	for language, name := range map[string]string{"yaml": "mine.yaml", "csv": "two.csv"} {
		f.write(name, string(regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindSubmatch(page)[1]))
	}
	f.run(0, "raft -latency=two.csv -seeds=1")
	assert.Contains(t, f.run(0, "raft -latency=five-regions.csv -seeds=1"), "are synthetic")
	smaller := strings.NewReplacer("-members=256", "-members=16", "-seeds=30", "")
	for _, command := range regexp.MustCompile(`(?m)^    go run ./cmd/sim study (.*)`).FindAllSubmatch(page, -1) {
		assert.NotContains(t, f.run(0, smaller.Replace(string(command[1]))+" -seeds=2"), "Warning")
	}
	assert.Contains(t, f.files("fanout"), "dissemination.svg")
	assert.Equal(t, f.files("fanout"), f.files("again"))
}
