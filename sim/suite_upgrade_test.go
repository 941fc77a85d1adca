package sim

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/level"
	"concord/raft"
	"concord/wire"
)

// replaceInstance lets one kind of instance take the ID of another during an upgrade, and checks all queries. The
// upgrade may be finished in the log, and in the state.
func replaceInstance(t *testing.T, from, to string, inLog, inState bool) error {
	o := defaultOptions()
	o.Upgrade.From = "concord.4"
	w := newWorld(o, nil)
	w.checks.spare = newSpare(meshQueries())
	next := func(data []byte) *raft.Entry {
		return &raft.Entry{Index: w.checks.spare.machine.Index() + 1, Term: 1, Type: raft.EntryCommand, Data: data}
	}
	finish := next(wire.AppendLevels(nil, &wire.Levels{Allowed: level.Newest, Final: true}))
	if w.upgrade().FinishAsked(); inLog {
		w.upgrade().committed(finish)
	}
	if inState {
		w.checks.follows(finish)
	}
	services := `"Services":[{"Name":"` + editedServices[0] + `"}]`
	commands := []catalog.Command{
		&catalog.WriteConfigEntry{Entry: configEntry(catalog.KindTerminatingGateway, catalog.KindTerminatingGateway, services)},
		&catalog.WriteConfigEntry{Entry: configEntry(catalog.KindIngressGateway, catalog.KindIngressGateway,
			`"Listeners":[{"Port":80,"Protocol":"tcp",`+services+`}]`)}}
	for _, kind := range []string{from, to} {
		commands = append(commands, &catalog.Register{Node: "n", Address: "192.0.2.1",
			Service: &catalog.NodeService{ID: "one", Service: cmp.Or(kind, "plain"), Kind: kind, Port: 80}})
	}
	for _, cmd := range commands {
		require.NoError(t, catalog.Prepare(cmd))
		w.checks.follows(next(wire.AppendCommand(nil, cmd)))
	}
	return failure(w)
}

func TestAReplacedGatewayKeepsTheIndexOnlyUntilTheFinish(t *testing.T) {
	t.Parallel()
	gateways := []string{catalog.KindMeshGateway, catalog.KindIngressGateway, catalog.KindTerminatingGateway}
	for _, from := range gateways {
		for _, to := range append(gateways, catalog.KindAPIGateway, "") {
			require.NoError(t, replaceInstance(t, from, to, false, false), "%s to %q", from, to)
			require.NoError(t, replaceInstance(t, from, to, true, true), "%s to %q", from, to)
		}
		require.ErrorContains(t, replaceInstance(t, from, "", true, false), "keeps its index", from)
	}
}
