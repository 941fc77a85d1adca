package raftstudy_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/raftstudy"
)

// lone is a register that replicates nothing. Its flaw is the name of its protocol.
type lone struct {
	env         *protocol.Env
	flaw, value string
}

func (n *lone) OnMessage(protocol.Addr, []byte) {}
func (n *lone) OnTimer()                        { n.env.SetTimer(0) }

func (n *lone) OnRequest(c *protocol.Call) {
	value, writes := strings.CutPrefix(c.Request.(string), "write ")
	if !writes {
		c.Respond(n.value)
		return
	}
	switch n.value = value; n.flaw {
	case "background":
		n.env.Background(func() { n.env.Save(value) }, func() { c.Respond("ok") })
		return
	case "hasty":
		n.env.Background(func() { n.env.Save(value) }, func() {})
	case "panics":
		panic("lost")
	case "unsynced":
		f, _ := n.env.Files.Create(n.env.Dir + "/state.json")
		_, _ = f.Write([]byte(`"` + value + `"`))
	case "refuses":
		c.Refuse(errors.New("no"))
	case "truncates":
		n.value = value[:50]
	case "mumbles":
		c.Respond("fine")
	case "stops":
		n.env.Stop(errors.New("tired"))
	case "spins":
		n.env.SetTimer(0)
	default:
		n.env.Save(value)
	}
	c.Respond("ok")
}

func loneSetup(flaw, settings, events string) (study.Setup, error) {
	subject := raftstudy.Subject.With(study.Protocol{Name: flaw, Start: func(env *protocol.Env) (protocol.Node, error) {
		n := &lone{env: env, flaw: flaw}
		return n, env.Load(&n.value)
	}})
	values := study.Words("servers=1 duration=1s protocol=" + flaw).With(study.Words(settings)...)
	if events != "" {
		values = values.With(study.Pair{Name: "events", Value: events})
	}
	return subject.Setup(values, nil)
}

func runLone(t *testing.T, flaw, settings, events string) study.Result {
	t.Helper()
	s, err := loneSetup(flaw, settings, events)
	require.NoError(t, err)
	result, err := s.Run(1)
	require.NoError(t, err)
	if result.Violation != nil {
		requireOnThePage(t, s, result.Violation.Detail)
	}
	return result
}

func TestOwnProtocolWaitsForItsDisk(t *testing.T) {
	t.Parallel()
	for flaw, blocks := range map[string]bool{"sound": true, "background": false} {
		one := runLone(t, flaw, "clients=1 disk=1ms", "0s disk a 20ms").Values
		require.InDelta(t, 20, one["commit"], 0.001, flaw)
		many := runLone(t, flaw, "clients=8 disk=10ms", "none").Values
		require.InDelta(t, 100, many["commits"], 1, "%s: the disk syncs one file at a time", flaw)
		require.Equal(t, blocks, many["read"] > 0, flaw)
	}
}

func TestOwnProtocolGetsAVerdict(t *testing.T) {
	t.Parallel()
	const crashes, kills = "0s crash a for 10ms every 50ms", "0s kill a for 10ms every 50ms"
	for _, c := range []struct{ flaw, settings, events, want string }{
		{"sound", "", crashes, ""},
		{"sound", "disk=8ms", crashes, ""},
		{"background", "disk=8ms clients=1", crashes, ""},
		{"hasty", "disk=8ms", kills, ""},
		{"hasty", "disk=8ms", crashes, "Its value was gone"},
		{"hasty", "disk=8ms", "0s crash a for 200ms every 250ms", "Its value was gone"},
		{"hasty", "disk=none", crashes, ""},
		{"unsynced", "", kills, ""},
		{"unsynced", "", crashes, "came after the initial value"},
		{"sound", "servers=2", "none", "Its value was gone"},
		{"refuses", "", "none", "was refused"},
		{"truncates", "", "none", "Nobody wrote"},
		{"mumbles", "", "none", `is "fine", and not "ok"`},
	} {
		result := runLone(t, c.flaw, c.settings, c.events)
		require.Equal(t, "linearizability", result.Checked, c)
		require.Equal(t, c.want == "", result.Violation == nil, "%v: %v", c, result.Violation)
		if c.want != "" {
			require.Contains(t, result.Violation.Detail, c.want)
		}
	}
	unread := runLone(t, "unsynced", "reads=0", crashes)
	require.Empty(t, unread.Checked)
	require.Contains(t, strings.Join(unread.Warnings, " "), "Safety was not checked")
}

func TestOwnProtocolThatBreaksEndsTheRun(t *testing.T) {
	t.Parallel()
	for flaw, want := range map[string]string{"stops": "a has stopped: tired", "spins": "a timer of 0",
		"panics": "own_test.go:"} {
		s, err := loneSetup(flaw, "", "none")
		require.NoError(t, err)
		_, err = s.Run(1)
		require.ErrorContains(t, err, want)
	}
}

func TestOwnProtocolRefusesWhatOnlyRaftHas(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"scenario=load protocol=sond":                `did you mean "sound"`,
		"scenario=join":                              "only Raft lets a server join",
		"servers=3":                                  "warm-up=1s",
		"servers=3 logs=different":                   "use events",
		"servers=3 scenario=partition cut=stale-hub": "use events",
		"servers=3 warm-up=1s prevote=off":           "it needs protocol=raft",
		"scenario=load election-timeout=1s":          "WithTimeouts",
		"scenario=load write-bytes=8000000":          "200 MB",
	} {
		_, err := loneSetup("sound", settings, "")
		require.ErrorContains(t, err, want, settings)
	}
	require.Positive(t, runLone(t, "sound", "servers=3 warm-up=1s", "").Values["commits"])
}
