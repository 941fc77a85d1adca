//go:build system

package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/durable"
	"concord/store/raftlog"
)

// diskCell is one case of TestDiskFaults. The first part of its name is the row in which it is counted.
type diskCell struct {
	name   string
	demand diskOutcome // the worst that is allowed
	secure bool
	// fault begins with stopped servers. Afterwards the test starts those that do not run.
	fault func(*diskTrial)
}

// diskSpread says how many servers a fault hits, and when.
type diskSpread struct {
	servers int
	running bool
}

func (s diskSpread) String() string {
	return fmt.Sprint(s.servers, map[bool]string{false: "-stopped", true: "-running"}[s.running])
}

var (
	allSpreads = []diskSpread{{1, false}, {2, false}, {3, false}, {1, true}, {2, true}, {3, true}}
	// Servers read their small files at the start, and do not repair them for each other, so fewer cases differ.
	smallSpreads = []diskSpread{{1, false}, {2, true}, {3, false}}
)

func diskCells() (cells []diskCell) {
	for _, target := range slices.Concat(storeTargets, smallTargets()) {
		cells = append(cells, damageCells(target)...)
	}
	return slices.Concat(cells, fullCells(), mixedCells(), pairCells(), repairCells(), passingCells())
}

// damageCells demand a recovery while a quorum of logs and one state are whole.
func damageCells(target diskTarget) (cells []diskCell) {
	row, tolerated, spreads := "other", 0, smallSpreads
	if target.below("server/state/") {
		row, tolerated, spreads = "state", 2, allSpreads
	} else if target.below("server/") {
		row, tolerated, spreads = "log", 1, allSpreads
	}
	for _, harm := range target.harms() {
		for _, spread := range spreads {
			demand := endsStopped
			if spread.servers <= tolerated {
				demand = endsRecovered
			}
			cells = append(cells, diskCell{fmt.Sprintf("%s/%s/%s", row, harm, spread), demand, target.needsSecure(),
				inflicting(spread.running, slices.Repeat([]diskHarm{harm}, spread.servers)...)})
		}
	}
	return cells
}

func inflicting(running bool, harms ...diskHarm) func(*diskTrial) {
	return func(d *diskTrial) {
		if !running {
			d.inflict(harms...)
			return
		}
		d.startHealthy()
		d.inflict(harms...)
		d.restartLater()
	}
}

func mixedCells() (cells []diskCell) {
	for _, target := range []diskTarget{liveTable, liveBlob, historyTable, historyBlob, manifest} {
		state, log := target.flipped(), newestSegment.flipped()
		add := func(name string, fault func(*diskTrial)) {
			cells = append(cells, diskCell{fmt.Sprintf("mixed/%s/%s", state, name), endsRecovered, false, fault})
		}
		add("and-a-log", inflicting(false, state, log))
		add("twice-and-a-log-stopped", inflicting(false, state, state, log))
		add("twice-and-a-log-running", inflicting(true, state, state, log))
		add("and-a-dead-server", func(d *diskTrial) { // Only the damaged server has the last write.
			d.startHealthy()
			d.crash(d.servers[1])
			require.True(d, d.ledger.write(d.servers[0], tableValue))
			d.crash(d.servers[0])
			d.loseLast()
			d.inflict(state)
		})
		add("and-a-replacement", func(d *diskTrial) {
			d.startHealthy()
			d.inflict(state)
			d.loseLast()
			d.servers = append(d.servers, d.cluster.NewServer())
			d.restartLater()
		})
	}
	return cells
}

// repairCells harm the files that a server has written about another fault, before it could reach the others.
func repairCells() (cells []diskCell) {
	for _, target := range repairTargets {
		for _, harm := range target.harms() {
			cells = append(cells, diskCell{fmt.Sprint("repair/", harm), endsRecovered, false, func(d *diskTrial) {
				d.inflict(target.after)
				d.servers[0].Start().Crash()
				d.inflict(harm)
			}})
		}
	}
	return cells
}

// passingCells start all servers with a read error that ends later, as a fault of shared storage does.
func passingCells() (cells []diskCell) {
	for _, target := range []diskTarget{newestSegment, liveTable, liveBlob, manifest} {
		harm := target.unreadable()
		cells = append(cells, diskCell{fmt.Sprintf("repair/%s/passes", harm), endsRecovered, false, func(d *diskTrial) {
			d.inflict(harm, harm, harm)
			d.start()
			time.Sleep(10 * time.Second)
			d.readAll()
			each(d.servers, func(s *Agent) { s.volume.bad.Store(nil) })
			d.damage = nil
		}})
	}
	return cells
}

// fullCells fill disks from outside. The next file that grows is a segment, or what a flush writes, or a small file.
func fullCells() (cells []diskCell) {
	cells = fullRepairCells()
	for _, spread := range allSpreads {
		add := func(name string, size, flushAfter int) {
			cells = append(cells, diskCell{fmt.Sprintf("full/%s/%s", name, spread), endsRecovered, false, func(d *diskTrial) {
				for _, s := range d.servers {
					s.Config, s.LogSizes = append(s.Config, fmt.Sprint("raft_snapshot_threshold = ", flushAfter)), raftlog.Sizes{}
				}
				d.whileFull(spread, size, func(s *Agent) func() { return s.LimitDisk(0) })
			}})
		}
		add("segment", blobValue, 16384)
		add("table", 8, 1)
		add("blob", blobValue, 1)
		cells = append(cells, diskCell{fmt.Sprint("full/small-files/", spread), endsStopped, false, func(d *diskTrial) {
			d.causes = append(d.causes, durable.TempSuffix)
			d.whileFull(spread, 8, blockSmallFiles)
		}})
	}
	return cells
}

// whileFull demands reads at all servers, and writes if a quorum has space. Then it frees the space.
func (d *diskTrial) whileFull(spread diskSpread, size int, fill func(*Agent) (free func())) {
	if d.startHealthy(); !spread.running {
		d.crash(d.servers...)
	}
	for _, s := range d.servers[:spread.servers] {
		defer fill(s)()
	}
	d.start()
	for range 5 {
		d.writes(size)
		time.Sleep(4 * time.Second)
	}
	if !d.readAll() || spread.servers == 1 && !d.writes(size) {
		d.recordOutage()
	}
}

// blockSmallFiles keeps them from being replaced. They are written past the volume, so its limit does not do that.
func blockSmallFiles(s *Agent) (free func()) {
	var blocked []string
	for _, target := range slices.DeleteFunc(smallTargets(), diskTarget.needsSecure) {
		blocked = append(blocked, target.fileOf(s, 0)+durable.TempSuffix)
		require.NoError(s.w, os.MkdirAll(filepath.Join(nth(blocked, -1), "full"), 0o700))
	}
	return func() {
		for _, folder := range blocked {
			removeFolder(s.w, folder)
		}
	}
}
