package typo

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNearest(t *testing.T) {
	t.Parallel()
	words := []string{"agent", "event", "exec", "get", "put", "leave", "members"}
	for typed, want := range map[string]string{"agnt": "agent", "gett": "get", "teg": "get", "laeve": "leave", "member": "members", "evnet": "event",
		"foo": "", "": "", "xyzzyx": "", "kv": "", "pu": "put", "ge": "get",
		"g": "", "paths": "", "mambrs": "members", "levee": "leave"} {
		require.Equal(t, want, Nearest(typed, words), typed)
	}
	require.Empty(t, Nearest("x", []string{"y"}), "no letter is the same")
}

func TestSlip(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]bool{"cas": true, "csa": true, "CAS": true, "cass": true, "cs": true, "foo": false, "_": false} {
		require.Equal(t, want, Slip(typed, "cas"), typed)
	}
}

func TestDistance(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"abc", "abc", 0}, {"", "abc", 3},
		{"abc", "abxc", 1}, {"abc", "axc", 1}, {"abcd", "bcde", 2}, // added, replaced, both ends
		{"ab", "ba", 1}, {"abcd", "acbd", 1}, {"badc", "abcd", 2}, // swapped
		{"abc", "bxa", 3}, {"abc", "xca", 3}, {"abab", "cdcd", 4}, // not swapped
	} {
		require.Equal(t, c.want, distance(c.a, c.b), "%s to %s", c.a, c.b)
		require.Equal(t, c.want, distance(c.b, c.a), "%s to %s", c.b, c.a)
	}
}

func TestASlipCostsAtMostOneAllocation(t *testing.T) {
	for word, most := range map[string]float64{"cas1234": 1, strings.Repeat("a", 1000): 0} {
		require.LessOrEqual(t, testing.AllocsPerRun(10, func() { Slip(word, "release") }), most, word)
	}
}
