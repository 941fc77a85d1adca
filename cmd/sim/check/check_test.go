package check

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const sample = "../../../linearizability/recorded/testdata/stale-read.json"

// hard is a history for which the search has to try all subsets of 60 additions.
func hard() string {
	var b strings.Builder
	for i := range 60 {
		fmt.Fprintf(&b, `{"client": %d, "op": "add", "key": "c", "value": %d, "call": 0, "outcome": "unknown"}`+"\n",
			i, 2*i+2)
	}
	return b.String() + `{"client": 60, "op": "count", "key": "c", "value": 1, "call": 1, "return": 2}` + "\n"
}

func TestVerdicts(t *testing.T) {
	text, err := os.ReadFile(sample)
	require.NoError(t, err)
	stale := string(text)
	fresh := strings.Replace(stale, `"a", "call": 64`, `"<b>", "call": 64`, 1)
	fresh = strings.Replace(fresh, `"c"`, `"<b>"`, 1)
	fresh = strings.Replace(fresh, `"b", "call": 72`, `"<b>", "call": 72`, 1)
	const misfit = `no order has room for client 4 get = "a" [line 7]. ` +
		`The operations that do fit leave the state at: "b", or "c".`
	for _, c := range []struct {
		history, flag string
		code          int
		says, shows   string
	}{
		{fresh, "-timeout=1m", exitHolds, "Linearizable", "<b>Linearizable.</b>"},
		{stale, "-timeout=1m", exitViolated, misfit, "The operations that contradict each other"},
		{hard(), "-timeout=20ms", exitUndecided, "the -timeout of 20ms expired", "<b>Undecided"},
		{hard(), "-memory=1", exitUndecided, "the -memory limit of 1 MiB was reached", "<b>Undecided"},
		{stale + hard(), "-memory=8", exitViolated, misfit, "? counter c"},
	} {
		dir := t.TempDir()
		history, report := filepath.Join(dir, "my history"), filepath.Join(dir, "report.html")
		require.NoError(t, os.WriteFile(history, []byte(c.history), 0o600))
		o, err := parse([]string{c.flag, history, "-html", report})
		require.NoError(t, err)
		var out strings.Builder
		code, err := o.run(&out)
		require.NoError(t, err)
		require.Equal(t, c.code, code, out.String())
		require.Contains(t, out.String(), c.says)
		page, err := os.ReadFile(report)
		require.NoError(t, err)
		require.Contains(t, string(page), c.shows)
		require.NotContains(t, string(page), `<b>&#34;`, "values are escaped")
	}
}

func TestBadInput(t *testing.T) {
	for _, args := range [][]string{{}, {sample, sample}, {"-timeout=0s", sample}, {"no-such-file"}, {"check.go"},
		{t.TempDir()}, {"-html=" + sample, sample}, {"-initial=0", sample}, {"-html=/no/such/folder/a.html", sample}} {
		require.Equal(t, exitBadInput, Main(args), "%v", args)
	}
}

// checked runs the command on a history in a file with this name.
func checked(t *testing.T, name, history string, flags ...string) (out string, err error) {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(history), 0o600))
	o, err := parse(append(flags, "-html", path+".html", path))
	require.NoError(t, err)
	var b strings.Builder
	_, err = o.run(&b)
	return b.String(), err
}

func TestAReadOfNilIsJudgedUnlessAFlagSaysOtherwise(t *testing.T) {
	const history = "{:process 0 :type :invoke :f %[1]s :value %[2]s}\n{:process 0 :type :ok :f %[1]s :value %[2]s}\n"
	for model, c := range map[string]struct{ write, written, read, found string }{
		"register":         {":write", "3", ":read", "nil"},
		"independent keys": {":write", "[:k 3]", ":read", "[:k nil]"},
		"strings":          {":put", `"x"`, ":get", "nil"},
		"multi-register":   {":txn", "[[:write :x 3]]", ":txn", "[[:read :x nil]]"},
	} {
		write, read := fmt.Sprintf(history, c.write, c.written), fmt.Sprintf(history, c.read, c.found)
		for flag, want := range map[string]string{"-timeout=1m": "Not linearizable", "-judge-nil": "Not linearizable",
			"-lenient-nil": "Linearizable, except for reads of nil", "-judge-nil=false": "Linearizable, except"} {
			out, err := checked(t, "lost.edn", write+read, flag)
			require.NoError(t, err)
			require.Contains(t, out, want, "%s with %s", model, flag)
		}
		out, err := checked(t, "empty.edn", read+write)
		require.NoError(t, err)
		require.Contains(t, out, "every response", model)
	}
	require.Equal(t, exitBadInput, Main([]string{"-judge-nil", "-lenient-nil", sample}))
}

