//go:build system

package agenttest

import (
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

var (
	diskPattern = flag.String("disks", tier.Size("", "."), "a pattern for the cells of TestDiskFaults; empty: a sample")
	diskImages  = flag.String("disks.images", "", "set by TestDiskFaults for the processes that it starts")
)

const cellsPerProcess = 20

// TestDiskFaults shows that no fault of a disk leads to wrong data, and that the cluster recovers by itself if enough
// data is left.
//
// It damages each kind of file and block (disks_targets_system_test.go) with a flipped bit, zeros, a truncation, a
// removal and a read error, and it fills the disk. It does so at one, two and three servers, running and stopped, with
// the real log and Pebble. A supervisor restarts each server that exits. Every read, also a stale read, is compared
// with the acknowledged writes. Each repair also runs on disks that the state has filled, followed by the outage
// guide's remedy (disks_full_system_test.go). Pairs of faults hit the small files and the log's end of one server
// together, while only one other server has the last write (disks_pairs_system_test.go).
//
// Each combination is a cell, and has one of these outcomes:
//
//   - Recovered: all servers vote, and have all data. This outcome is always allowed.
//   - Serving with damage, or stopped safely with an error that names the cause. These outcomes are allowed if a quorum
//     of the logs is damaged, or all states, or a file outside the directory "server".
//   - Unexplained, or wrong. These outcomes are never allowed.
//
// In concord.6 there were 1,357 cells: 1,041 recovered, 77 served with damage, and 239 stopped safely.
//
// The system tier runs a fixed sample, and the search tier runs all cells. The flag -disks is a pattern for the names
// of cells, so this command runs all cells and prints the counts:
//
//	go test -tags system ./agent/test/agenttest -v -run DiskFaults -disks=.
//
// TestEveryFileIsDamaged fails if a server's file in docs/data-directory.md has neither a cell nor an excuse.
//
// The cells run in other processes, because Pebble may panic on damage, and a failed store keeps its goroutines and
// memory.
func TestDiskFaults(t *testing.T) {
	t.Parallel()
	cells := slices.DeleteFunc(diskCells(), unselected())
	require.NotEmpty(t, cells)
	if *diskImages != "" {
		for _, cell := range cells {
			t.Run(cell.name, cell.check)
		}
		return
	}
	images, counts := tempDir(t), diskCounts{rows: map[string][len(diskOutcomes)]int{}}
	t.Cleanup(func() {
		os.RemoveAll(images)
		t.Log("\n" + counts.String())
	})
	for _, secure := range []bool{false, true} {
		Run(t, func(w *World) { saveImage(w, images, secure) })
	}
	for batch := range slices.Chunk(cells, cellsPerProcess) {
		t.Run("process", func(t *testing.T) {
			t.Parallel()
			for len(batch) > 0 {
				batch = runInProcess(t, batch, images, &counts)
			}
		})
	}
}

// No server can notice that all disks were rolled back, so the judge must.
func TestDiskTrialFindsALostWrite(t *testing.T) {
	t.Parallel()
	images := t.TempDir()
	Run(t, func(w *World) { saveImage(w, images, false) })
	rollBack := diskCell{fault: func(d *diskTrial) {
		d.startHealthy()
		d.crash(d.servers...)
		loadImage(d.cluster, d.image)
	}}
	Run(t, func(w *World) { require.Equal(w, endsWrong, rollBack.run(w, images).outcome) })
}

// unselected draws the sample by names, so that a new cell does not change which others are in it.
func unselected() func(diskCell) bool {
	pattern := regexp.MustCompile(*diskPattern)
	oneIn := map[string]uint32{"log": 16, "state": 16, "other": 40, "full": 6, "mixed": 2, "pair": 16, "repair": 3}
	return func(c diskCell) bool {
		return !pattern.MatchString(c.name) || *diskPattern == "" && crc32.ChecksumIEEE([]byte(c.name))%oneIn[c.row()] != 0
	}
}

func (c diskCell) row() string { return strings.Split(c.name, "/")[0] }

func (c diskCell) run(w *World, images string) *diskTrial {
	d := newDiskTrial(w, c, images)
	c.fault(d)
	d.conclude()
	return d
}

// check runs the cell, and prints its outcome for the parent process.
func (c diskCell) check(t *testing.T) {
	debug.SetTraceback("all")
	defer time.AfterFunc(time.Minute, func() { panic(c.name + " hangs") }).Stop()
	outcome, reason := endsUnexplained, "the cell did not finish"
	defer func() { fmt.Printf("cell %s: %s: %.400s\n", c.name, outcome, reason) }()
	RunWithFailingStores(t, func(w *World) {
		d := c.run(w, *diskImages)
		if outcome, reason = d.outcome, d.reason; outcome > c.demand {
			w.Errorf("%s ends as %q, and must be at least %q", c.name, outcome, c.demand)
		}
	})
}

var printedOutcome = regexp.MustCompile(`(?m)^cell \S+: ([a-z ]+):.*`)

// runInProcess counts the outcomes of cells. If one of them ends the process, it returns those after it.
func runInProcess(t *testing.T, cells []diskCell, images string, counts *diskCounts) (rest []diskCell) {
	var names []string
	for _, c := range cells {
		names = append(names, regexp.QuoteMeta(c.name))
	}
	child := exec.Command(os.Args[0], "-test.run=^TestDiskFaults$", "-test.v", "-disks.images="+images,
		"-disks=^("+strings.Join(names, "|")+")$")
	child.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400") // Both save CPU time.
	out, err := child.CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	for _, found := range printedOutcome.FindAllStringSubmatch(string(out), -1) {
		t.Log(found[0])
		counts.add(cells[0], diskOutcome(slices.Index(diskOutcomes[:], found[1])))
		cells = cells[1:]
	}
	if len(cells) == 0 {
		return nil
	}
	t.Errorf("cell %s: %s: the process ended", cells[0].name, endsUnexplained)
	counts.add(cells[0], endsUnexplained)
	return cells[1:]
}

type diskCounts struct {
	mu   sync.Mutex
	rows map[string][len(diskOutcomes)]int
}

func (c *diskCounts) add(cell diskCell, o diskOutcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range []string{cell.row(), "total"} {
		row := c.rows[name]
		row[o]++
		c.rows[name] = row
	}
}

func (c *diskCounts) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\t", strings.Join(diskOutcomes[:], "\t"))
	for _, name := range slices.Sorted(maps.Keys(c.rows)) {
		fmt.Fprint(table, "\n", name)
		for _, count := range c.rows[name] {
			fmt.Fprint(table, "\t", count)
		}
	}
	table.Flush()
	return text.String()
}
