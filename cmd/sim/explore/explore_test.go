package explore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommand(t *testing.T) {
	t.Parallel()
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "trace.txt")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return "-replay=" + path
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"-scenario=raft/figure8"}, 0, "# raft/figure8: exhausted, all properties hold; "},
		{[]string{"-scenario=raft/figure8"}, 0, "\n# raft/figure8 lacks: restarts, duplicates, "},
		{[]string{"-scenario=raft/figure8", "-without=promise-kept"}, 0, "may never come near the harm of a waived rule"},
		{[]string{"-scenario=raft/crash", "-duration=1ns"}, 3, "NOT exhausted, stopped by the time limit"},
		{[]string{"-list", "-scenario=raft"}, 0, "    2 x  wake *\n"},
		{[]string{"-scenario=raft/figure9"}, 2, ""},
		{[]string{file("@cluster a\n@settle\nread a 1 after=9\n----\n")}, 1, "violated Fresh Reads: a reads at 2"},
		{[]string{file("@cluster a\n@settle\nread a 1 after=x\n----\n")}, 0, "after must be an index"},
		{[]string{file("@pool suspicion=1\njoin b a\ndeliver\n----\n")}, 0, "belief   a b=alive/1\n"},
		{[]string{file("@pool suspicion=1\ncheck\n----\n")}, 1, "violated Convergence: after 1m0s without faults, a takes b"},
		{[]string{file("# a comment\n@cluster a\n----\n")}, 0, "no property was violated"},
		{[]string{file("@cluster a\nweak a\n----\n")}, 2, `trace.txt: unknown command "weak"`},
		{[]string{file("\ufeff@cluster a\r\n----\r\nok\r\n\r\nlogs\r\n----\r\n")}, 0, "a from 1: 1"},
		{[]string{file("@pool suspicion=0\n----\n")}, 2, "trace.txt: error: a trace begins with @pool"},
		{[]string{file("no trace")}, 2, "is not a golden trace"},
	} {
		var out strings.Builder
		require.Equal(t, c.code, run(c.args, &out, &out), "%v: %s", c.args, &out)
		require.Contains(t, out.String(), c.want)
	}
}

func TestReplayWritesEventsAndReport(t *testing.T) {
	t.Parallel()
	at := func(name string) string { return filepath.Join(t.TempDir(), name) }
	script, events, page := at("<i>.txt"), at("events.jsonl"), at("report.html")
	require.NoError(t, os.WriteFile(script, []byte("cluster a b\nelect a\nread a 1 after=9\nsettle\n----\n"), 0o600))
	var out strings.Builder
	require.Equal(t, 1, run([]string{"-replay", script, "-trace", events, "-html", page}, &out, &out), &out)
	written, err := os.ReadFile(events)
	require.NoError(t, err)
	require.Regexp(t, `"kind":"deliver"(?s:.*)"kind":"violation","text":"Fresh Reads.*\n$`, string(written))
	written, err = os.ReadFile(page)
	require.NoError(t, err)
	require.Contains(t, string(written), "TraceViewer")
	require.Contains(t, string(written), "Replay of &lt;i&gt;.txt")
}
