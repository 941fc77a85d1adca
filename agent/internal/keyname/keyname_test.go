package keyname

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// byTheRule is the rule in its plainest form, which cleans and looks up every folder. Agents of earlier releases decide
// in this way, and a lock would get two holders if Choose differed.
func byTheRule(s Spelling) Choice {
	stored := func(name string, prefix bool) bool { found, _ := s.Stored(name, prefix); return found }
	if stored(s.Name, s.Prefix) {
		return AsWritten
	}
	choice, name, prefix := Either, s.Name, s.Prefix
	for i := range len(s.Name) {
		if folder := s.Name[:i+1]; s.Name[i] == '/' && s.Shorten(folder) != folder {
			if !stored(folder, true) {
				name, prefix = folder, true
				break
			}
			choice = AsWritten
		}
	}
	if stored(s.Shorten(name), prefix) {
		return Short
	}
	return choice
}

func among(keys ...string) func(string, bool) (bool, error) {
	return func(name string, prefix bool) (bool, error) {
		return slices.ContainsFunc(keys, func(k string) bool { return k == name || prefix && strings.HasPrefix(k, name) }), nil
	}
}

func TestChooseFollowsTheRule(t *testing.T) {
	t.Parallel()
	r, seen := rand.New(rand.NewPCG(1, 2)), map[Choice]int{}
	for range 20_000 {
		segments := make([]string, 1+r.IntN([]int{5, 4 * walked}[r.IntN(2)]))
		for i := range segments {
			segments[i] = []string{"", ".", "a", "b", ".c", "%2F"}[r.IntN(6)]
		}
		name := strings.Join(segments, "/")
		near := func() string { return name[:r.IntN(len(name)+1)] + []string{"", "x"}[r.IntN(2)] }
		s := InPath(name, r.IntN(2) == 0, among(near(), Clean(near())))
		if stored := s.Stored; len(segments) <= walked && r.IntN(2) == 0 {
			denied := near()
			s.Stored = func(name string, prefix bool) (bool, error) {
				found, err := stored(name, prefix)
				return found && name != denied, err
			}
		}
		choice, err := s.Choose()
		require.NoError(t, err)
		require.Equal(t, byTheRule(s), choice, name)
		seen[choice]++
	}
	require.Len(t, seen, 3)
}

func TestChooseIsLinear(t *testing.T) {
	t.Parallel()
	folders, slashes := strings.Repeat("a/", 30_000), strings.Repeat("/", 60_000)
	for _, name := range []string{folders + "/b", "/" + folders, "a" + slashes, slashes + "a/b", slashes} {
		for _, key := range []string{"other", name[:8<<10] + "x"} {
			s, calls, bytes := InPath(name, false, among(key)), 0, 0
			plain := s
			s.Shorten = func(name string) string { bytes += len(name); return plain.Shorten(name) }
			s.Stored = func(name string, prefix bool) (bool, error) {
				calls, bytes = calls+1, bytes+len(name)
				return plain.Stored(name, prefix)
			}
			_, err := s.Choose()
			require.NoError(t, err)
			require.LessOrEqual(t, calls, 2*walked+3, "%.9s", name)
			require.LessOrEqual(t, bytes, 5*len(name), "%.9s", name)
		}
	}
}
