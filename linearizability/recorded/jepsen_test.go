package recorded

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJepsensJSON(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, fromText, `[{"type":"invoke","f":"write","value":["k",1],"process":0,"time":5},`+
		`{"type":"info","f":"start","value":{"n1":["n2"]},"process":"nemesis"},`+
		`{"type":"ok","f":"write","value":["k",1.0],"process":0},`+
		`{"process":1,"type":"invoke","f":"cas","value":["k",[1,"a}"]]},`+
		`{"process":1,"type":"info","f":"cas","error":"timeout"},`+
		`{"process":2,"type":"invoke","f":"read","value":["k",null]},`+
		`{"process":2,"type":"ok","f":"read","value":["k","a}"]}]`,
		change{`["k","a}"]`, `["k","1"]`, "line 1, event 7"},
		change{`"info","f":"cas"`, `"fail","f":"cas"`, "line 1, event 7"})
}

func TestJepsensLogs(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "INFO  jepsen.util - ",
		"INFO [2020-01-02 03:04:05,678] jepsen worker 0 - jepsen.util ",
		"2020-01-02 03:04:05,678{GMT}\tINFO\t[jepsen worker 7] jepsen.print: "} {
		log := "INFO jepsen.core - Running test with 5 :nodes\n" + prefix + strings.Join([]string{
			"0\t:invoke\t:write\t4", ":nemesis\t:info\t:start\t\"Cut off {:n1", "0   :ok     :write  4",
			"1\t:invoke\t:cas\t[4 5]", "1\t:info\t:cas\t[4 5]\t[:timeout 3]", "2\t:invoke\t:read\tnil", "2\t:ok\t:read\t5",
			"2\t:invoke\t:read\tnil", "2\t:fail\t:read\t:timed-out"}, "\n"+prefix)
		holdsUntilChanged(t, fromText, log, change{":read\t5", ":read\t6", "line 8"},
			change{"1\t:info", "1\t:fail", "line 8"})
		r, err := fromText(log)
		require.NoError(t, err)
		require.Len(t, r.Spans, 1)
		require.Contains(t, r.Notes, "Lines of the log that are no events of operations are skipped (1, first at line 1).")
	}
}

func TestStrings(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, pairs, `0 ok get "" :key "a"
		0 ok append "x" :key "a"
		0 ok put "p" :key "b"
		1 info append "y" :key "a"
		0 ok append "z" :key "a"
		0 ok get "xzy" :key "a"
		0 ok get "p" :key "b"`,
		change{`"xzy"`, `"yxz"`, "line 6"}, change{`"xzy"`, `"xy"`, "line 6"}, change{`get "p"`, `get ""`, "line 7"})
}

func TestMultiRegisters(t *testing.T) {
	t.Parallel()
	load := func(lines string) (*Recording, error) { return parse([]byte(paired(lines)), Options{Initial: "0"}) }
	holdsUntilChanged(t, load, `0 ok txn [[:read :x 0] [:read :y 0]]
		1 info txn [[:write :x 1] [:write :y 1]]
		0 ok txn [[:read :x 1] [:read :y 1] [:write :y 2] [:read :y 2]]`,
		change{"[:read :y 1]", "[:read :y 0]", "line 3"}, change{"[:read :y 2]", "[:read :y 1]", "line 3"},
		change{"[:read :x 0]", "[:read :x 1]", "line 1"}, change{"[:read :y 0]", "[:read :y nil]", "line 1"})
	r, err := pairs("0 ok txn [[:read :x 0]]")
	require.NoError(t, err)
	require.ErrorContains(t, verdict(t, t.Context(), r), "set -initial=0")
}

// Jepsen's own rule for nil hides that -initial is wrong, so commands that were written for that rule may have it.
func TestAnEarlyReadOfNilQuestionsTheInitialValue(t *testing.T) {
	t.Parallel()
	for lines, hinted := range map[string]bool{"0 ok read nil\n0 ok write 1": true, "0 ok write 1\n0 ok read nil": false} {
		r, err := parse([]byte(paired(lines)), Options{Initial: "0"})
		require.NoError(t, err)
		err = verdict(t, t.Context(), r)
		require.ErrorContains(t, err, "Nobody wrote nil.")
		require.Equal(t, hinted, strings.Contains(err.Error(), "leave out -initial"), err)
	}
}

func TestOtherModelsAreNamed(t *testing.T) {
	t.Parallel()
	for lines, model := range map[string]string{
		"0 ok add 1\n0 ok read #{1}":             "a set",
		"0 ok add 1\n0 ok read [1 2 3]":          "a set",
		"0 ok add [:k 1]\n0 ok read [:k #{1 2}]": "a set",
		"0 ok add \"a\"":                         "a set",
		"0 ok read {0 5}\n0 ok transfer {}":      "a bank",
		"0 ok enqueue 1":                         "a queue",
		"0 ok txn [[:append 1 2]]":               "Elle's transactions",
		"0 ok txn [[:r 1 nil] [:w 1 2]]":         "Elle's transactions",
	} {
		_, err := pairs(lines)
		require.ErrorContains(t, err, model, lines)
	}
}

// endless repeats a text.
type endless string

func (e endless) Read(p []byte) (int, error) { return copy(p, e), nil }

func TestReadingIsBounded(t *testing.T) {
	t.Parallel()
	read := func(ctx context.Context, head, repeated string) error {
		return readText(ctx, io.MultiReader(strings.NewReader(head), endless(repeated)), func(in *input) error {
			_, err := readAny(in, Options{})
			return err
		})
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	full := errors.New("full")
	cancel(full)
	const log = "0 :invoke :read\n0 :ok :read 1\n"
	for _, repeated := range []string{aPut, anEtcds, paired("0 ok write 1"), log, "a", " "} {
		require.ErrorIs(t, read(ctx, "", repeated), full, repeated)
	}
	require.ErrorContains(t, read(t.Context(), "[{:a [", "1 "), "line 1: one event has more than")

	path := filepath.Join(t.TempDir(), "large.edn")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, os.Truncate(path, maxFile+1))
	_, err := Load(path, Options{})
	require.ErrorIs(t, err, errLarge)
}
