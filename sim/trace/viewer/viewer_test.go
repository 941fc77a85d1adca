package viewer

import (
	"compress/gzip"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/sim/trace"
)

// planted is a run of the simulator with the bug leader-counts-itself-early of sim/mutants.
func planted(t *testing.T) []trace.Event {
	f, err := os.Open("testdata/planted.jsonl.gz")
	require.NoError(t, err)
	defer f.Close()
	lines, err := gzip.NewReader(f)
	require.NoError(t, err)
	events, err := trace.Read(lines)
	require.NoError(t, err)
	return events
}

const markup = `</script><img src=x onerror="document.title='ran'">`

// marked has markup, and names of JavaScript's own properties, wherever a user's text can be.
func marked() []trace.Event {
	var r trace.Recorder
	for _, node := range []string{markup, "constructor"} {
		r.Add(0, trace.Start, node, markup)
		r.State(0, node, trace.Status{Role: markup, Voters: []string{markup}, Text: markup,
			Log:     []trace.Run{{Term: 1, First: 1, Last: 1}},
			Beliefs: map[string]string{markup: markup, "__proto__": "failed 1"}})
	}
	r.Add(1, trace.Note, "", markup)
	r.Drop(2, r.Send(1, markup, "constructor", trace.Detail{Type: markup, Text: markup}), markup)
	r.Deliver(3, r.Send(2, "constructor", markup, trace.Detail{Type: "toString"}))
	r.Violation(3, markup)
	return r.Events()
}

// long has 100,000 events. Only the first message concerns the violation's entry, and the last two are concurrent.
func long() []trace.Event {
	var r trace.Recorder
	r.Deliver(0, r.Send(0, "a", "b", trace.Detail{Type: "Append", Text: "the cause", Term: 1, First: 7, Last: 7}))
	for i := range 50_000 {
		now := time.Duration(i)
		r.Deliver(now, r.Send(now, "a", "b", trace.Detail{Type: "Append", Text: fmt.Sprint("beat ", i), Term: 1, Idle: true}))
	}
	r.Deliver(time.Second, r.Send(time.Second, "c", "d", trace.Detail{Type: "Ping"}))
	r.Deliver(time.Second, r.Send(time.Second, "d", "c", trace.Detail{Type: "Ack"}))
	r.State(time.Second, "b", trace.Status{Role: "leader"})
	r.Violation(time.Second, "b lacks entry 7")
	return r.Events()
}
