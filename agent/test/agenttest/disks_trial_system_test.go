//go:build system

package agenttest

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/sleep"
	"concord/store/raftlog"
)

// diskOutcome is how a cell ends. A greater one is worse.
type diskOutcome int

const (
	endsRecovered   diskOutcome = iota // All servers vote, return all data, and have no damaged file in use.
	endsServing                        // All servers run and writes succeed, but some damage remains.
	endsStopped                        // A server or the cluster is out of service, and an error says why.
	endsUnexplained                    // There is no such error, or the process panicked or hung.
	endsWrong                          // A read returned wrong data, or lacked an acknowledged write.
)

var diskOutcomes = [...]string{"recovered", "serving", "stopped safely", "unexplained", "wrong"}

func (o diskOutcome) String() string { return diskOutcomes[o] }

// diskTrial is the run of one cell.
type diskTrial struct {
	*World
	cell    diskCell
	image   string
	cluster *Cluster
	servers []*Agent // those that are not lost, beginning with the leader at the time of the fault
	ledger  ledger
	newest  ledgerRead // of the last write in the image, which any older state lacks

	supervisors map[*Agent]func() // Each function ends one.
	damage      []func() bool     // Each tells whether some damage remains.
	causes      []string          // An error is clear if it has one of these words.
	torn        string            // the key in a damaged last batch

	mu      sync.Mutex
	outcome diskOutcome
	reason  string
}

func newDiskTrial(w *World, cell diskCell, images string) *diskTrial {
	d := &diskTrial{World: w, cell: cell, image: imageDir(images, cell.secure), cluster: imageCluster(w, cell.secure),
		supervisors: map[*Agent]func(){}, causes: []string{"damaged", "corrupt", "incomplete", "inconsistent", "disk",
			"input/output error"}}
	image := loadImage(d.cluster, d.image)
	d.ledger, d.servers = image.Ledger, slices.Clone(d.cluster.Servers)
	d.newest = ledgerRead{d.ledger.Last, "stale"}
	d.putFirst(d.servers[image.Leader])
	for _, s := range d.servers {
		s.LogSizes = raftlog.Sizes{Ahead: 16 << 10}
	}
	w.Cleanup(func() { d.crash(d.servers...) })
	return d
}

func (d *diskTrial) putFirst(s *Agent) {
	i := slices.Index(d.servers, s)
	d.servers[0], d.servers[i] = s, d.servers[0]
}

// record keeps the worst outcome.
func (d *diskTrial) record(o diskOutcome, format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if o > d.outcome {
		d.outcome, d.reason = o, fmt.Sprintf(format, args...)
		d.Note(o.String() + ": " + d.reason)
	}
}

// start gives each server a supervisor, unless it has one.
func (d *diskTrial) start() {
	for _, s := range d.servers {
		if d.supervisors[s] == nil {
			ctx, cancel := context.WithCancel(context.Background())
			var running sync.WaitGroup
			running.Go(func() { keepRunning(ctx, s) })
			d.supervisors[s] = func() { cancel(); running.Wait() }
		}
	}
	synctest.Wait()
}

// keepRunning starts an agent whenever it has failed, as the systemd units do. Its pauses grow, to save work.
func keepRunning(ctx context.Context, s *Agent) {
	for pause := 2 * time.Second; ctx.Err() == nil; pause *= 2 {
		if err := s.TryStart(); err != nil {
			s.w.log.add(s.who, fmt.Sprintf("[ERROR] cannot start: %q\n", err))
		} else {
			select {
			case <-s.ended:
			case <-ctx.Done():
			}
			if s.Process().ExitCode() == 0 {
				return
			}
		}
		sleep.For(ctx, pause)
	}
}

func (d *diskTrial) crash(servers ...*Agent) {
	for _, s := range servers {
		if end := d.supervisors[s]; end != nil {
			end()
			delete(d.supervisors, s)
			s.Crash()
		}
	}
}

// loseLast ends the last server for good.
func (d *diskTrial) loseLast() {
	d.crash(nth(d.servers, -1))
	d.servers = d.servers[:len(d.servers)-1]
}

// startHealthy runs the cluster before a fault.
func (d *diskTrial) startHealthy() {
	d.start()
	d.await("all servers to be ready", func() bool { time.Sleep(time.Second); return allReady(d.servers) })
	d.putFirst(d.cluster.Leader())
	require.True(d, d.ledger.write(d.servers[0], tableValue))
	time.Sleep(time.Second / 2) // for the slower follower
}

// inflict harms the first servers, each in one way.
func (d *diskTrial) inflict(harms ...diskHarm) {
	synctest.Wait()
	for rank, h := range harms {
		d.harm(rank, h)
	}
}

