package lint

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// agentUsers are the only top folders that may import the agent.
var agentUsers = []string{"agent", "sim", "bench", "cmd"}

// treeLine matches a folder in the tree of docs/ARCHITECTURE.md. An indented folder is inside agent.
var treeLine = regexp.MustCompile(`(?m)^(  )?([a-z][a-z/]*)/ `)

// layers are the folders of that tree from top to bottom, with the parts of the agent in place of the agent.
func layers(t *testing.T) (all []string) {
	text, err := os.ReadFile("../../../docs/ARCHITECTURE.md")
	require.NoError(t, err)
	for _, line := range treeLine.FindAllStringSubmatch(string(text), -1) {
		if line[1] != "" {
			all = append(all, "agent/"+line[2])
		} else if line[2] != "agent" {
			all = append(all, line[2])
		}
	}
	return all
}

// layerOf is the index of the innermost layer that has the folder, or -1.
func layerOf(layers []string, dir string) int {
	for {
		if i := slices.Index(layers, dir); i >= 0 {
			return i
		}
		parent, _, found := strings.CutLast(dir, "/")
		if !found {
			return -1
		}
		dir = parent
	}
}

// forbidden says why the code in a folder must not import another folder. It is empty if that is allowed.
func forbidden(layers []string, dir, imported string) string {
	top, _, _ := strings.Cut(dir, "/")
	switch {
	case strings.HasPrefix(imported, "agent/") && !slices.Contains(agentUsers, top):
		return "only sim, bench and cmd import the agent"
	case layerOf(layers, imported) < layerOf(layers, dir):
		return "that is above it in the tree of docs/ARCHITECTURE.md"
	}
	return ""
}

func TestImportsPointDown(t *testing.T) {
	t.Parallel()
	layers := layers(t)
	for _, layer := range layers {
		require.True(t, exists(layer), "the tree in docs/ARCHITECTURE.md has %s, which is not there", layer)
	}
	for _, s := range sources(t) {
		if layerOf(layers, s.dir) < 0 && s.dir != "." {
			t.Errorf("%s: add its folder to the tree in docs/ARCHITECTURE.md", s.path)
		}
		for _, p := range imports(s) {
			imported, ours := strings.CutPrefix(p, "concord/")
			if why := forbidden(layers, s.dir, imported); ours && !s.test && why != "" {
				t.Errorf("%s imports %s: %s", s.path, p, why)
			}
		}
	}
}

func TestImportsThatPointUpAreFound(t *testing.T) {
	t.Parallel()
	layers := layers(t)
	for _, pair := range [][2]string{{"catalog/acl/policy", "catalog/level"}, {"catalog/acl", "raft"}, {"raft", "catalog"},
		{"agent/node/duty", "agent/api/http"}, {"agent/wire", "agent/node"}, {"agent/daemon", "agent/test/memnet"},
		{"agent/test/busy", "sim"}, {"replica", "agent/wire"}, {"examples/kv", "agent/node"}} {
		require.NotEmpty(t, forbidden(layers, pair[0], pair[1]), "%s may import %s", pair[0], pair[1])
	}
}
