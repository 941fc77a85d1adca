package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"concord/bench/cluster"
)

// role is who is measured. A program's role is the name of its flag.
type role string

const (
	concord role = "concord"
	base    role = "base"
	consul  role = "consul"
	etcd    role = "etcd"
	machine role = "machine"
	// noHistory is Concord with its history turned off.
	noHistory role = "concord without history"
)

// program is the role whose binary plays this one.
func (r role) program() role {
	if r == noHistory {
		return concord
	}
	return r
}

var (
	contestants = []role{concord, base, consul, etcd}
	allRoles    = append([]role{machine, noHistory}, contestants...)
	products    = map[role]string{
		concord: cluster.Concord, base: cluster.Concord, consul: cluster.Consul, etcd: cluster.Etcd}
)

// metric is a figure with its unit. Less is better, except for the rates and the stored share.
type metric string

const (
	rate      metric = "operations/s"
	writeRate metric = "writes/s" // of the flood beside the operations
	elapsed   metric = "ms"
	p50       metric = "p50 ms"
	p99       metric = "p99 ms"
	serverCPU metric = "CPU µs"        // of all agents, for each operation
	clientCPU metric = "client CPU µs" // of this program, for each operation
	memory    metric = "MiB"           // resident, of the leader
	others    metric = "% others"      // of the machine, used by other programs

	peakMemory metric = "peak MiB"            // resident, of the server that led at first
	diskBytes  metric = "disk bytes per byte" // that a server writes, for each byte of keys and values
	worstWait  metric = "bystander's worst ms"

	changeCPU   metric = "servers' CPU ms"   // for each change
	agentCPU    metric = "agent's CPU ms"    // of one client agent, for each change
	sentBytes   metric = "bytes"             // from the servers, for each change and watcher
	storedShare metric = "% stored"          // of the changes that were offered in the same time
	recovery    metric = "s after a restart" // until all watchers are current

	bystanderErrors metric = "bystander's errors"
	elections       metric = "elections"
	refused         metric = "refused requests" // of flooders, with 429 or 503
	failed          metric = "failed requests"  // of flooders, in any other way
)

// counts tells that 0 is a result of the metric. For the others it means that nothing was measured.
func (m metric) counts() bool {
	return m == bystanderErrors || m == elections || m == refused || m == failed
}

// has tells whether the trial measured a metric.
func (s sample) has(m metric) bool {
	v, noted := s.Values[m]
	return v > 0 || noted && m.counts()
}

// sample is the outcome of a trial. It has no values if the trial failed.
type sample struct {
	Row        string
	Role       role
	Round      int
	Seconds    float64            // the -time of its run
	Values     map[metric]float64 `json:",omitempty"`
	Profile    map[string]float64 `json:",omitempty"` // seconds of CPU time, by stage
	Errors     int                `json:",omitempty"`
	FirstError string             `json:",omitempty"`
}

func (s sample) disturbed() bool { return s.Values[others] > busyShare }
func (s sample) failed() bool    { return s.Errors > 0 }

func (s sample) String() string {
	var parts []string
	for _, m := range []metric{rate, writeRate, elapsed, p99, serverCPU, memory, peakMemory, diskBytes, worstWait, bystanderErrors,
		elections, refused, failed, sentBytes, changeCPU, agentCPU, storedShare, recovery} {
		if s.has(m) {
			parts = append(parts, count(s.Values[m])+" "+string(m))
		}
	}
	if s.disturbed() {
		parts = append(parts, fmt.Sprintf("warning: other programs used %.0f %% of the machine", s.Values[others]))
	}
	if s.failed() {
		parts = append(parts, fmt.Sprintf("%d errors, first: %s", s.Errors, s.FirstError))
	}
	return fmt.Sprintf("%s, %s: %s", s.Row, s.Role, strings.Join(parts, ", "))
}

// format is the version of saved results.
const format = 1

// results are all that a report needs.
type results struct {
	Format                int
	Date, Machine         string
	Programs              map[role]cluster.Program
	Rounds, Clients, Rate int
	Scale                 float64
	InMemory, Profiled    bool
	Samples               []sample
	Discarded             int  `json:",omitempty"` // samples that -redo replaced
	Interrupted           bool `json:",omitempty"`
}

// addQuiet adds the samples of one row and round. While one is disturbed, it replaces all of them, so that ratios still
// compare neighbours in time. It never looks at their figures, and never discards an error. The first attempt is 0.
func (r *results) addQuiet(redo int, measure func(attempt int) (_ []sample, whole bool)) {
	samples, whole := measure(0)
	for attempt := 1; whole && attempt <= redo; attempt++ {
		if !slices.ContainsFunc(samples, sample.disturbed) || slices.ContainsFunc(samples, sample.failed) {
			break
		}
		var again []sample
		if again, whole = measure(attempt); whole || slices.ContainsFunc(again, sample.failed) {
			r.Discarded, samples = r.Discarded+len(samples), again
		}
	}
	r.Samples = append(r.Samples, samples...)
}

