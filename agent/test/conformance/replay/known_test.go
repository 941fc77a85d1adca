package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheListIsReadAsItIsWritten(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "known.txt")
	known := map[string]verdict{"a/x.json one": {kind: missing}, "a/x.json two": {divergence, "better for users"}, "b/y.json one": {kind: unstable}}
	require.NoError(t, writeKnown(path, known))
	got, err := readKnown(path)
	require.NoError(t, err)
	require.Equal(t, known, got)
	for _, bad := range []string{"a/x.json one", "a/x.json one perhaps", "a/x.json one divergence"} {
		require.NoError(t, os.WriteFile(path, []byte(bad), 0o600))
		_, err := readKnown(path)
		require.Error(t, err, "%s", bad)
	}
}

// A difference from the list counts only if every try has it.
func TestSurprises(t *testing.T) {
	t.Parallel()
	differs := []string{"status 500, not 200"}
	for _, c := range []struct {
		name   string
		known  string // kind in the list, "" if it is not in there
		tries  [][]string
		status int
		after  string // kind in the list once it is up to date
	}{
		{"same", "", [][]string{nil}, 0, ""},
		{"known to differ", missing, [][]string{differs}, 0, missing},
		{"differs", "", [][]string{differs, differs, differs}, 1, missing},
		{"differs once", "", [][]string{differs, nil, nil}, 0, unstable},
		{"mended", missing, [][]string{nil, nil, nil}, 1, ""},
		{"the same once", divergence, [][]string{nil, differs, differs}, 0, unstable},
		{"unstable", unstable, [][]string{differs}, 0, unstable},
	} {
		known, found := map[string]verdict{}, map[string]*surprise{}
		if c.known != "" {
			known["a/x.json one"] = verdict{kind: c.known}
		}
		for i, lines := range c.tries {
			count(found, known, "recorded/a/x.json", report{steps: []result{{id: "one", title: "one", lines: lines}}}, i == 0)
		}
		require.Equal(t, c.status, tell(found, known), c.name)
		update(known, found)
		require.Equal(t, c.after, known["a/x.json one"].kind, c.name)
	}
}

func TestWordingExcusesNoStatus(t *testing.T) {
	t.Parallel()
	known := map[string]verdict{"a/x.json one": {divergence, "wording it says what to do"}}
	for line, surprises := range map[string]bool{`body "a", not "b"`: false, "status 500, not 400": true,
		"exit status 1, not 0": true} {
		played := report{steps: []result{{id: "one", lines: []string{line}}}}
		require.Equal(t, surprises, count(map[string]*surprise{}, known, "recorded/a/x.json", played, true), line)
	}
}
