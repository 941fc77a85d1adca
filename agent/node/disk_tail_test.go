package node

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	"concord/raft"
	"concord/store/memstore"
	"concord/store/raftlog"
	"concord/store/raftlog/wal"
)

// damageLastBatch changes a byte in the log of a server that is down.
func (h *host) damageLastBatch() {
	f, err := h.logs.OpenReadWrite("log/0000000000000001.log", vfs.WriteCategoryUnspecified)
	require.NoError(h.c.t, err)
	p, err := io.ReadAll(f)
	require.NoError(h.c.t, err)
	_, err = f.WriteAt([]byte{0}, int64(len(bytes.TrimRight(p, "\x00"))-1))
	require.NoError(h.c.t, err)
}

// stoppedAfterWrite returns a cluster that is down. Only the holders have the key "last", in their last batch.
func stoppedAfterWrite(t *testing.T) (c *cluster, holders []*host, behind *host) {
	c, behind = idleAfterWrite(t)
	holders = []*host{c.boss(), c.besides(behind)[0]}
	if holders[0] == holders[1] {
		holders[1] = c.besides(behind)[1]
	}
	c.starve(behind)
	require.True(t, c.boss().put("last").Result.OK)
	c.losePower(0)
	c.intercept = nil
	return c, holders, behind
}

func (c *cluster) requireNoLeaderFor(d time.Duration) {
	for end := c.now + d; c.now < end; c.step() {
		require.True(c.t, c.boss() == nil, "a leader was elected")
	}
}

func (c *cluster) awaitWrites() {
	c.until("there is a leader", func() bool { return c.boss() != nil })
	require.True(c.t, c.boss().put("afterwards").Result.OK)
}

func TestDamagedLastBatchLosesNoWrite(t *testing.T) {
	for i, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			c, holders, behind := stoppedAfterWrite(t)
			damaged := holders[i]
			damaged.damageLastBatch()
			for range 2 { // the second start finds no damage
				c.losePower(0)
				damaged.restart()
				behind.restart()
				c.requireNoLeaderFor(time.Minute)
				require.Contains(t, damaged.Blocker().String(), "the damaged end of its log")
			}
			require.True(t, damaged.said("the last batch of the raft log"))
			behind.crash() // so the damaged server's vote is needed
			holders[1-i].restart()
			c.awaitWrites()
			require.True(t, c.boss().hasKey("last"))
			c.until("the loss is over", func() bool { return damaged.log.Mark().Lost == raft.Position{} })
			require.True(t, damaged.hasKey("last"))
		})
	}
}

func TestLastBatchThatNobodyHasWaitsForTheOperator(t *testing.T) {
	c, holders, behind := stoppedAfterWrite(t)
	for _, h := range holders {
		h.damageLastBatch()
		h.restart()
	}
	behind.restart()
	c.requireNoLeaderFor(time.Minute)
	c.recoverWith(holders[0], holders[1], behind)
	c.awaitWrites()
	require.True(t, c.boss().hasKey("a"))
}

func TestDamagedCommitFileHidesNoDamagedLastBatch(t *testing.T) {
	c, holders, behind := stoppedAfterWrite(t)
	holders[1].damageLastBatch()
	require.NoError(t, holders[1].logs.Remove("log/COMMIT"))
	holders[1].restart()
	behind.restart()
	c.requireNoLeaderFor(time.Minute)
	holders[0].restart()
	c.awaitWrites()
	require.True(t, c.boss().hasKey("last"))
}

func TestServerThatKnowsItsLossKeepsItsVote(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	damaged, down := c.besides(leader)[0], c.besides(leader)[1]
	down.crash()
	require.True(t, leader.put("last").Result.OK)
	damaged.crash()
	damaged.damageLastBatch()
	damaged.restart()
	require.NotZero(t, damaged.server.lostUpTo())
	c.awaitWrites()
	require.Equal(t, 3, leader.server.config.Voters())
	require.False(t, leader.said("has lost its raft log"))
}

func TestAServerThatLostTheEndOfItsLogIsNotDemotedAtTheCostOfTheQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	damaged, down := c.besides(leader)[0], c.besides(leader)[1]
	down.crash()
	c.pass(time.Second)
	leader.later(func() { leader.server.quorum.onLost(damaged.cfg.Raft.ID) })
	c.until("the leader has decided", func() bool { return leader.said("server has lost") })
	require.Equal(t, 3, leader.server.config.Voters())
}

func TestFounderThatLostAllEntriesHasNoBootstrapVote(t *testing.T) {
	t.Parallel()
	m, err := machine.Open(memory{memstore.NewDisk()})
	require.NoError(t, err)
	l, err := raftlog.Open(vfs.NewMem(), "log")
	require.NoError(t, err)
	require.NoError(t, l.Write(wal.Task{Promise: new("founders"), Mark: &wal.Mark{Lost: raft.Position{Index: 2, Term: 2}}}))
	d, err := Recover(l, m)
	require.NoError(t, err)
	require.Empty(t, d.Promise+l.Promise())
}

// ReplaceConfiguration is recovery.Replace. An external test sets it, because that package imports this one.
var ReplaceConfiguration func(*raftlog.Log, *machine.Machine, raft.Configuration) error

// recoverWith does what `operator raft recover` does.
func (c *cluster) recoverWith(survivors ...*host) {
	var config raft.Configuration
	for _, v := range survivors[0].server.config.Servers {
		for _, h := range survivors {
			if string(v.ID) == h.cfg.ID {
				v.Suffrage = raft.Voter
				config.Servers = append(config.Servers, v)
			}
		}
	}
	c.losePower(0)
	for _, h := range survivors {
		require.NoError(c.t, ReplaceConfiguration(h.log, h.machine, config))
		h.judge.ReplaceDisk()
		h.restart()
	}
}

func TestRecoveryGivesUpADamagedLastBatch(t *testing.T) {
	c, holders, behind := stoppedAfterWrite(t)
	holders[0].damageLastBatch()
	holders[0].restart()
	c.pass(time.Minute)
	require.Contains(t, holders[0].Blocker().Remedy, "operator raft recover")
	c.recoverWith(holders[0], behind)
	c.awaitWrites()
	require.True(t, c.boss().hasKey("a"))
}

func TestOnlyServerStartsWithoutItsLastBatch(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h := c.boss()
	h.put("last")
	c.losePower(0)
	h.damageLastBatch()
	h.judge.ReplaceDisk() // It gives the entries up, as a recovery does.
	h.restart()
	c.awaitWrites()
	require.True(t, h.said("the cluster has no other server"))
	require.True(t, h.said("the last batch of the raft log"))
}

func TestSoleVoterThatLostAPromotionDoesNotElectItself(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	first := c.boss()
	second := c.start(true, func(*Config) {})
	c.until("it is promoted", func() bool { return second.server.config.Voters() == 2 })
	c.losePower(0)
	for first.server.config.Voters() == 2 {
		c.losePower(0)
		first.damageLastBatch()
		first.restart()
	}
	c.requireNoLeaderFor(time.Minute)
	second.restart()
	c.awaitWrites()
}
