package recorded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"concord/internal/test/cost"
	lin "concord/linearizability"
)

// verdict checks all objects and draws the page.
func verdict(t testing.TB, ctx context.Context, r *Recording) error {
	page := lin.Report{Spans: r.Spans}
	for _, o := range r.Objects {
		f := o.Check(ctx, nil)
		page.Findings, page.Verdict = append(page.Findings, f), errors.Join(page.Verdict, f.Err)
	}
	require.NoError(t, page.WriteHTML(io.Discard))
	return page.Verdict
}

// change makes a history that holds into one that does not.
type change struct{ old, new, blamed string }

// holdsUntilChanged checks a history, and then each change of it.
func holdsUntilChanged(t *testing.T, load func(string) (*Recording, error), history string, changes ...change) {
	t.Helper()
	r, err := load(history)
	require.NoError(t, err)
	require.NoError(t, verdict(t, t.Context(), r))
	for _, c := range changes {
		require.Equal(t, 1, strings.Count(history, c.old), c.old)
		r, err := load(strings.Replace(history, c.old, c.new, 1))
		require.NoError(t, err)
		var v *lin.Violation
		require.ErrorAs(t, verdict(t, t.Context(), r), &v, "%v", c)
		require.Equal(t, c.blamed, v.Ops[len(v.Ops)-1].Source, "%v: %v", c, v)
	}
}

func parse(text []byte, o Options) (r *Recording, err error) {
	err = readText(context.Background(), bytes.NewReader(text), func(in *input) error {
		r, err = o.finish(readAny(in, o))
		return err
	})
	return r, err
}

func fromText(text string) (*Recording, error) { return parse([]byte(text), Options{}) }

// inTurn gives each line a client and a time after the line before, unless it has a time.
func inTurn(lines string) (*Recording, error) {
	var b strings.Builder
	for i, line := range strings.Split(lines, "\n") {
		if !strings.Contains(line, `"call"`) {
			line += fmt.Sprintf(`, "call": %d, "return": %d`, 10*i, 10*i+5)
		}
		fmt.Fprintf(&b, "{\"client\": 1, %s}\n", line)
	}
	return fromText(b.String())
}

func TestKeys(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, inTurn, `"op": "get", "key": "k", "value": null
		"op": "put", "key": "k", "value": 1.0
		"op": "cas", "key": "k", "expect": 1, "value": {"a": 1, "b": 2}, "ok": true
		"op": "cas", "key": "k", "expect": "1", "value": 3, "ok": false
		"op": "put", "key": "k", "value": 4, "outcome": "unknown"
		"op": "put", "key": "k", "value": 5, "outcome": "failed"
		"op": "get", "key": "k", "value": {"b":2,"a":1}
		"op": "get", "key": "k", "value":  4
		"op": "delete", "key": "k"
		"op": "cas", "key": "k", "expect": null, "value": 1, "ok": true`,
		change{`"value": null`, `"value": ""`, "line 1"},
		change{`1.0`, `"1"`, "line 3"},
		change{`"expect": "1"`, `"expect": {"a": 1, "b": 2}`, "line 4"},
		change{`"value":  4`, `"value": 5`, "line 8"},
		change{`"unknown"`, `"failed"`, "line 8"},
		change{`"delete", "key": "k"`, `"delete", "key": "other"`, "line 10"})
}

func TestCounters(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, inTurn, `"op": "add", "key": "c", "value": 2, "sum": 2
		"op": "add", "key": "c", "value": 1, "outcome": "unknown"
		"op": "add", "key": "c", "value": 1, "outcome": "unknown"
		"op": "count", "key": "c", "value": 3
		"op": "add", "key": "c", "value": -4
		"op": "count", "key": "c", "value": 0`,
		change{`"sum": 2`, `"sum": 1`, "line 1"},
		change{`"value": 3`, `"value": 5`, "line 4"},
		change{`"value": 0`, `"value": -2`, "line 6"})
}

