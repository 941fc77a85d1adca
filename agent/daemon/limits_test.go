package daemon

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/level"
)

// A server that enforces its limits refuses reads and writes beyond them, each for itself. Procedures and operators
// always pass. A write that the leader refuses is not worth a try elsewhere.
func TestLimitsOfServers(t *testing.T) {
	t.Parallel()
	read, write := &wire.Request{Read: &wire.Read{}}, &wire.Request{Command: []byte{1}}
	for _, mode := range []LimitMode{LimitsDisabled, LimitsPermissive, LimitsEnforcing} {
		l := newLimits(Config{Node: node.Config{Server: true}, Log: hclog.NewNullLogger(),
			RPC: RPCLimits{ReadRate: 2, WriteRate: 0.5, Mode: mode}})
		leads := false
		l.leads = func() bool { return leads }
		require.Nil(t, l.own(read))
		require.Nil(t, l.take(read))
		for code, leading := range map[wire.Code]bool{wire.Busy: false, wire.Overloaded: true} {
			leads = leading
			refused := l.take(write)
			require.Equal(t, mode == LimitsEnforcing, refused != nil)
			require.True(t, refused == nil || refused.Code == code)
		}
		require.Nil(t, l.take(&wire.Request{Command: wire.AppendCommand(nil, &catalog.SetAutopilot{})}))
		require.Nil(t, l.take(&wire.Request{Procedure: &wire.Datacenters{}}))
		require.Nil(t, l.own(&wire.Request{Trusted: true, Command: []byte{1}}), "the server's own")
	}
	free := newLimits(Config{Node: node.Config{Server: true}, Log: hclog.NewNullLogger()})
	for range 1000 {
		require.Nil(t, free.own(read))
	}
}

// The limits count what clients of this agent send without a command, too: coordinates.
func TestLimitsOfFrontDoors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		server bool
		limits RPCLimits
	}{{false, RPCLimits{Rate: 1e-9, Burst: 1}}, {true, RPCLimits{WriteRate: 1e-9, Mode: LimitsEnforcing}}} {
		a := start(t, "own", func(cfg *Config) {
			cfg.Node.Server, cfg.RPC, cfg.Node.HoldTimeout = c.server, c.limits, time.Millisecond
		})
		ask := func(procedure wire.Procedure) wire.Code {
			return a.Do(within(t), &wire.Request{Procedure: procedure}).Code
		}
		require.NotEqual(t, wire.Busy, ask(&wire.Datacenters{}))
		require.Equal(t, wire.Busy, ask(&wire.CoordinateUpdate{Coordinate: &catalog.Coordinate{Node: "own"}}))
	}
}

func TestLimitOfClients(t *testing.T) {
	t.Parallel()
	l := newLimits(Config{Log: hclog.NewNullLogger(), RPC: RPCLimits{Rate: 1e-9, Burst: 3}})
	for range 3 {
		require.Nil(t, l.own(&wire.Request{Read: &wire.Read{}}))
	}
	require.Equal(t, wire.Busy, l.own(&wire.Request{Read: &wire.Read{}}).Code)
}

// An entry that stops all reads and writes leaves what it excludes, and can be taken back at a client agent.
func TestRateLimitEntry(t *testing.T) {
	t.Parallel()
	server, client := pairWith(t, withACLs)
	ask := func(req *wire.Request) wire.Code { return client.As(management).Do(within(t), req).Code }
	command := func(c catalog.Command) wire.Code { return ask(&wire.Request{Command: wire.AppendCommand(nil, c)}) }
	read := func(q catalog.Query) wire.Code { return ask(&wire.Request{Read: &wire.Read{Query: q}}) }
	limit := &entry.RateLimit{Head: entry.Head{Kind: entry.KindRateLimit, Name: entry.RateLimitName},
		Config: entry.Rates{ReadRate: new(float64), WriteRate: new(float64), Priority: true,
			ExcludeEndpoints: []string{"Catalog.ListNodes"}}}
	require.Greater(t, wire.CommandKind(writing(t, limit).Command), uint8(level.Oldest), "older servers deny it")
	for _, takeBack := range []func() wire.Code{
		func() wire.Code { return command(&catalog.DeleteConfigEntry{Kind: limit.Kind, Name: limit.Name}) },
		func() wire.Code { return ask(writing(t, &entry.RateLimit{Head: limit.Head})) },
	} {
		require.Eventually(t, func() bool { return ask(writing(t, limit)) == wire.OK }, soon, 10*time.Millisecond)
		require.Eventually(t, func() bool { return server.limits.now().enforced }, soon, time.Millisecond)
		put := &wire.Request{Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "a"})}
		require.Equal(t, wire.Overloaded, server.As(management).Do(within(t), put).Code)
		require.Equal(t, wire.Busy, server.As(management).Do(within(t),
			&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "a"}}}).Code)
		require.Equal(t, wire.OK, read(&catalog.NearQuery{Query: &catalog.NodesQuery{}}))
		require.Equal(t, wire.OK, read(&catalog.ConfigEntriesQuery{Kind: limit.Kind}))
		require.NoError(t, second(server.As(management).Self(within(t))), "tokens still count")
		require.Equal(t, wire.OK, takeBack())
		require.Eventually(t, func() bool { return read(&catalog.KVGetQuery{Key: "a"}) == wire.OK }, soon,
			10*time.Millisecond)
	}
}

