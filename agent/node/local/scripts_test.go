package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
)

// Programs run only where the configuration allows it: from anywhere, or from files.
func TestScriptsNeedPermission(t *testing.T) {
	t.Parallel()
	script := CheckDefinition{Name: "s", Args: []string{"true"}, Interval: time.Second}
	docker := CheckDefinition{Name: "d", Args: []string{"true"}, DockerContainerID: "box", Interval: time.Second}
	for _, test := range []struct {
		all, local   bool
		api, inFiles error
	}{
		{false, false, ErrScripts, ErrLocalScripts}, {false, true, ErrScripts, nil}, {true, false, nil, nil},
	} {
		cfg := testConfig()
		cfg.ScriptChecks, cfg.LocalScriptChecks = test.all, test.local
		for _, def := range []CheckDefinition{script, docker} {
			l := New(cfg, prng.New(1), 0)
			require.ErrorIs(t, l.AddCheck(0, def), test.api)
			require.ErrorIs(t, l.AddService(0, webService(def)), test.api)
			require.Equal(t, test.api == nil, len(l.Output().Start) == 2)
			l = New(cfg, prng.New(1), 0)
			for _, err := range []error{l.LoadConfigServices(0, []ServiceDefinition{webService(def)}, nil),
				l.LoadConfigServices(0, nil, []CheckDefinition{def})} {
				if test.inFiles == nil {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, test.inFiles.Error())
				}
			}
			require.Equal(t, test.inFiles == nil, len(l.Output().Start) == 1)
		}
	}
}

// An operator who forbids programs and restarts the agent must not find those that clients registered before.
func TestForbiddenScriptsStayStopped(t *testing.T) {
	t.Parallel()
	l := New(testConfig(), prng.New(1), 0)
	script := CheckDefinition{Name: "s", ID: "s", Args: []string{"true"}, Interval: time.Second}
	l.Restore(0, Persisted{Checks: []CheckDefinition{script}})
	require.Empty(t, l.Output().Start)
	c, ok := l.Check("s")
	require.True(t, ok)
	require.Equal(t, "critical", c.Check.Status)
	require.Equal(t, ErrScripts.Error(), c.Check.Output)
}

func TestOutputBounds(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.OutputMaxSize = 5
	l := New(cfg, prng.New(1), 0)
	require.NoError(t, l.AddCheck(0, CheckDefinition{Name: "t", TTL: time.Minute, OutputMaxSize: 100}))
	require.NoError(t, l.SetTTL(0, "t", "passing", "0123456789"))
	c, _ := l.Check("t")
	require.Equal(t, "01234 ... (captured 5 of 10 bytes)", c.Check.Output)
	cfg.DiscardOutput = true
	l = New(cfg, prng.New(1), 0)
	require.NoError(t, l.AddCheck(0, CheckDefinition{Name: "t", TTL: time.Minute}))
	require.NoError(t, l.SetTTL(0, "t", "warning", "x"))
	c, _ = l.Check("t")
	require.Equal(t, "warning", c.Check.Status)
	require.Empty(t, c.Check.Output)
}
