package lab

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io/fs"
	"slices"
	"testing"

	"concord/protocol"
	"concord/replica"
	"concord/sim/interrupt"
	"concord/transport"
)

var interruptFlag = flag.String("interrupt", "", interrupt.Usage)

// These are values of SnapshotBytes.
const wholeLog, shortLog = 1 << 16, 64

func TestInterruptedRepairs(t *testing.T) {
	t.Parallel()
	interrupt.Test(t, "sim/lab", *interruptFlag, []interrupt.Repair{
		{Name: "catch-up", Play: playRepair((*repairCluster).catchUp, wholeLog), Repeats: interrupt.PartOfLog},
		{Name: "snapshot", Play: playRepair((*repairCluster).catchUp, shortLog), Repeats: "Snapshot"},
		{Name: "promotion", Play: playRepair((*repairCluster).promote, wholeLog)},
		{Name: "removal", Play: playRepair((*repairCluster).removeLeader, wholeLog)},
		{Name: "transfer", Play: playRepair((*repairCluster).transfer, wholeLog)},
		{Name: "bootstrap", Play: playRepair((*repairCluster).bootstrap, wholeLog), Shapes: interrupt.Foundings},
		{Name: "restore", Play: playRepair((*repairCluster).restore, wholeLog)},
		{Name: "recovery", Play: playRepair((*repairCluster).recoverQuorum, wholeLog)},
	})
}

// catchUp takes the disk of the first founder. A sole server cannot lose its own, so there a second one joins.
func (c *repairCluster) catchUp() {
	c.build()
	h := c.spare()
	if len(c.wanted()) > 1 {
		h = c.hosts[0]
		c.stop(h)
	}
	h.replaceDisk()
	c.begin()
	c.start(h)
	c.settle()
}

// promote begins when a new server has the log, and no vote yet.
func (c *repairCluster) promote() {
	c.build()
	c.start(c.spare())
	c.until("a nonvoter", func() bool {
		_, leader := c.leader()
		return c.spare().status().Raft.StableIndex == leader.Raft.LastIndex
	})
	c.begin()
	c.settle()
}

// buildSeveral gives a sole server a second one.
func (c *repairCluster) buildSeveral() (leader *host) {
	if c.build(); len(c.wanted()) == 1 {
		c.start(c.spare())
		c.settle()
	}
	leader, _ = c.leader()
	return leader
}

func (c *repairCluster) removeLeader() {
	leader := c.buildSeveral()
	leader.wanted = false
	c.begin()
	c.insist(leader.dismiss)
	c.settle()
}

func (c *repairCluster) transfer() {
	leader := c.buildSeveral()
	to := slices.DeleteFunc(c.wanted(), func(h *host) bool { return h == leader })[0]
	c.begin()
	c.insist(func(ctx context.Context, server *replica.Replica) error {
		return server.Transfer(ctx, string(to.env.Self))
	})
	c.settle()
}

// bootstrap starts all servers at once, also those that only join.
func (c *repairCluster) bootstrap() {
	c.begin()
	c.start(c.hosts[:c.steps.Shape.Servers]...)
	c.settle()
}

// restore forms a cluster from a backup that has every command, after all disks are lost.
func (c *repairCluster) restore() {
	c.build()
	var backup bytes.Buffer
	c.insist(func(ctx context.Context, server *replica.Replica) error { return server.Backup(ctx, &backup) })
	members := c.wanted()
	c.stop(members...)
	members[0].disk = newDisk()
	c.succeed(members, func(cfg replica.Config) error {
		if err := replica.Form(cfg, bytes.NewReader(backup.Bytes())); !errors.Is(err, fs.ErrExist) {
			return err
		}
		return nil // the call before has done it
	})
}

func (c *repairCluster) recoverQuorum() {
	c.buildSeveral()
	members := c.wanted()
	c.stop(members...)
	c.succeed(members, replica.Recover)
}

// succeed begins a new cluster by an offline call at the first member. Afterwards the others join with empty disks.
func (c *repairCluster) succeed(members []*host, call func(replica.Config) error) {
	first := members[0]
	c.removed = nil // the manual says that the old servers must stay off
	c.watchDisk(first)
	c.begin()
	for !c.callOffline(first, call) {
		first.disk.crash(first.rng)
		c.steps.AwaitHealing()
	}
	c.start(first)
	c.settle()
	c.steps.End()
	for _, h := range members[1:] {
		h.disk, h.env.Peers = newDisk(), []protocol.Addr{first.env.Self}
		c.start(h)
	}
}

func (c *repairCluster) callOffline(h *host, call func(replica.Config) error) (completed bool) {
	h.env.Files = h.disk
	machine := &observed{StateMachine: h.subject.(*ownMachine).create(), p: &h.process}
	err := call(replica.Config{Machine: machine, Transport: offlineTransport{env: &h.env},
		Options: replica.Options{SnapshotBytes: wholeLog}})
	if err != nil && !h.disk.PowerCut() {
		panic(violated("stopped", "the offline call at %s has failed: %v", h.env.Self, err))
	}
	return !h.disk.PowerCut()
}

// offlineTransport leads an offline call to a host's virtual disk.
type offlineTransport struct {
	transport.Endpoint
	env *protocol.Env
}

func (o offlineTransport) SimulatedEnv() *protocol.Env { return o.env }