func TestLocks(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, inTurn, `"op": "acquire", "key": "l", "session": "a", "ok": true, "token": 5
		"op": "acquire", "key": "l", "session": "a", "token": 5, "ok": true
		"op": "acquire", "key": "l", "session": "b", "ok": false
		"op": "release", "key": "l", "session": "c", "ok": false
		"op": "release", "key": "l", "session": "a", "ok": true
		"op": "acquire", "key": "l", "session": "b", "outcome": "unknown"
		"op": "acquire", "key": "l", "session": "b", "ok": true, "token": 6`,
		change{`"token": 5, "ok"`, `"token": 6, "ok"`, "line 2"},
		change{`"b", "ok": false`, `"b", "ok": true`, "line 3"},
		change{`"b", "ok": false`, `"a", "ok": false`, "line 3"},
		change{`"c", "ok": false`, `"c", "ok": true`, "line 4"},
		change{`"token": 6`, `"token": 5`, "line 7"})
}

func TestSessions(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, inTurn, `"op": "acquire", "key": "l", "session": "a", "ok": true
		"op": "acquire", "key": "m", "session": "a", "ok": true
		"op": "renew", "session": "a", "ok": true
		"op": "end", "session": "a", "outcome": "unknown"
		"op": "acquire", "key": "l", "session": "b", "ok": true
		"op": "release", "key": "m", "session": "a", "ok": false
		"op": "renew", "session": "a", "ok": false
		"op": "acquire", "key": "n", "session": "a", "ok": false
		"op": "acquire", "key": "m", "session": "b", "ok": false`,
		change{`"renew", "session": "a", "ok": true`, `"renew", "session": "a", "ok": false`, "line 3"},
		change{`"unknown"`, `"failed"`, "line 5"},
		change{`"m", "session": "a", "ok": false`, `"m", "session": "a", "ok": true`, "line 6"},
		change{`"renew", "session": "a", "ok": false`, `"renew", "session": "a", "ok": true`, "line 7"},
		change{`"n", "session": "a", "ok": false`, `"n", "session": "a", "ok": true`, "line 8"})
}

func TestWatches(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, inTurn, `"op": "put", "key": "k", "value": 1
		"op": "put", "key": "k", "value": 2
		"op": "put", "key": "k", "value": 3
		"op": "put", "key": "k", "value": 4
		"op": "watch", "key": "k", "call": 0, "return": 50, "value": 2
		"op": "watch", "key": "k", "call": 0, "outcome": "unknown"
		"op": "watch", "key": "k", "call": 0, "return": 60, "value": 4`,
		change{`60, "value": 4`, `60, "value": 1`, "line 7"},
		change{`60, "value": 4`, `60, "value": 9`, "line 7"},
		change{`"return": 50`, `"return": 7`, "line 5"})
}

func pairs(lines string) (*Recording, error) { return fromText(paired(lines)) }

// paired makes each line "process type f value" into the events of Jepsen. A line of the type "ok" also begins there.
func paired(lines string) string {
	var b strings.Builder
	for line := range strings.Lines(lines) {
		w := strings.SplitN(strings.TrimSpace(line), " ", 4)
		fmt.Fprintf(&b, "{:process %s, :type :invoke, :f :%s, :value %s} ", w[0], w[2], w[3])
		fmt.Fprintf(&b, "{:process %s, :type :%s, :f :%s, :value %s}\n", w[0], w[1], w[2], w[3])
	}
	return b.String()
}

func TestJepsen(t *testing.T) {
	t.Parallel()
	holdsUntilChanged(t, pairs,
		"0 ok write 1\n1 fail cas [1 9]\n2 info cas [1 2]\n0 ok read 1\n4 ok read 1\n3 ok read 2",
		change{"3 ok read 2", "3 ok read 9", "line 6"}, change{"2 info", "2 fail", "line 6"},
		change{"2 info", "2 ok", "line 4"}, change{"4 ok read 1", "4 ok read nil", "line 5"})
	holdsUntilChanged(t, pairs, "0 ok write [:a 1]\n0 ok write [:b 2]\n0 ok cas [:a [1 3]]\n0 ok read [:b 2]",
		change{"[:a [1 3]]", "[:b [1 3]]", "line 3"}, change{"read [:b 2]", "read [:a 2]", "line 4"})
	holdsUntilChanged(t, pairs, "0 ok read 0\n0 ok add 2\n1 info add 5\n0 ok read 2\n0 ok read 7",
		change{"read 7", "read 5", "line 5"})
	holdsUntilChanged(t, pairs, "0 ok acquire nil\n1 fail acquire nil\n2 info release nil\n3 ok acquire nil",
		change{"1 fail", "1 ok", "line 2"}, change{"2 info", "2 fail", "line 4"})
	holdsUntilChanged(t, pairs, `0 ok acquire {:client "a" :fence 3}
		0 ok release {:client "a" :fence 0}
		1 ok acquire {:client "b" :fence 4}`,
		change{":fence 4", ":fence 3", "line 3"}, change{`"a" :fence 0`, `"b" :fence 0`, "line 2"})
}

