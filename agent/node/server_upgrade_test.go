package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/internal/field"
)

// former stands for the level of the release before a new format.
const former = level.Newest - 1

// ofRelease configures the agents of a cluster that claim a level. Dead servers stay in its configuration.
func ofRelease(has uint8) func(*Config) {
	return func(cfg *Config) {
		cfg.Level, cfg.OldestLevel = has, former
		cfg.Autopilot = cfg.WithDefaults().Autopilot
		cfg.Autopilot.CleanupDeadServers = false
	}
}

// runs restarts a host with the release that has a level.
func (h *host) runs(has uint8) {
	cfg := h.cfg
	cfg.Level, cfg.OldestLevel = has, former
	h.boot(cfg)
	h.c.pass(15 * time.Second)
}

// upgraded is a cluster that an earlier release has founded, and whose servers now run this one.
func upgraded(t *testing.T, servers int) *cluster {
	c := newClusterOf(t, servers, 0, ofRelease(former))
	for _, h := range c.hosts {
		h.runs(level.Newest)
	}
	return c
}

func (h *host) finishes() *wire.Response {
	return h.ask(&wire.Request{Procedure: &wire.FinishUpgrade{}})
}

func (h *host) upgradeStatus() *wire.Upgrade {
	return h.ask(&wire.Request{Procedure: &wire.UpgradeStatus{}}).Reply.Upgrade
}

// storedLevel is what a release needs to open the host's state.
func (h *host) storedLevel() int { return int(level.OfCommand(h.machine.Applied().Newest)) }

// newFormat is a command with a field of this release's level.
func newFormat() []byte { return ofFormat(level.Newest) }

func ofFormat(needs uint8) []byte {
	w := field.Writer(field.Wire, []byte{wire.Version})
	w.Record(&catalog.AnyCommand{Command: &catalog.Register{Node: "n", Address: "a"}, Needs: needs})
	return w.Written()
}

func isNewer(entry []byte) bool { return wire.CommandKind(entry) > former }

func (h *host) writesNewFormat() *wire.Response { return h.ask(&wire.Request{Command: newFormat()}) }

func refusedFor(t *testing.T, resp *wire.Response, parts ...string) {
	t.Helper()
	require.Equal(t, wire.ReasonNeedsUpgrade, resp.Why(), resp.Err)
	for _, part := range parts {
		require.Contains(t, resp.Err, part)
	}
}

func TestANewClusterBeginsAtTheLevelOfItsOldestServer(t *testing.T) {
	t.Parallel()
	for _, oldest := range []uint8{former, level.Newest} {
		c := newClusterOf(t, 3, 0, func(cfg *Config) {
			if cfg.OldestLevel = former; cfg.Name == "n1" {
				cfg.Level = oldest
			}
		})
		require.EqualValues(t, oldest, c.boss().storedLevel())
		require.Equal(t, oldest, c.aFollower().upgradeStatus().Level)
	}
}

func TestAnUpgradedClusterKeepsItsFormatUntilTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	c := upgraded(t, 3)
	refusal := c.aFollower().writesNewFormat()
	refusedFor(t, refusal, "concord operator upgrade finish", "format of "+level.Name(level.Newest),
		"keeps that of "+level.Name(former))
	require.Equal(t, former, c.boss().storedLevel())

	require.EqualValues(t, level.Newest, c.aFollower().finishes().Reply.Upgrade.Level)
	require.Equal(t, level.Newest, c.boss().storedLevel())
	require.True(t, c.aFollower().writesNewFormat().Result.OK)

	entries := len(c.boss().commands)
	c.aFollower().crash()
	require.Equal(t, wire.OK, c.boss().finishes().Code, "there is nothing to ask the servers")
	require.Len(t, c.boss().commands, entries)
}

func TestAnUpgradeIsNotFinishedWithoutTheWordOfEachServer(t *testing.T) {
	t.Parallel()
	c := upgraded(t, 3)
	gone := c.aFollower()
	gone.crash()
	begun := c.now
	refusedFor(t, c.boss().finishes(), gone.cfg.Name+" does not respond", "remove-peer -id="+gone.cfg.ID)
	require.Less(t, c.now-begun, time.Second)
	require.Contains(t, c.boss().upgradeStatus().Servers, wire.ServerLevel{ID: gone.cfg.ID, Level: level.Newest},
		"its record is out of date, if it was rolled back meanwhile")

	gone.runs(former)
	refusedFor(t, c.boss().finishes(), gone.cfg.Name+" runs an earlier release", "upgrade all servers first")
	require.Equal(t, former, c.boss().storedLevel())

	gone.crash()
	require.Equal(t, wire.OK, c.boss().ask(&wire.Request{Procedure: &wire.RemovePeer{ID: gone.cfg.ID}}).Code)
	c.pass(time.Minute)
	require.Equal(t, wire.OK, c.boss().finishes().Code)
}

