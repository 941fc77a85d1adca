package sim

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog/level"
	"concord/internal/test/tier"
	"concord/raft"
	"concord/sim/interrupt"
	"concord/sim/invariants"
)

var interruptFlag = flag.String("interrupt", "", interrupt.Usage)

func TestInterruptedRepairs(t *testing.T) {
	t.Parallel()
	interrupt.Test(t, "sim", *interruptFlag, []interrupt.Repair{
		{Name: "catch-up", Play: playRepair((*repairCluster).catchUp), Repeats: interrupt.PartOfLog},
		{Name: "snapshot", Play: playRepair((*repairCluster).catchUp, shortLog), Repeats: "Snapshot"},
		{Name: "snapshot-over-log", Play: playRepair((*repairCluster).fallBehind, shortLog), Repeats: "Snapshot",
			Shapes: interrupt.Redundant},
		{Name: "promotion", Play: playRepair((*repairCluster).promote)},
		{Name: "removal", Play: playRepair((*repairCluster).removeDead), Shapes: interrupt.Redundant},
		{Name: "leave", Play: playRepair((*repairCluster).leave)},
		{Name: "transfer", Play: playRepair((*repairCluster).transfer)},
		{Name: "bootstrap", Play: playRepair((*repairCluster).bootstrap), Shapes: interrupt.Foundings},
		{Name: "restore", Play: playRepair((*repairCluster).restore, func(o *Options) { o.Restores = true })},
		{Name: "recovery", Play: playRepair((*repairCluster).recoverQuorum, earlyFlush), Repeats: offlineWrite},
		{Name: "upgrade-finish", Play: playRepair((*repairCluster).finishUpgrade, fromFormerRelease)},
	})
}

// A server of concord.4 did not store how far it had to catch up. With half a log it then elected itself if it had
// founded the cluster alone, or else a server that was removed long ago.
func TestInterruptionsFindAnElectionWithHalfALog(t *testing.T) {
	t.Parallel()
	forgetful := interrupt.Repair{Play: playRepair(func(c *repairCluster) {
		c.tamper = func(d *disk) {
			log, err := d.logs.open()
			require.NoError(t, err)
			hard := log.State().HardState
			hard.Admission = raft.Position{}
			require.NoError(t, log.Write(node.PersistTask{HardState: &hard}))
		}
		c.catchUp()
	}, func(o *Options) { o.Unjudged = true })}
	for _, shape := range tier.Sample(interrupt.Redundant[:1], interrupt.Redundant) {
		cases, err := forgetful.Cases(shape)
		require.NoError(t, err)
		require.True(t, slices.ContainsFunc(cases, func(c interrupt.Case) bool {
			return strings.HasSuffix(c.String(), "/restart-apart") &&
				strings.Contains(fmt.Sprint(c.Play(nil)), "leader completeness violated")
		}), shape.Name)
	}
}

func shortLog(o *Options)          { o.FlushBytes, o.TrailingLogs = 64, 1 }
func earlyFlush(o *Options)        { o.FlushBytes = 512 }
func fromFormerRelease(o *Options) { o.Upgrade.From = formerRelease }

// catchUp takes the disk of the first founder. A sole server cannot lose its own, so there a second one joins.
func (c *repairCluster) catchUp() {
	c.build()
	h := c.spare()
	if len(c.members()) > 1 {
		h = c.hosts[0]
		c.stop(h)
		c.checks.loses(h)
		h.disk = newDisk(h)
	}
	c.begin()
	c.start(h)
	c.settle()
}

// fallBehind stops the leader until its successor has dropped the entries that it lacks.
func (c *repairCluster) fallBehind() {
	c.build()
	h := c.leader()
	c.stop(h)
	c.until("a compaction", func() bool {
		c.insist("a write", c.put)
		st, _ := c.leader().node.RaftStatus()
		return st.FirstIndex > h.disk.synced.last()+1
	})
	c.begin()
	c.start(h)
	c.settle()
}

// promote begins when a new server has the log, and no vote yet.
func (c *repairCluster) promote() {
	c.build()
	c.start(c.spare())
	c.until("a nonvoter", func() bool { return c.spare().disk.synced.last() == c.leader().disk.synced.last() })
	c.begin()
	c.settle()
}

// removeDead leaves a failed server to autopilot, which removes it only if three voters remain.
func (c *repairCluster) removeDead() {
	c.build()
	c.start(c.spare())
	c.settle()
	c.begin()
	c.stop(c.hosts[0])
	c.settle()
}