func TestWhatJepsenPrints(t *testing.T) {
	t.Parallel()
	const events = `#jepsen.history.Op{:index 0, :time 10, :type :invoke, :process 0, :f :read, :value nil}
		{:time 20, :type :info, :process :nemesis, :f :start-partition, :value [:isolated {"n1" #{"n2" "n3"}}]}
		{:time 15, :type :ok, :process 0, :f :read, :value 7N} ; the order counts, not the time
		#_{:type :ok} {:time 30, :type :invoke, :process 1, :f :write, :value 2}
		{:time 40, :type :info, :process 1, :f :write, :value :timed-out,
		 :error #error {:cause "a \" ]", :at #object[Socket 0x1f "x"], :c \], :re #"[", :n ##NaN, :r 1/2}}
		{:time 50, :type :info, :process :nemesis, :f :stop-partition}
		{:time 60, :type :invoke, :process 2, :f :read} {:time 70, :type :ok, :process 2, :f :read, :value nil}
		{:time 80, :type :invoke, :process 3, :f :write, :value 3}
	`
	for _, text := range []string{events, "; a vector\n[" + events + "]", "(" + events + ")"} {
		for o, holds := range map[Options]bool{{}: false, {Initial: "7"}: false, {Initial: "7", LenientNil: true}: true} {
			r, err := parse([]byte(text), o)
			require.NoError(t, err)
			require.Equal(t, holds, verdict(t, t.Context(), r) == nil, "%v", o)
			require.Equal(t, []time.Duration{20, 50}, []time.Duration{r.Spans[0].Start, r.Spans[0].End})
			notes := strings.Join(r.Notes, "\n")
			require.Contains(t, notes, "Operations that never end have an unknown outcome (1, first at line")
			require.Equal(t, o.LenientNil, strings.Contains(notes, nilRead))
		}
	}
}

const (
	aPut    = `{"client": 1, "op": "put", "key": "k", "value": 1, "call": 1, "return": 2}`
	aWrite  = "{:process 0 :type :invoke :f :write :value 1}\n"
	anEtcds = `{"ClientId": 1, "Call": 1, "Return": 2,
		"Input": {"Type": "range", "Range": {}},
		"Output": {"Range": {}, "Revision": 1}}`
)

func edit(text, old, new string) string { return strings.Replace(text, old, new, 1) }

