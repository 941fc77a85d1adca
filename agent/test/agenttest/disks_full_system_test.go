//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/datadir"
)

const smallDisk, fillValue = 10 << 20, 128 << 10

// fullRepair is a fault that a server repairs. It begins with stopped servers.
type fullRepair struct {
	name  string
	fault func(*diskTrial)
	// remedy is what the outage guide asks for besides the deletion of keys; nil: the repair needs not even that.
	remedy func(*diskTrial)
}

// fullRepairs has each repair of agent/node/datadir/DESIGN.md. Those with a remedy lack a quorum of whole states.
func fullRepairs() []fullRepair {
	stopped := func(harms ...diskHarm) func(*diskTrial) { return inflicting(false, harms...) }
	running := func(harms ...diskHarm) func(*diskTrial) {
		return func(d *diskTrial) { d.startFull(); d.inflict(harms...) }
	}
	file := func(path string) diskHarm { return diskTarget{path, path, nil, textBlock}.flipped() }
	head := recordBlock("head", logGroups, 0)
	block, state, log := liveBlob.flipped(), manifest.flipped(), diskHarm{newestSegment, head, flippedBit}
	unreadable := diskHarm{newestSegment, head, readError}
	return []fullRepair{
		{"behind", (*diskTrial).leaveBehind, nil},
		{"lost-disk", func(d *diskTrial) { removeFolder(d.World, filepath.Join(d.servers[0].DataDir, "server")) }, nil},
		{"damaged-state-stopped", stopped(block), nil},
		{"damaged-state-running", running(block), nil},
		{"unusable-state", stopped(state), nil},
		{"damaged-log-stopped", stopped(log), nil},
		{"damaged-log-running", running(log), nil},
		{"unreadable-log", stopped(unreadable), nil},
		{"last-batch", stopped(diskHarm{newestSegment, lastBatch, flippedBit}), nil},
		{"FORMAT", running(file("server/raft/FORMAT")), nil},
		{"ADMISSION", running(file("server/raft/ADMISSION")), nil},
		{"COMMIT", stopped(file("server/raft/COMMIT")), nil},
		{"CURRENT", running(file("server/state/CURRENT")), nil},
		{"logs-taken-back", func(d *diskTrial) {
			d.inflict(unreadable, unreadable, unreadable)
			d.start()
			each(d.servers, func(s *Agent) { s.volume.bad.Store(nil) })
			d.damage = nil
		}, nil},
		{"two-damaged-states", stopped(block, block), func(*diskTrial) {}},
		{"two-unusable-states", stopped(state, state), (*diskTrial).removeCopies},
		{"spare-state", func(d *diskTrial) {
			// The fault model needs one state within reach. These logs have no trailing entries, so it must be flushed last.
			d.servers[2].Start()
			time.Sleep(time.Second)
			d.servers[2].Stop()
			d.inflict(state, state, log)
		}, (*diskTrial).enlargeDisks},
		{"behind-and-a-dead-server", func(d *diskTrial) { d.leaveBehind(); d.loseLast() }, (*diskTrial).enlargeDisks},
	}
}

// fullRepairCells begin with disks that the state has filled, so none has room for a second one. Each ends with "The
// disks are full" of the outage guide.
func fullRepairCells() (cells []diskCell) {
	for _, r := range fullRepairs() {
		cells = append(cells, diskCell{name: "full/repair/" + r.name, demand: endsRecovered, fault: func(d *diskTrial) {
			d.fillDisks()
			r.fault(d)
			if d.start(); r.remedy == nil {
				d.awaitWhileFull("the repair", func() bool { return !d.damageRemains() && allReady(d.servers) && d.allApply() })
			} else {
				time.Sleep(20 * time.Second)
				each(d.servers, func(s *Agent) { require.NotContains(d, s.Log(), "deleting its old state") })
				r.remedy(d)
			}
			d.deleteFill()
		}})
	}
	return cells
}

// fillDisks writes until that is refused, and stops the servers. A leader would send compacted entries from its cache.
func (d *diskTrial) fillDisks() {
	each(d.servers, func(s *Agent) { s.LimitDisk(smallDisk) })
	d.startHealthy()
	for n, status := 0, 0; status != http.StatusServiceUnavailable; n++ {
		key := fmt.Sprint("fill/", n)
		status = d.servers[0].Try("PUT", "/v1/kv/"+key, string(valueFor(key, fillValue))).Status
	}
	d.servers[0].Put("/v1/kv/filler", "")
	time.Sleep(2 * time.Second)
	d.crash(d.servers...)
}

func (d *diskTrial) startFull() {
	d.start()
	d.awaitWhileFull("all servers to be ready", func() bool { return allReady(d.servers) })
	d.putFirst(d.cluster.Leader())
}

// awaitWhileFull also judges a read at each step.
func (d *diskTrial) awaitWhileFull(what string, done func() bool) {
	for end := time.Now().Add(90 * time.Second); !done(); time.Sleep(time.Second) {
		require.True(d, time.Now().Before(end), "waiting for %s", what)
		d.read(d.newest)
	}
}

// leaveBehind makes the first server need a snapshot.
func (d *diskTrial) leaveBehind() {
	all := d.servers
	d.servers = slices.Clone(all[1:])
	d.startFull()
	for n := range 8 {
		d.servers[0].Put("/v1/kv/fill/0", string(valueFor(fmt.Sprint(n), fillValue)))
	}
	time.Sleep(time.Second)
	d.crash(d.servers...)
	d.servers = all
}

func (d *diskTrial) enlargeDisks() { each(d.servers, func(s *Agent) { s.LimitDisk(smallDisk) }) }

func (d *diskTrial) removeCopies() {
	each(d.servers, func(s *Agent) { removeFolder(d.World, filepath.Join(s.DataDir, datadir.Copies[0])) })
}

// deleteFill must give each server its room back. The history has given way, so the ledger forgets the past.
func (d *diskTrial) deleteFill() {
	first := d.servers[0]
	d.awaitWhileFull("the deletion", func() bool { return first.Try("DELETE", "/v1/kv/fill/?recurse", "").OK() })
	d.awaitWhileFull("room on all disks", func() bool {
		return !slices.ContainsFunc(d.servers, func(s *Agent) bool { return s.volume.limit.Load().free() < smallDisk/3 })
	})
	d.awaitWhileFull("a new key", func() bool { return d.ledger.write(first, 8) })
	d.ledger.BeforeDeletion = first.Must("GET", "/v1/kv/"+d.ledger.Last, "").Index()
	for key := range d.ledger.Keys {
		if strings.HasPrefix(key, "gone/") {
			d.ledger.Keys[key] = ledgerEntry{} // no read may return it
		}
	}
}