func (d *diskTrial) harm(rank int, h diskHarm) {
	d.causes = append(d.causes, regexp.QuoteMeta(filepath.Base(h.target.fileOf(d.servers[rank], rank))))
	d.damage = append(d.damage, h.inflict(d.servers[rank], rank))
	if h.block.name == lastBatch.name {
		d.torn = d.ledger.Last
	}
}

// read makes the reads at all servers and judges them. It tells whether all were answered.
func (d *diskTrial) read(reads ...ledgerRead) bool {
	var readers sync.WaitGroup
	failed := make([]bool, len(d.servers))
	for i, s := range d.servers {
		readers.Go(func() {
			for _, read := range reads {
				failed[i] = !d.readAt(s, read) || failed[i]
			}
		})
	}
	readers.Wait()
	return !slices.Contains(failed, true)
}

func (d *diskTrial) readAt(s *Agent, read ledgerRead) bool {
	r := s.Try("GET", "/v1/kv/"+read.key+"?"+read.options, "")
	answered, lost, invented := d.ledger.judge(read, r)
	switch {
	case !answered:
		d.Note(fmt.Sprintf("%v at %s: %d %.200s", read, s.Name, r.Status, r.Body))
	case invented == nil && slices.Equal(lost, []string{d.torn}) && read.has("stale"): // No leader has brought it back yet.
	case lost != nil || invented != nil:
		d.record(endsWrong, "%v at %s lacks %v, and has wrong %v", read, s.Name, lost, invented)
	}
	return answered
}

// readAll reads each server's own copy of all values and of the history, and the newer writes through the leader.
func (d *diskTrial) readAll() bool {
	return d.read(ledgerRead{earlyKey("live/", tableValue, 0), "stale"}, ledgerRead{"live/", "recurse&stale"},
		ledgerRead{"gone/", "recurse&stale"}, ledgerRead{"gone/", "recurse&stale&at=" + d.ledger.BeforeDeletion},
		ledgerRead{"late/", "recurse&stale"}, ledgerRead{"late/", "recurse&consistent"})
}

func (d *diskTrial) writes(size int) bool {
	return slices.ContainsFunc(d.servers, func(s *Agent) bool { return d.ledger.write(s, size) })
}

func (d *diskTrial) damageRemains() bool {
	return slices.ContainsFunc(d.damage, func(remains func() bool) bool { return remains() })
}

// repairTime is how long ready servers get to find and remove damage. They verify their files soon after a start.
const repairTime = 15 * time.Second

// watch reads and writes until the cluster has recovered, and tells whether it has. It records an outage.
func (d *diskTrial) watch() (whole bool) {
	d.start()
	scanned := false
	for begun := time.Now(); time.Since(begun) < d.patience(); time.Sleep(time.Second + time.Since(begun)/3) {
		if d.read(d.newest); !allReady(d.servers) || !d.writes(8) {
			continue
		}
		if scanned && d.damageRemains() {
			if time.Since(begun) > repairTime {
				break
			}
			continue
		}
		if scanned = true; d.readAll() && d.allApply() {
			if whole = !d.damageRemains(); whole || d.cell.row() == "other" {
				return whole
			}
		}
	}
	if !d.writes(8) || slices.ContainsFunc(d.servers, func(s *Agent) bool { return !s.Running() }) {
		d.recordOutage()
	}
	d.readAll()
	return false
}

// allApply tells whether each server has a current state of its own, since one without may forward its reads.
func (d *diskTrial) allApply() bool {
	time.Sleep(time.Second / 4)
	var indexes []string
	for _, s := range d.servers {
		self, _ := tryGet[struct{ Stats map[string]map[string]string }](s, "/v1/agent/self")
		indexes = append(indexes, self.Stats["raft"]["applied_index"])
	}
	return indexes[0] != "" && len(slices.Compact(indexes)) == 1
}

func (d *diskTrial) recordOutage() {
	cause := regexp.MustCompile(`\[ERROR\].*(` + strings.Join(d.causes, "|") + `).*`)
	for _, s := range d.servers {
		if lines := cause.FindAllString(strings.ReplaceAll(s.Log(), s.DataDir, ""), -1); lines != nil {
			d.record(endsStopped, "%s: %s", s.Name, nth(lines, -1))
			return
		}
	}
	d.record(endsUnexplained, "no error names the cause of the outage")
}

// patience is short where no recovery is demanded, because those cells often wait to the end.
func (d *diskTrial) patience() time.Duration {
	if d.cell.demand == endsRecovered {
		return 45 * time.Second
	}
	return 12 * time.Second
}

// restartLater lets running servers meet a fault, and then takes away the caches and open files that may hide it.
func (d *diskTrial) restartLater() {
	d.watch()
	d.crash(d.servers...)
}

func (d *diskTrial) conclude() {
	if !d.watch() {
		d.record(endsServing, "damage remains: %t, all are ready: %t", d.damageRemains(), allReady(d.servers))
	}
}
