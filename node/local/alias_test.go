package local

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func farAlias(id, node, service string) CheckDefinition {
	return CheckDefinition{Name: id, AliasNode: node, AliasService: service, Status: catalog.HealthWarning}
}

func TestAliasIgnoresFailedAndOutdatedPolls(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		meanwhile func(*world)
		want      string
	}{
		"it fails":        {func(w *world) { w.reply(0, dropped) }, "warning: "},
		"another node":    {func(w *world) { w.do(w.local.AddCheck(0, farAlias("a", "third", "far"))) }, "warning: "},
		"another service": {func(w *world) { w.do(w.local.AddCheck(0, farAlias("a", "other", "db"))) }, "warning: "},
		"it is removed":   {func(w *world) { w.do(w.local.RemoveCheck(0, "a")) }, ": "},
		"the node is gone": {func(w *world) { w.respond(Reply{Answers: []catalog.Answer{{}, {}}}) },
			"critical: Node other could not be found"},
	} {
		w := start(t, testConfig())
		w.do(w.local.AddCheck(0, farAlias("a", "other", "far")))
		w.serve()
		w.tick()
		x.meanwhile(w)
		w.serve()
		c, _ := w.local.Check("a")
		require.Equal(t, x.want, c.Check.Status+": "+c.Check.Output, name)
	}
}

func TestPollWithoutRoomIsRetried(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.MaxInFlight = 1
	w := start(t, cfg)
	w.do(w.local.AddCheck(0, farAlias("a", "other", "far")))
	w.do(w.local.AddCheck(0, farAlias("b", "other", "far")))
	w.advance(0)
	require.Contains(t, w.status("b"), catalog.HealthWarning)
	w.advance(aliasBusy)
	require.Equal(t, catalog.HealthPassing, w.oracle.checks["b"].Status)
}

func TestAliasPollsWithItsOwnTokenIfTheAgentsIsDenied(t *testing.T) {
	t.Parallel()
	w, alias := start(t, testConfig()), farAlias("a", "other", "far")
	w.tick()
	w.respond(Reply{Answers: []catalog.Answer{{Filtered: true}, {}}})
	require.Len(t, w.local.Denials(), 1)
	alias.Token = []byte("own")
	w.do(w.local.AddCheck(w.now, alias))
	w.serve()
	w.tick()
	require.Equal(t, "own", w.ops[0].Token)
}

// Each alias quotes the output of the other, so without a bound they would go on until the outputs are full.
func TestCircleOfAliasesEndsAfterAFewRounds(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddCheck(0, CheckDefinition{Name: "a", ServiceID: "web", AliasService: "db"}))
	w.do(w.local.AddCheck(0, CheckDefinition{Name: "b", ServiceID: "db", AliasService: "web"}))
	require.Less(t, strings.Count(w.status("a"), "Aliased check"), 10)
}