// fits checks that the samples of an earlier run can stand in one table with those of this one.
func (r *results) fits(earlier *results) error {
	setup := func(r *results) string {
		return fmt.Sprintf("%s, -rounds %d, -clients %d, -rate %d, -scale %v, profiled %t, in memory %t, interrupted %t",
			r.Machine, r.Rounds, r.Clients, r.Rate, r.Scale, r.Profiled, r.InMemory, r.Interrupted)
	}
	if setup(r) != setup(earlier) {
		return fmt.Errorf("the file has (%s), and this run (%s)", setup(earlier), setup(r))
	}
	for who, then := range earlier.Programs {
		if now, have := r.Programs[who]; have && now.Version != then.Version {
			return fmt.Errorf("the file has %s as %s, and this run %s", then.Version, who, now.Version)
		}
	}
	return nil
}

// after returns the results together with the other rows of an earlier run. A row is replaced whole, so that its
// ratios compare neighbours in time.
func (r *results) after(earlier *results) *results {
	all := *r
	all.Programs = map[role]cluster.Program{}
	maps.Copy(all.Programs, earlier.Programs)
	maps.Copy(all.Programs, r.Programs)
	kept := slices.DeleteFunc(slices.Clone(earlier.Samples), func(s sample) bool { return r.tried(s.Row) })
	all.Samples, all.Discarded = append(kept, r.Samples...), earlier.Discarded+r.Discarded
	return &all
}

func (r *results) save(path string) error {
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

func loadResults(path string) (*results, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	r := &results{}
	if json.Unmarshal(text, r) != nil || r.Format != format {
		return nil, fmt.Errorf("%s is no file that this version's -save has written", path)
	}
	return r, nil
}

// spread is the median over the rounds, with the least and the most. It is zero if nothing was measured.
type spread struct{ median, low, high float64 }

func spreadOf(values []float64) spread {
	if len(values) == 0 {
		return spread{}
	}
	return spread{median(values), slices.Min(values), slices.Max(values)}
}

// values returns a metric by round.
func (r *results) values(row string, who role, m metric) map[int]float64 {
	values := map[int]float64{}
	for _, s := range r.Samples {
		if s.Row == row && s.Role == who && s.has(m) {
			values[s.Round] = s.Values[m]
		}
	}
	return values
}

func (r *results) figure(row string, who role, m metric) spread {
	return spreadOf(slices.Collect(maps.Values(r.values(row, who, m))))
}

// lead tells how many times as good as another Concord is. It compares within each round.
func (r *results) lead(row string, other role, m metric) spread {
	ours, theirs := r.values(row, concord, m), r.values(row, other, m)
	var ratios []float64
	for round, own := range ours {
		switch their := theirs[round]; {
		case own == 0 || their == 0:
		case m == rate || m == writeRate || m == storedShare:
			ratios = append(ratios, own/their)
		default:
			ratios = append(ratios, their/own)
		}
	}
	return spreadOf(ratios)
}

// errorsOf returns the number of errors in all rounds, and the first one.
func (r *results) errorsOf(row string, who role) (n int, first string) {
	for _, s := range slices.Backward(r.Samples) {
		if s.Row == row && s.Role == who && s.Errors > 0 {
			n, first = n+s.Errors, s.FirstError
		}
	}
	return n, first
}

// works returns the rows that were tried.
func (r *results) works() []*work {
	return slices.DeleteFunc(slices.Clone(works), func(w *work) bool { return !r.tried(w.name) })
}

func (r *results) tried(row string) bool {
	return slices.ContainsFunc(r.Samples, func(s sample) bool { return s.Row == row })
}

func (r *results) failures() error {
	var rows []string
	for _, w := range r.works() {
		own, _ := r.errorsOf(w.name, w.roles()[0])
		if without, _ := r.errorsOf(w.name, noHistory); own+without > 0 {
			rows = append(rows, w.name)
		}
	}
	if rows != nil {
		return fmt.Errorf("there were errors in %s", strings.Join(rows, ", "))
	}
	return nil
}

// rates compares the closed loops with those of the base.
func (r *results) rates() (rows []row) {
	for _, w := range r.works() {
		if lead := r.lead(w.name, base, rate).median; lead > 0 && w.paced(r.Rate) == 0 {
			rows = append(rows, row{w.name, r.figure(w.name, base, rate).median, r.figure(w.name, concord, rate).median, lead})
		}
	}
	return rows
}