func TestTheFolderOfAJepsenRun(t *testing.T) {
	dir := t.TempDir()
	for _, f := range []struct{ name, text, says string }{ // each file takes precedence over those before
		{"jepsen.log", "0 :invoke :write 1\n0 :ok :write 1", "Linearizable"},
		{"history.txt", "0 :invoke :read nil\n0 :ok :read 1", "Not linearizable"},
		{"history.edn", "{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value nil}", "Linearizable"},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, f.name), []byte(f.text), 0o600))
		o, err := parse([]string{dir, "-html", filepath.Join(dir, "report.html")})
		require.NoError(t, err)
		var out strings.Builder
		_, err = o.run(&out)
		require.NoError(t, err)
		require.Contains(t, out.String(), "only "+f.name+" is read.\n"+f.says)
	}
	require.Equal(t, exitBadInput, Main([]string{dir, "-html", filepath.Join(dir, "history.edn")}))
}

func TestTextCannotControlTheTerminal(t *testing.T) {
	out, err := checked(t, "a\x1b[1m", `{"client": 1, "op": "get", "key": "k\u001b[2J\nLinearizable", "value": "\u009b",`+
		`"call": 0, "return": 1}`)
	require.NoError(t, err)
	require.Contains(t, out, `key k\x1b[2J\nLinearizable: no order has room for client 1 get = "\u009b"`)
	require.Contains(t, out, `a\x1b[1m.html`)

	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer func(old *os.File) { os.Stderr = old; stderr.Close() }(os.Stderr)
	os.Stderr = stderr
	require.Equal(t, exitBadInput, Main([]string{"missing\x1b[2J"}))
	require.Equal(t, exitBadInput, Main([]string{"-flag\x1b[2J"}))
	errors, err := os.ReadFile(stderr.Name())
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(string(errors), `\x1b[2J`))
}

func TestMemoryLimitsReading(t *testing.T) {
	var history strings.Builder
	for i := range 400_000 { // reads that never end
		fmt.Fprintf(&history, "{:process %d :type :invoke :f :read}\n", i)
	}
	_, err := checked(t, "large.edn", history.String(), "-memory=128")
	require.ErrorContains(t, err, "more than a third of the -memory limit of 128 MiB")
}

func TestCompare(t *testing.T) {
	dir := t.TempDir()
	stale, err := os.ReadFile(sample)
	require.NoError(t, err)
	for name, text := range map[string]string{"stale.json": string(stale),
		"fine.log": "0 :invoke :write 1\n0 :ok :write 1", "empty.edn": "", "page.html": "<p>"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	o, err := parse([]string{"-compare", "-timeout=1m", dir})
	require.NoError(t, err)
	var out strings.Builder
	code, err := o.run(&out)
	require.NoError(t, err)
	require.Equal(t, exitHolds, code)
	require.Regexp(t, `(?m)^violated +[\d.]+  violated +[\d.]+  .*stale.json$`, out.String())
	require.Contains(t, out.String(), "empty.edn: the history has no operations")
	require.Contains(t, out.String(), "Porcupine: 1 linearizable, 1 violated, 0 undecided")
}

func TestCompareForcesNoCollectionForEachSmallFile(t *testing.T) {
	const files = 40
	dir := t.TempDir()
	for i := range files {
		path := filepath.Join(dir, fmt.Sprint(i, ".log"))
		require.NoError(t, os.WriteFile(path, []byte("0 :invoke :write 1\n0 :ok :write 1\n"), 0o600))
	}
	o, err := parse([]string{"-compare", dir})
	require.NoError(t, err)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = o.run(io.Discard)
	require.NoError(t, err)
	runtime.ReadMemStats(&after)
	require.Less(t, int(after.NumForcedGC-before.NumForcedGC), files/2)
}
