package lab

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/prng"
	"concord/protocol"
)

// wedged is correct until its first change of view. Then it ignores one kind of request for ever.
type wedged struct {
	*vr
	kind string
}

func (w wedged) OnRequest(c *protocol.Call) {
	if w.View == 0 || firstWord(c.Request.(string)) != w.kind {
		w.vr.OnRequest(c)
	}
}

func TestEachKindOfRequestMustMakeProgress(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"write", "read"} {
		small := firstFailure(t, Protocol(func(env *protocol.Env) (protocol.Node, error) {
			n, err := startVR("")(env)
			return wedged{n.(*vr), kind}, err
		}, Register)).Shrink()
		require.Regexp(t, fmt.Sprintf("^progress: .* of the kind %q", kind), small.Violation.Error())
	}
	waitsForNobody := func(c lockClient) (any, error) { return nil, c.Replica.Add(c, "nobody") }
	require.Regexp(t, `^progress: .* of the kind "try"`, firstFailure(t, lockSystem(waitsForNobody)).Violation.Error())
}

// box holds one thing. It refuses to take a second one, and to give what it does not have.
type box struct{ lone }

func (b *box) OnRequest(c *protocol.Call) {
	if puts := c.Request == "put"; puts != (b.Value == "put") {
		b.Value = c.Request.(string)
		b.env.Save(b.lone)
		c.Respond("ok")
	} else {
		c.Refuse(errBusy)
	}
}

func TestAKindMayWaitForAnother(t *testing.T) {
	t.Parallel()
	s := Protocol(func(env *protocol.Env) (protocol.Node, error) {
		b := &box{lone{env: env}}
		return b, env.Load(&b.lone)
	}, Model{
		Request: func(r *prng.Rand, _ int) string { return [...]string{"put", "take"}[r.IntN(2)] },
		Step:    func(state, _ string) (string, string) { return state, "ok" },
	})
	s.Nodes = 1
	statsOf(t, s, 20)
}

func TestKindsOfRequests(t *testing.T) {
	t.Parallel()
	for format, want := range map[string][]string{"set %d": {"set"}, `{"op":"put","n":%d}`: {"put"}, "k%d=1": {"k"},
		"%d": {""}, "k%dx get": nil} {
		model := Model{Request: func(_ *prng.Rand, n int) string { return fmt.Sprintf(format, n) }, Step: Register.Step}
		require.Equal(t, want, (&ownProtocol{model: model}).kinds(prng.New(1), 1), format)
	}
}

func TestAnExplorationWithoutAResponseFails(t *testing.T) {
	t.Parallel()
	for _, mistake := range []string{"silent", "refuses"} {
		found, err := loneSystem(mistake).Explore(t.Context(), Bounds{Clients: [][]Request{{{At: "a", Text: "write x"}}}})
		require.NoError(t, err)
		require.ErrorContains(t, found.Violation, "progress: no request gets a response")
	}
	backup := Bounds{Clients: [][]Request{{{At: "b", Text: "read"}}}}
	found, err := Protocol(startVR(""), Register).Explore(t.Context(), backup)
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(found.Violation.Error(), "allow more Timers"))
	backup.Timers = 1
	Explore(t, Protocol(startVR(""), Register), backup)
}

// patient survives a full disk, and refuses requests until it can write again.
type patient struct{ lone }

func (n *patient) OnRequest(c *protocol.Call) {
	if _, err := n.env.Files.Create(n.env.Dir + "/probe"); err != nil {
		c.Refuse(err)
		return
	}
	c.Respond("ok")
}

func TestAFullDiskEndsAlthoughItsNodeSurvives(t *testing.T) {
	t.Parallel()
	s := Protocol(func(env *protocol.Env) (protocol.Node, error) { return &patient{lone{env: env}}, nil },
		Model{Request: Register.Request, Step: func(state, _ string) (string, string) { return state, "ok" }})
	s.Nodes, s.Without = 1, allFaults&^DiskFaults
	require.Positive(t, statsOf(t, s, 20).Faults["full disk"])
}
