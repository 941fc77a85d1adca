package lab

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/prng"
	"concord/protocol"
	"concord/store/files"
)

// lone is a register on one node.
type lone struct {
	env     *protocol.Env
	mistake string
	Value   string
}

func (n *lone) OnMessage(protocol.Addr, []byte) {}
func (n *lone) OnTimer()                        { n.env.SetTimer(0) }

func (n *lone) OnRequest(c *protocol.Call) {
	value, writes := strings.CutPrefix(c.Request.(string), "write ")
	switch {
	case n.mistake == "silent":
	case n.mistake == "stops", n.mistake == "forgets" && writes && n.Value != "":
		n.env.Stop(errors.New("no more"))
	case n.mistake == "spins":
		n.env.SetTimer(0)
	case !writes:
		c.Respond(n.Value)
	case n.mistake == "early":
		n.Value = value
		c.Respond("ok")
		n.env.Save(n)
	case n.mistake == "refuses":
		n.Value = value
		c.Refuse(errors.New("it was not written"))
	default:
		n.Value = value
		if n.mistake != "volatile" && n.mistake != "forgets" {
			n.env.Save(n)
		}
		c.Respond("ok")
	}
}

func loneSystem(mistake string) *System {
	s := Protocol(func(env *protocol.Env) (protocol.Node, error) {
		n := &lone{env: env, mistake: mistake}
		return n, env.Load(n)
	}, Register)
	s.Nodes = 1
	return s
}

func TestCorrectProtocol(t *testing.T) {
	t.Parallel()
	Test(t, loneSystem(""))
}

func TestMistakesOfProtocols(t *testing.T) {
	t.Parallel()
	for mistake, property := range map[string]string{"volatile": "linearizability", "early": "linearizability",
		"refuses": "linearizability", "silent": "progress", "stops": "stopped"} {
		require.Equal(t, property, firstFailure(t, loneSystem(mistake)).Shrink().Violation.Property, mistake)
	}
}

// stepper never responds. It sets its timer to 0 after each turn, until that timer has fired so many times.
type stepper struct {
	env   *protocol.Env
	steps int
}

func (n *stepper) OnMessage(protocol.Addr, []byte) {}
func (n *stepper) OnRequest(*protocol.Call)        {}
func (n *stepper) OnTimer()                        { n.steps-- }

func (n *stepper) Flush() {
	if n.steps > 0 {
		n.env.SetTimer(0)
	}
}

func TestSpinningTimerIsNamed(t *testing.T) {
	t.Parallel()
	stepping := func(steps int) *System {
		s := Protocol(func(env *protocol.Env) (protocol.Node, error) { return &stepper{env, steps}, nil }, Register)
		s.Nodes = 1
		return s
	}
	violation := func(s *System, busy bool) string {
		run := firstFailure(t, s)
		for (run.plan.busy > 0) != busy {
			run = failureFrom(t, s, run.Seed+1)
		}
		return run.Violation.Error()
	}
	const hint = "do messages or timers multiply?"
	for _, busy := range []bool{false, true} {
		require.Contains(t, violation(loneSystem("spins"), busy), hint, "busy: %v", busy)
		require.Contains(t, violation(stepping(2*maxEvents), busy), hint, "busy: %v", busy)
		require.NotContains(t, violation(stepping(2*manySpins), busy), hint, "busy: %v", busy)
	}
}

func TestNodeThatStopsIsRestarted(t *testing.T) {
	t.Parallel()
	s := loneSystem("forgets")
	s.Without = Crashes
	var found []string
	for seed := range uint64(5) {
		run, err := s.Run(1 + seed)
		require.NoError(t, err)
		require.NotNil(t, run.Violation)
		found = append(found, run.Violation.Property)
	}
	require.Contains(t, found, "linearizability", "only the restart loses the value")
}

func TestFaultsCanBeLeftOut(t *testing.T) {
	t.Parallel()
	s := loneSystem("volatile")
	s.Without = Crashes
	Test(t, s)
}

func TestExplorerCrashes(t *testing.T) {
	t.Parallel()
	bounds := Bounds{Clients: [][]Request{{{At: "a", Text: "write x"}, {At: "a", Text: "read"}}}, Duplicates: 1}
	Explore(t, loneSystem("volatile"), bounds)
	bounds.Crashes = 1
	Explore(t, loneSystem(""), bounds)
	found, err := loneSystem("volatile").Explore(t.Context(), bounds)
	require.NoError(t, err)
	require.Contains(t, found.Trace, "crash a\n")
}

func TestWrongSettingsAreRefused(t *testing.T) {
	t.Parallel()
	one := Bounds{Clients: [][]Request{{{At: "a", Text: "add"}}}}
	changed := func(change func(*System)) *System {
		s := storeSystem("")
		change(s)
		return s
	}
	for want, c := range map[string]struct {
		*System
		Bounds
	}{
		"lab.Machine or lab.Protocol": {&System{}, one},
		"a Model":                     {Protocol(nil, Model{}), one},
		"at least one operation":      {Machine(func() *store { return nil }, nil), one},
		"Nodes must be":               {changed(func(s *System) { s.Nodes = 10 }), one},
		"must not be negative":        {changed(func(s *System) { s.Timeout = -time.Second }), one},
		"at most 4 nodes":             {changed(func(s *System) { s.Nodes = 5 }), one},
		"1 to 64 requests":            {storeSystem(""), Bounds{}},
		`no node "z"`:                 {storeSystem(""), Bounds{Clients: [][]Request{{{At: "z", Text: "add"}}}}},
		`no operation "sub"`:          {storeSystem(""), Bounds{Clients: [][]Request{{{At: "a", Text: "sub"}}}}},
	} {
		_, err := c.Explore(t.Context(), c.Bounds)
		require.ErrorContains(t, err, want)
	}
}

func TestCrashKeepsOnlyWhatWasSyncedForCertain(t *testing.T) {
	t.Parallel()
	outcomes := map[string]bool{}
	for seed := range uint64(200) {
		d := newDisk()
		f, err := d.Create("/data/f")
		require.NoError(t, err)
		dir, err := d.OpenDir("/data")
		require.NoError(t, err)
		_, err = f.Write([]byte("a"))
		require.NoError(t, errors.Join(err, f.Sync(), dir.Sync()))
		_, err = f.Write([]byte("bc"))
		require.NoError(t, errors.Join(err, d.Rename("/data/f", "/data/g")))
		d.crash(prng.New(seed))
		names, err := d.List("/data")
		require.NoError(t, err)
		require.Len(t, names, 1)
		data, err := files.Read(d, "/data/"+names[0])
		require.NoError(t, err)
		outcomes[names[0]+string(data)] = true
	}
	require.Equal(t, map[string]bool{"fa": true, "fab": true, "fabc": true, "ga": true, "gab": true, "gabc": true},
		outcomes)
}
