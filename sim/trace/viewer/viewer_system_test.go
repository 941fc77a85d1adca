//go:build system

package viewer

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
	"concord/sim/trace"
)

// The types in the comments are right. TypeScript checks them.
func TestTypes(t *testing.T) {
	t.Parallel()
	need.Node(t, "typescript/package.json")
	checker, err := exec.Command("node", "-p", "require.resolve('typescript/package.json')").Output()
	require.NoError(t, err)
	out, err := exec.Command("node", filepath.Join(filepath.Dir(string(checker)), "bin/tsc")).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// lostValue has a vote that makes b lose a write, and many heartbeats until a read misses it.
func lostValue() []trace.Event {
	var r trace.Recorder
	pass := func(from, to, kind string) { r.Deliver(0, r.Send(0, from, to, trace.Detail{Type: kind})) }
	pass("a", "b", "prepare")
	r.State(0, "b", trace.Status{Text: `["write 1" "write 12"]`})
	r.Add(0, trace.Timer, "c", "")
	pass("c", "a", "vote")
	pass("a", "b", "start")
	r.State(0, "b", trace.Status{Text: `["write 12"]`})
	for range 50 {
		r.Add(0, trace.Timer, "a", "")
		pass("a", "b", "heartbeat")
	}
	r.Add(0, trace.Note, "b", "read")
	return append(r.Events(), trace.Event{Kind: trace.Violation, Values: []string{"write 1"}})
}

// election has much gossip, an election, a cut link and a node that returns under another name.
func election() []trace.Event {
	var r trace.Recorder
	const ms = time.Millisecond
	state := func(now time.Duration, node string, s trace.Status) {
		s.Voters, s.Log = []string{"a", "b"}, []trace.Run{{Term: 1, First: 1, Last: 1}}
		r.State(now, node, s)
	}
	state(0, "a", trace.Status{Role: "follower", Term: 1, Timeout: 300 * ms})
	state(0, "b", trace.Status{Role: "follower", Term: 1, Timeout: 500 * ms})
	for range 100 {
		r.Deliver(0, r.Send(0, "a", "b", trace.Detail{Type: "Ping"}))
	}
	r.Add(300*ms, trace.Timer, "a", "")
	state(300*ms, "a", trace.Status{Role: "candidate", Term: 2, Vote: "a", Votes: []string{"a"}, Timeout: 600 * ms})
	r.Deliver(301*ms, r.Send(300*ms, "a", "b", trace.Detail{Type: "Vote"}))
	state(301*ms, "b", trace.Status{Role: "follower", Term: 2, Vote: "a", Timeout: 700 * ms})
	r.Deliver(302*ms, r.Send(301*ms, "b", "a", trace.Detail{Type: "VoteReply"}))
	state(302*ms, "a", trace.Status{Role: "leader", Term: 2, Followers: map[string]trace.Progress{"b": {Next: 2}}})
	r.Add(400*ms, trace.Note, "", "a partition")
	r.Links([]trace.Link{{"a", "b"}})
	r.Add(500*ms, trace.Crash, "b", "renamed")
	r.Links(nil)
	r.Add(600*ms, trace.Start, "a2_b", "")
	return r.Events()
}

// minimal has its voters only once, and nothing about a disk.
func minimal() []trace.Event {
	var r trace.Recorder
	r.State(0, "a", trace.Status{Role: "follower", Voters: []string{"a"}})
	r.Add(1, trace.Timer, "a", "")
	r.State(1, "a", trace.Status{Role: "leader", Term: 1, Log: []trace.Run{{Term: 1, First: 1, Last: 1}}})
	return r.Events()
}

// unnoticedCrash has a pool that disagrees about one member, and is unanimously wrong about another.
func unnoticedCrash() []trace.Event {
	var r trace.Recorder
	for i := range 20 {
		name := fmt.Sprintf("n%05d", i)
		r.Deliver(0, r.Send(0, "n00000", name, trace.Detail{Type: "Gossip"}))
		r.State(0, name, trace.Status{Beliefs: map[string]string{name: "alive 1", "n00000": fmt.Sprint("alive ", i),
			"n00001": "alive 1"}})
	}
	r.Add(1, trace.Crash, "n00001", "")
	r.Violation(2, "n00012 takes n00001, which does not run, for alive")
	return r.Events()
}

// testdata/browser.js has the steps.
func TestInBrowser(t *testing.T) {
	t.Parallel()
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	dir := t.TempDir()
	pages := map[string][]trace.Event{"planted": planted(t), "marked": marked(), "long": long(), "empty": nil,
		"lost": lostValue(), "cluster": election(), "minimal": minimal(), "pool": unnoticedCrash()}
	for name, e := range map[string]trace.Event{
		"rule": {Node: "a", Detail: trace.Detail{Rule: "election-quorum", Section: "paper 5.2", Text: "It needs a quorum."}},
		"text": {Detail: trace.Detail{Text: "a breaks the rule election-quorum (paper 5.2). It needs a quorum."}},
	} {
		e.Time, e.Kind = time.Second, trace.Violation
		pages[name] = append(election(), e)
	}
	for name, events := range pages {
		f, err := os.Create(filepath.Join(dir, name+".html"))
		require.NoError(t, err)
		require.NoError(t, WritePage(f, markup, events))
		require.NoError(t, f.Close())
	}
	require.FileExists(t, "testdata/browser.js") // so that Go runs the test again when it changes
	out, err := exec.CommandContext(t.Context(), "node", "testdata/browser.js", dir, markup).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