// After a failed dial, a transport refuses messages for a moment, even if the server is back.
func TestAnUpgradeIsFinishedRightAfterAServersReturn(t *testing.T) {
	t.Parallel()
	c := upgraded(t, 3)
	back, leader := c.aFollower(), c.boss()
	back.crash()
	leader.token++
	leader.OnRequest(leader.token, &wire.Request{Procedure: &wire.FinishUpgrade{}})
	leader.Drain()
	c.pass(250 * time.Millisecond)
	back.restart()
	c.until("there is a response", func() bool { return leader.answers[leader.token] != nil })
	resp := leader.answers[leader.token]
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.Equal(t, level.Newest, leader.storedLevel())
}

func TestALeaderOfAnEarlierReleaseRefusesWhatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, 0, ofRelease(former))
	newer := c.aFollower()
	newer.runs(level.Newest)
	old := c.boss().cfg.Name + " runs an earlier release"
	refusedFor(t, newer.writesNewFormat(), old, "upgrade all servers first")
	refusedFor(t, c.boss().finishes(), old)
}

func TestAServerThatCannotReadTheDataIsNotAdded(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	late := c.start(true, ofRelease(former))
	c.pass(time.Minute)
	require.Len(t, c.boss().server.config.Servers, 1)
	require.True(t, c.boss().said("not adding a server whose release cannot read the cluster's data: upgrade it"))
	late.runs(level.Newest)
	require.Len(t, c.boss().server.config.Servers, 2)
}

func TestOnlyALeaderRecordsLevels(t *testing.T) {
	t.Parallel()
	c := upgraded(t, 3)
	for _, forged := range []wire.Levels{{Allowed: level.Newest}, {Allowed: level.Newest, Final: true}} {
		require.Equal(t, wire.Refused, c.aFollower().ask(&wire.Request{Command: wire.AppendLevels(nil, &forged)}).Code)
	}
	require.EqualValues(t, former, c.boss().upgradeStatus().Level)
}

// A command is as new as its youngest field, and a restore as the youngest record of its archive.
func TestTheGateLooksIntoCommands(t *testing.T) {
	t.Parallel()
	c := upgraded(t, 1)
	for _, command := range [][]byte{newFormat(), wire.AppendGuarded(nil, &catalog.Client{}, time.Time{}, newFormat()),
		wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreBegin, Needs: level.Newest}),
		wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreBegin, Needs: level.Newest + 1})} {
		refusedFor(t, c.boss().ask(&wire.Request{Command: command}))
	}
	old := wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreBegin})
	require.Equal(t, wire.OK, c.boss().ask(&wire.Request{Command: old}).Code)
	require.False(t, slices.ContainsFunc(c.boss().commands, isNewer))
}

func TestALeaderRaisesAnOutdatedFormatBeforeItsFirstCommand(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, 0, func(cfg *Config) { cfg.Level, cfg.OldestLevel = level.Required-1, level.Required-1 })
	require.True(t, c.boss().put("old").Result.OK)
	c.pass(time.Second)
	for _, h := range c.hosts {
		h.crash()
	}
	for _, h := range c.hosts {
		cfg := h.cfg
		cfg.Level, cfg.OldestLevel, cfg.Exposed = 0, 0, true // which stops only an operator's finish
		h.boot(cfg)
	}
	require.True(t, c.hosts[0].ask(&wire.Request{Command: ofFormat(level.Required)}).Result.OK,
		"it waits for the leader, and is not refused")
	require.Equal(t, level.Required, c.boss().storedLevel(), "the rollback to that release stays possible")
	commands := c.boss().commands
	first, err := wire.DecodeLevels(commands[slices.IndexFunc(commands, func(p []byte) bool { return wire.CommandKind(p) >= level.Required })])
	require.NoError(t, err)
	require.Equal(t, wire.Levels{Allowed: level.Required, Final: true}, first)
	require.True(t, c.boss().hasKey("old"))
	require.True(t, c.boss().said("raising the data format"))
}