// Neither kind of limit stops the checks of tokens, or replication. Other reads of the same types are limited.
func TestLimitsSpareTokenChecksAndReplication(t *testing.T) {
	t.Parallel()
	own := catalog.Fingerprint("own")
	for _, byEntry := range []bool{false, true} {
		l := newLimits(Config{Node: node.Config{Server: true}, Log: hclog.NewNullLogger(),
			RPC: RPCLimits{ReadRate: 1e-9, Mode: LimitsEnforcing}})
		if byEntry {
			l.obey(entry.Rates{Priority: true, ReadRate: new(float64)})
		}
		for q, passes := range map[catalog.Query]bool{
			&catalog.RightsQuery{}: true, &catalog.TokensQuery{Secret: own}: true, &catalog.ACLChangesQuery{}: true,
			&catalog.ConfigChangesQuery{}: true, &catalog.SnapshotQuery{ACLs: true}: true,
			catalog.ReleaseSnapshot("id"): true,
			&catalog.TokensQuery{}:        false, &catalog.TokensQuery{Secret: "other"}: false,
			&catalog.TokensQuery{Secret: own, Expanded: true}: false, &catalog.SnapshotQuery{}: false,
		} {
			require.Equal(t, passes, l.take(&wire.Request{Token: own, Read: &wire.Read{Query: q}}) == nil, "%#v", q)
		}
	}
}

// A write that no rate bounds gets into the log only if its client has the permission.
func TestExemptWritesNeedTheirPermissionFirst(t *testing.T) {
	t.Parallel()
	server, client := pairWith(t, withACLs)
	limit := &entry.RateLimit{Head: entry.Head{Kind: entry.KindRateLimit, Name: entry.RateLimitName},
		Config: entry.Rates{WriteRate: new(float64), Priority: true, ExcludeEndpoints: []string{"KVS.Apply"}}}
	require.Eventually(t, func() bool { return client.As(management).Do(within(t), writing(t, limit)).Code == wire.OK },
		soon, 10*time.Millisecond)
	require.Eventually(t, func() bool { return server.limits.now().enforced }, soon, time.Millisecond)
	put := wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "a"})
	index := func() uint64 {
		resp := client.As(management).Do(within(t), &wire.Request{Command: put})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		return resp.Result.Index
	}
	const tries = 50 // far more than the leader writes by itself meanwhile
	for _, command := range [][]byte{put, writing(t, limit).Command, wire.AppendCommand(nil, &catalog.SetAutopilot{}),
		wire.AppendCommand(nil, &catalog.DeleteConfigEntry{Kind: limit.Kind, Name: limit.Name})} {
		before := index()
		for range tries {
			for _, a := range []*Agent{server, client} {
				require.Equal(t, wire.Denied, a.As("").Do(within(t), &wire.Request{Command: command}).Code)
			}
		}
		require.Less(t, index()-before, uint64(tries))
	}
}

// A client agent beyond its limits.rpc_rate still notices that a token is gone, and never takes that for an outage.
func TestRateOfAClientAgentGrantsNothing(t *testing.T) {
	t.Parallel()
	server, client := pairWith(t, func(c *Config) {
		withACLs(c)
		c.ACL.Down, c.ACL.TTL, c.RPC.Rate, c.RPC.Burst = DownAllow, time.Nanosecond, 1e9, 1e9
	})
	change := func(c catalog.Command) bool {
		return server.As(management).Do(within(t), &wire.Request{Command: wire.AppendCommand(nil, c)}).Failure(nil) == nil
	}
	const accessor, secret = "aaaaaaaa-0000-4000-8000-000000000001", "aaaaaaaa-0000-4000-8000-000000000002"
	create := &catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: accessor, SecretID: secret}}
	require.Eventually(t, func() bool { return change(create) }, soon, 10*time.Millisecond)
	check := func(secret string) error { return second(client.as(secret).rights(within(t))) }
	require.NoError(t, check(secret))

	client.limits.sent.Load().SetBurst(0)
	require.NoError(t, check(secret))
	require.ErrorIs(t, check("invented"), wire.ErrBusy)
	require.True(t, change(&catalog.DeleteToken{AccessorID: accessor}))
	require.ErrorIs(t, check(secret), catalog.ErrNoToken)
}
