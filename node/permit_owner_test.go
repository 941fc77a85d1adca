package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/acl/policy"
	"concord/catalog"
	"concord/catalog/level"
	"concord/swim/coordinate"
	"concord/wire"
)

// Servers of concord.6 would apply these requests, so none may get into the log before the upgrade is finished.
func TestForeignRecordsStayOutOfTheLogDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) {
		cfg.ACL, cfg.Level = ACLConfig{Enabled: true, InitialManagement: loginRoot}, level.Concord5
	})
	leader := c.boss()
	leader.runs(level.Newest)
	by := func(secret string, cmd catalog.Command) *wire.Request {
		return &wire.Request{Token: catalog.Fingerprint(secret), Command: wire.AppendCommand(nil, cmd)}
	}
	rules, err := policy.Parse(`service "web" { policy = "write" } node "db" { policy = "write" }
		session "db" { policy = "write" }`)
	require.NoError(t, err)
	const id, narrow = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"
	register := func(check, instance string) catalog.Command {
		return &catalog.Register{Node: "DB", Address: "10.0.0.1", Service: &catalog.NodeService{Service: "web"},
			Check: &catalog.HealthCheck{CheckID: check, ServiceID: instance}}
	}
	for _, cmd := range []catalog.Command{register("disk", ""),
		&catalog.WritePolicy{Policy: catalog.Policy{ID: id, Name: "narrow", Compiled: rules}, Create: true},
		&catalog.WriteToken{Create: true,
			Token: catalog.Token{AccessorID: id, SecretID: narrow, Grants: catalog.Grants{Policies: []catalog.Link{{ID: id}}}}},
	} {
		require.True(t, leader.ask(by(loginRoot, cmd)).Result.OK)
	}
	deleteCheck := func(id string) catalog.Command {
		return &catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnDelete,
			Check: &catalog.HealthCheck{Node: "DB", CheckID: id, ServiceID: "absent"}}}}
	}
	refusesAll := func(beforeTheLog bool) {
		for name, req := range map[string]*wire.Request{
			"a check, without a token":           by("", deleteCheck("disk")),
			"a check that may be about to exist": by("", deleteCheck("not-yet")),
			"the node's check":                   by(narrow, register("disk", "web")),
			"a session on another spelling": by(narrow, &catalog.CreateSession{
				Session: catalog.Session{ID: id, Node: "db", Behavior: catalog.BehaviorRelease}}),
			"the coordinate of another spelling": {Token: catalog.Fingerprint(narrow),
				Procedure: &wire.CoordinateUpdate{Coordinate: &catalog.Coordinate{Node: "db", Coord: coordinate.New()}}},
		} {
			before := leader.server.applied
			resp := leader.ask(req)
			require.True(t, resp.Code == wire.Denied || resp.Result != nil && resp.Result.IsDenial(), name)
			require.True(t, !beforeTheLog || before == leader.server.applied, name)
		}
		require.True(t, leader.ask(by(narrow, register("own", "web"))).Result.OK)
	}
	refusesAll(true)
	require.Equal(t, level.Concord5, leader.storedLevel())
	finish := &wire.Request{Token: catalog.Fingerprint(loginRoot), Procedure: &wire.FinishUpgrade{}}
	require.Equal(t, wire.OK, leader.ask(finish).Code)
	refusesAll(false)
}
