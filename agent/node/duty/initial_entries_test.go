package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// An entry that needs a finished upgrade is reported once, holds up no other entry, and is written afterwards.
func TestInitialEntryThatNeedsAnUpgrade(t *testing.T) {
	t.Parallel()
	cfg := Config{ConfigEntries: []catalog.ConfigEntry{{Kind: "history"}, {Kind: "mesh"}}}
	f, l := newFake(cfg)
	c := &initialEntries{base: base{s: f, cfg: &cfg}}
	var written []string
	step := func(finished bool) {
		f.now, f.proposals = c.Deadline(), nil
		c.Tick(l)
		for _, p := range f.proposals {
			if kind := p.cmd.(*catalog.WriteConfigEntry).Entry.Kind; finished || kind != "history" {
				written = append(written, kind)
				p.done(&wire.Response{Result: &catalog.Result{OK: true}})
			} else {
				p.done(&wire.Response{Code: wire.Refused, Reason: wire.ReasonNeedsUpgrade, Err: "finish the upgrade"})
			}
		}
	}
	c.Lead(l)
	begun := f.now
	for range 10 {
		step(false)
	}
	require.Equal(t, []string{"mesh"}, written)
	require.Greater(t, f.now, begun+RetryDelay, "it pauses between the attempts")
	require.Len(t, f.lines, 1)
	require.Contains(t, f.lines[0], "finish the upgrade")
	for range 2 {
		step(true)
	}
	require.Equal(t, []string{"mesh", "history"}, written)
	require.Equal(t, never, c.Deadline())
}

func TestSecondaryWritesNoInitialEntries(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{ConfigEntries: []catalog.ConfigEntry{{Kind: "mesh"}}, ReplicatesEntries: true})
	f.InitialEntries.Lead(l)
	require.Equal(t, never, f.InitialEntries.Deadline())
}

func TestInvalidInitialEntryIsReportedAndNotRetried(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{ConfigEntries: []catalog.ConfigEntry{{Kind: "mesh"}}})
	f.InitialEntries.Lead(l)
	f.tick(f.InitialEntries)
	f.decide(&wire.Response{Result: &catalog.Result{Err: "invalid"}})
	f.tick(f.InitialEntries)
	require.Empty(t, f.proposals)
	require.Len(t, f.lines, 1)
}