var refused = map[string]string{
	" [ ] ":                                      "no operations",
	"\nclient,op":                                "line 2: a history begins with",
	aPut + "\n{\n\n'op': 1}":                     "line 4: this is not JSON",
	aPut + "\n" + aPut[:20]:                      "line 2: this object has no end",
	"[" + aPut + ",\n" + aPut:                    "the array has no ]",
	"[" + aPut + ",\n3]":                         "line 2: an operation is an object",
	"[" + aPut + "]\n" + aPut:                    "line 2: text follows",
	edit(aPut, `"value"`, "\n\"vaule\""):         `line 2, field "vaule": there is no such field: did you mean "value"?`,
	edit(aPut, `"put"`, `"append"`):              `line 1, field "op": there is no operation "append"`,
	edit(aPut, `"put"`, `"read"`):                `end, fault, get`,
	edit(aPut, `"put"`, `"delete"`):              `field "value": means nothing in a delete`,
	edit(aPut, `"put"`, `"cas", "expect": 0`):    `field "ok": is missing`,
	edit(aPut, `"put"`, `"put", "key": "l"`):     `field "key": is there twice`,
	edit(aPut, `"put"`, `"put", "outcome": "?"`): `field "outcome": must be done`,
	edit(aPut, `2}`, `0}`):                       `field "return": 0 is before the call`,
	edit(aPut, `2}`, `2.5}`):                     `field "return": must be a whole number`,
	edit(aPut, `2}`, `null}`):                    `field "return": is missing`,
	edit(aPut, `2}`, `2, "outcome": "failed"}`):  "no operation got an answer",
	aPut + "\n" + edit(aPut, "put", "add"):       `line 2, field "op": add does not go with the put`,

	aWrite + aWrite:                                     "line 2, field :type: process 0 begins an operation",
	edit(aWrite, ":invoke", ":ok"):                      "line 1, field :type: process 0 ends an operation",
	edit(aWrite, ":invoke", ":done"):                    "field :type: must be :invoke",
	edit(aWrite, ":f :write", "\n:f :txn"):              "line 2, field :f: :txn cannot be judged",
	edit(aWrite, ":f :write", ""):                       "field :f: is missing",
	edit(aWrite, ":f", ":key 1 :f"):                     "field :key: cannot be judged",
	edit(aWrite, "0", ":final"):                         "field :process: must be a whole number",
	edit(aWrite, ":write", ":cas"):                      "field :value: must be [old new]",
	edit(aWrite, "1", "[0 [nil 1]]"):                    "a register holds no collections",
	edit(aWrite, " 1", ""):                              "line 1: a key of this map has no value",
	aWrite + "{:a [\n":                                  "line 2: this [ has no end",
	aWrite + `{:a "`:                                    "line 2: this string has no end",
	aWrite + "]":                                        "line 2: this ] closes nothing",
	aWrite + strings.Repeat("[", 999):                   "more than 200 collections",
	aWrite + edit(edit(aWrite, "0", "2"), "1", "[1 1]"): "line 2, field :value: only one of this and line 1",

	edit(anEtcds, `"range"`, `"move"`):         `line 2, field "Input.Type": "move" cannot be judged`,
	edit(anEtcds, `: 1}`, `: "1"}`):            `line 3, field "Output.Revision": cannot be string`,
	edit(anEtcds, `{}},`, `{"Sort": 1}},`):     `line 1: json: unknown field "Sort"`,
	edit(anEtcds, `"Range": {}, "Rev`, `"Rev`): `field "Output": has neither`,
	edit(anEtcds, `: 1}`, `: 7}`):              "must begin with an empty etcd",
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	for text, want := range refused {
		_, err := fromText(text)
		require.ErrorContains(t, err, want, text)
	}
	_, err := parse([]byte(aPut), Options{Initial: "0"})
	require.ErrorContains(t, err, "options for Jepsen's EDN")
	_, err = parse([]byte(edit(aWrite, "write", "add")), Options{Initial: ":x"})
	require.ErrorContains(t, err, "a counter cannot begin as :x")
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	sample, err := os.ReadFile("testdata/stale-read.json")
	require.NoError(t, err)
	text, path := string(sample), filepath.Join(t.TempDir(), "history")
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	for _, saved := range []string{"\ufeff" + text, wide, strings.ReplaceAll(text, "\n", "\r\n"),
		strings.ReplaceAll(text, "000,", "000.0,"), strings.ReplaceAll(text, "\n", "\r"),
		"[" + strings.ReplaceAll(text, "}\n{", "},\n{") + "]"} {
		require.NoError(t, os.WriteFile(path, []byte(saved), 0o600))
		r, err := Load(path, Options{})
		require.NoError(t, err)
		require.ErrorContains(t, verdict(t, t.Context(), r), `get = "a" [line 7]`)
	}
	require.NoError(t, os.WriteFile(path, []byte(edit(text, "s2", "s\xe9")), 0o600))
	_, err = Load(path, Options{})
	require.ErrorContains(t, err, "line 2 is not text in UTF-8")
}

func FuzzParse(f *testing.F) {
	for text := range refused {
		f.Add(text)
	}
	f.Add(aPut)
	f.Add(anEtcds)
	f.Fuzz(func(t *testing.T, text string) {
		var r *Recording
		var err error
		cost.Below(t, func() { r, err = fromText(text) })
		if err == nil {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			verdict(t, ctx, r)
		}
	})
}
