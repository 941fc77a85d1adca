package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/node/identity"
	"concord/raft"
	"concord/wire"
)

// While a server runs an earlier release, the leader proposes nothing that it does not know.
func TestKnown(t *testing.T) {
	t.Parallel()
	n := &Node{roster: newRoster()}
	s := &server{n: n, config: raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "lost"}}}}
	n.cfg.Raft.ID = "a"
	old := wire.AppendCommand(nil, &catalog.KVWrite{Key: "k"})
	next := wire.AppendCommand(nil, &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "mesh", Name: "mesh"}})
	for tag, allowed := range map[string]bool{"": false, "32": false, "33": true, "200": true, "x": false, "300": false} {
		n.roster.servers["b"] = serverInfo{Server: identity.Server{ID: "b", Name: "server-b"}, commands: commandsOf(tag)}
		require.NoError(t, s.allCanApply(old))
		if allowed {
			require.NoError(t, s.allCanApply(next), tag)
			continue
		}
		require.ErrorIs(t, s.allCanApply(next), errUpgrade, tag)
		require.ErrorContains(t, s.allCanApply(next), "server-b")
	}
	// A newer server may send its commands to an older leader.
	newer := wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreBegin, Needs: catalog.NewestCommand() + 1})
	require.ErrorIs(t, s.allCanApply(newer), errUpgrade)
	// What older servers know of a command is not enough if it has younger fields. Nor do all know what an archive has.
	whole, part := &catalog.CopyACL{}, &catalog.CopyACL{Part: true}
	restore := wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreChunk})
	for commands, allowed := range map[uint8]bool{41: false, catalog.NewestCommand(): true} {
		n.roster.servers["b"] = serverInfo{Server: identity.Server{ID: "b", Name: "server-b"}, commands: commands}
		require.NoError(t, s.allCanApply(wire.AppendCommand(nil, whole)))
		for _, command := range [][]byte{wire.AppendCommand(nil, part), restore,
			wire.AppendGuarded(nil, &catalog.Client{}, time.Time{}, wire.AppendCommand(nil, part))} {
			require.Equal(t, allowed, s.allCanApply(command) == nil, "%x", command)
		}
	}
	// The last release takes an archive that says nothing else, and no check that follows a session.
	n.roster.servers["b"] = serverInfo{Server: identity.Server{ID: "b", Name: "server-b"}, commands: catalog.KnownToAll}
	require.NoError(t, s.allCanApply(restore))
	follower := &catalog.HealthCheck{Type: "session"}
	require.NoError(t, s.allCanApply(wire.AppendCommand(nil, &catalog.Register{Check: follower})))
	follower.Definition.Probe = &catalog.Probe{SessionName: "s"}
	require.ErrorIs(t, s.allCanApply(wire.AppendCommand(nil, &catalog.Register{Check: follower})), errUpgrade)
}

// A leader of an earlier release calls a newer command malformed, as this one does if the command is cut short. The
// upgraded follower then names the cause. It leaves all other responses alone.
func TestFollowerNamesTheEarlierRelease(t *testing.T) {
	t.Parallel()
	f := newFederation(t, false)
	leader := f.leader("dc1")
	newer := wire.AppendCommand(nil, &catalog.Register{Check: &catalog.HealthCheck{Type: "session",
		Definition: catalog.CheckDefinition{Probe: &catalog.Probe{SessionName: "s"}}}})
	for _, h := range f.in["dc1"][:3] {
		if h == leader {
			continue
		}
		refusal := func(command []byte) string {
			return h.ask(&wire.Request{Token: catalog.Fingerprint(loginRoot), Command: command}).Err
		}
		require.Contains(t, refusal(newer[:len(newer)-1]), wire.ErrMalformed.Error())
		earlier := h.roster.servers[string(leader.cfg.Raft.ID)]
		earlier.commands = catalog.KnownToAll
		h.roster.servers[string(leader.cfg.Raft.ID)] = earlier
		require.Equal(t, tooNew(leader.cfg.Name).Error(), refusal(newer[:len(newer)-1]))
		require.Equal(t, "Must provide node", refusal(newer))
	}
}

// Servers of the last release get no limit for single clients, neither by a write nor by replication.
func TestRequestLimitsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	n := &Node{roster: newRoster()}
	s := &server{n: n, config: raft.Configuration{Servers: []raft.Server{{ID: "b"}}}}
	limit := catalog.ConfigEntry{Kind: "control-plane-request-limit", Name: "a"}
	for _, c := range []catalog.Command{&catalog.WriteConfigEntry{Entry: limit},
		&catalog.CopyConfigEntries{ConfigChanges: catalog.ConfigChanges{Entries: []catalog.ConfigEntry{limit}}}} {
		for commands, allowed := range map[uint8]bool{50: false, 51: true} {
			n.roster.servers["b"] = serverInfo{Server: identity.Server{ID: "b"}, commands: commands}
			require.Equal(t, allowed, s.allCanApply(wire.AppendCommand(nil, c)) == nil)
			require.Equal(t, commands, s.knownToAll())
		}
	}
}
