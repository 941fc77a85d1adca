package clusterid

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOwns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		id, saved ID
		formers   []string
		want      bool
	}{
		{"A", "A", nil, true},
		{"B/A", "A", nil, true},
		{"B/A", "/A", nil, true},
		{"B+A", "C/A", nil, true},
		{"B", "A", []string{"C/A"}, true},
		{"A", "B", nil, false},
		{"A", "", []string{""}, false},
		{"A", "B/A", nil, false}, // a drill
		{"C/A", "B/A", nil, false},
		{"B", "C/A", []string{"A"}, false},
	} {
		require.Equal(t, c.want, c.id.Owns(c.saved, c.formers), "%+v", c)
	}
}