// buildSeveral gives a sole server a second one.
func (c *repairCluster) buildSeveral() {
	if c.build(); len(c.members()) == 1 {
		c.start(c.spare())
		c.settle()
	}
}

// leave makes the leader leave, and again if it has crashed meanwhile. Once it has left, it never returns.
func (c *repairCluster) leave() {
	c.buildSeveral()
	h := c.leader()
	c.begin()
	c.until("the departure of "+h.name, func() bool {
		if h.state == hostUp && !h.leaving {
			h.leave()
			h.input(func() { h.node.Leave(func() { h.abandoned = true }) })
		}
		return h.abandoned
	})
	c.settle()
}

func (c *repairCluster) transfer() {
	c.buildSeveral()
	to := slices.DeleteFunc(c.members(), func(h *Host) bool { return h == c.leader() })[0]
	c.begin()
	c.insist("the transfer", func(h *Host, done func(bool)) {
		h.request(procedure(&wire.TransferLeader{ID: to.id}), func(*wire.Response) {
			c.After(50*ms, "operator", -1, func() { done(c.leader() == to) })
		})
	})
	c.settle()
}

// bootstrap starts all servers at once, also those that only join.
func (c *repairCluster) bootstrap() {
	c.begin()
	c.start(c.hosts[:c.steps.Shape.Servers]...)
	c.settle()
}

// restore goes back to an archive. After any failure the operator begins another restore, and leaves the first
// incomplete.
func (c *repairCluster) restore() {
	c.build()
	c.saveAt(c.leader())
	c.fill()
	c.begin()
	c.insist("the restore", func(h *Host, done func(bool)) {
		x := c.past.newRestore(c.past.archives[0])
		c.upload(h, x, x.archive.Commands(x.id), done)
	})
	c.settle()
}

func (c *repairCluster) upload(h *Host, x *restore, commands [][]byte, done func(bool)) {
	h.request(&wire.Request{Command: commands[0]}, func(resp *wire.Response) {
		switch {
		case resp.Code != wire.OK || !resp.Result.OK:
			done(false)
		case len(commands) > 1:
			c.upload(h, x, commands[1:], done)
		default:
			x.acknowledged = c.Now()
			done(true)
		}
	})
}

// recoverQuorum recovers all servers but one. Of two survivors, only the second has the last acknowledged writes.
func (c *repairCluster) recoverQuorum() {
	c.buildSeveral()
	all := c.members()
	survivors := all[:len(all)-1]
	if len(survivors) > 1 {
		c.stop(survivors[0])
	}
	c.fill()
	c.stop(all...)
	c.removed = nil // the manual says that the lost servers must stay off
	c.begin()
	for _, h := range survivors {
		for !c.recoverOffline(h, survivors) {
			h.abandoned = false // its machine starts it, half recovered, before the operator is back
			c.steps.AwaitHealing()
			c.stop(h)
		}
	}
	c.start(survivors...)
	c.until("the successor's name", func() bool { return c.lacks() == "" && c.leader().node.Cluster().Named() })
}

const offlineWrite = "change the log's files offline"

var errPowerCut = errors.New("the power has failed")

// recoverOffline makes a step of each change of the log's files. The state is written before the first.
func (c *repairCluster) recoverOffline(h *Host, survivors []*Host) (completed bool) {
	// A recovery rewrites the entries that have configurations, so the checks must forget these.
	c.checks.matching, c.checks.machine = invariants.LogMatching{}, invariants.StateMachineSafety{}
	c.checks.change = invariants.SingleChange{}
	h.disk.logs.wrap = func(fs vfs.FS) vfs.FS {
		return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && c.steps.BeforeWrite(h.index, offlineWrite) {
				h.disk.crash()
				panic(errPowerCut)
			}
			return nil
		}))
	}
	defer func() {
		h.disk.logs.wrap = nil
		if p := recover(); p != nil && p != errPowerCut {
			panic(p)
		}
	}()
	h.recoverWith(survivors)
	return !c.steps.BeforeWrite(h.index, "remove peers.json")
}

func (c *repairCluster) finishUpgrade() {
	c.build()
	for _, h := range c.hosts {
		c.upgrade().install(h, level.Newest)
		h.restart()
		c.settle()
	}
	c.begin()
	c.insist("the finish", func(h *Host, done func(bool)) {
		c.upgrade().finish(h, func(resp *wire.Response) { done(resp.Code == wire.OK && c.upgrade().Stored() == level.Newest) })
	})
	c.settle()
}
