package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestView(t *testing.T) {
	manual, err := os.ReadFile("../../docs/traces.md")
	require.NoError(t, err)
	example := file(t, regexp.MustCompile("(?s)```json\n(\\{\"trace\".*?)```").FindStringSubmatch(string(manual))[1])
	recorded := filepath.Join(t.TempDir(), "run.jsonl")
	code, printed := call(t, "-quiet", "-repro", file(t, `{"options": {"duration_ns": 0}}`), "-trace", recorded)
	require.Zero(t, code, printed)
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{example}, 0, "report: trace.html\ntrace.html"},
		{[]string{recorded, "-html=run.html"}, 0, "report: run.html\nrun.html"},
		{[]string{file(t, "\n{\"kind\": \"deliver\", \"id\": 3}")}, 2, "my file: line 2: message 3 was not sent"},
		{[]string{example, "-html", example}, 2, "would overwrite the trace"},
		{[]string{example, recorded}, 2, "name one trace file"},
		{[]string{"missing"}, 2, "missing: no such file"},
	} {
		code, printed := call(t, append([]string{"view"}, c.args...)...)
		require.Equal(t, c.code, code, printed)
		require.Contains(t, printed, c.want)
	}
}
