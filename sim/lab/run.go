package lab

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	lin "concord/linearizability"
	"concord/sim/trace"
	"concord/sim/trace/viewer"
)

// Run is the outcome of one seed.
type Run struct {
	Seed uint64
	// Violation is nil if all checked properties held.
	Violation *Violation
	// Hash is a hash of all events and messages. It differs between two runs of a seed if a node is not deterministic.
	Hash  string
	Stats Stats

	system    *System
	plan      plan
	records   []record
	spans     []lin.Span
	injected  []injection
	cuesFired []time.Duration // when each cue has fired
	checked   *checked        // nil: the check has panicked

	hitOwnMessage bool // a fault has hit a message that a node has sent to itself
}

// Stats counts what happened, so that you can see what a test has covered.
type Stats struct {
	Simulated time.Duration
	Messages  int
	// Done counts the operations that got a response, Failed the operations that were refused, and Unknown the
	// operations whose outcome is unknown. These counts leave out the Unchecked operations. If an operation of a
	// [Machine] has commands, they count each command instead of the operation.
	Done, Failed, Unknown int
	// Unchecked are the operations whose result the lab could not check: see [Operations].
	Unchecked int
	// Errors counts, by the operation's name, the errors that did not fail the test because a single machine returns
	// them too. The lab cannot tell whether these errors are expected, so they also count as Unchecked.
	Errors map[string]int
	// Faults counts the faults by kind. DiskFailures counts crashes and full disks by the disk operation and the file
	// that they hit.
	Faults, DiskFailures map[string]int
	// Survivals counts the runs in which every kind of request got a response while up to MostDown nodes were down for
	// good. Stalls counts the runs in which requests stalled instead, but the stall was no violation: see
	// System.Tolerates.
	Survivals, Stalls, MostDown int

	errorTexts map[string]string // one for each key of Errors
}

func newStats() Stats {
	return Stats{Errors: map[string]int{}, Faults: map[string]int{}, DiskFailures: map[string]int{},
		errorTexts: map[string]string{}}
}

func (s *Stats) count(records []record) {
	for _, r := range records {
		if r.erred && !r.unchecked {
			s.Errors[r.text]++
			s.errorTexts[r.text] = r.response
		}
		switch {
		case r.unchecked || r.erred:
			s.Unchecked++
		case countKind(r.exchanges, commandExchange) > 0: // its commands have been counted
		case r.outcome == lin.Done:
			s.Done++
		case r.outcome == lin.Failed:
			s.Failed++
		default:
			s.Unknown++
		}
	}
}

func (s *Stats) add(o *Stats) {
	if s.Faults == nil {
		*s = newStats()
	}
	s.Simulated, s.Messages = s.Simulated+o.Simulated, s.Messages+o.Messages
	s.Done, s.Failed, s.Unknown = s.Done+o.Done, s.Failed+o.Failed, s.Unknown+o.Unknown
	s.Unchecked += o.Unchecked
	s.Survivals, s.Stalls, s.MostDown = s.Survivals+o.Survivals, s.Stalls+o.Stalls, max(s.MostDown, o.MostDown)
	for name, n := range o.Errors {
		s.Errors[name] += n
	}
	maps.Copy(s.errorTexts, o.errorTexts)
	for kind, n := range o.Faults {
		s.Faults[kind] += n
	}
	for place, n := range o.DiskFailures {
		s.DiskFailures[place] += n
	}
}

func (s *Stats) String() string {
	list := func(counts map[string]int) string {
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(counts)) {
			parts = append(parts, fmt.Sprintf("%s %d", name, counts[name]))
		}
		return cmp.Or(strings.Join(parts, ", "), "none")
	}
	text := fmt.Sprintf("%v of virtual time, %d messages, %d responses, %d refusals, %d unknown outcomes, %d unchecked\n"+
		"faults: %s\nthe disk failed at: %s\n%s", s.Simulated.Round(time.Second), s.Messages, s.Done, s.Failed, s.Unknown,
		s.Unchecked, list(s.Faults), list(s.DiskFailures), s.progress())
	for _, name := range slices.Sorted(maps.Keys(s.Errors)) {
		text += fmt.Sprintf("\n%s returned %s that a single machine returns too, such as %s", name,
			counted(s.Errors[name], "error"), printable(s.errorTexts[name]))
	}
	return text
}

// Run runs one seed. It fails only if the System is not valid.
func (s *System) Run(seed uint64) (*Run, error) {
	c, err := s.withDefaults()
	if err != nil {
		return nil, err
	}
	return c.play(seed, c.draw(seed), false), nil
}

// Trace repeats the run, and returns each request, message, fault and line of a log.
func (r *Run) Trace() string {
	var b strings.Builder
	w := r.system.newWorld(r.Seed, r.plan)
	w.time.Log = func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	if w.play(false).Hash != r.Hash {
		b.WriteString(notRepeated + "\n")
	}
	return b.String()
}

const notRepeated = "This repetition differs from the run, so a node is not deterministic."

// WriteEvents repeats the run, and writes its messages, timers, syncs and states as JSON lines.
func (r *Run) WriteEvents(w io.Writer) error { return trace.Write(w, r.events()) }

func (r *Run) network() string {
	q := r.plan.quality
	text := fmt.Sprintf("messages take about %v", q.Latency)
	if q.HeavyTail {
		text += ", a few much longer"
	}
	for i, percent := range []uint64{q.LossPercent, q.DupPercent, q.ReorderPercent} {
		if percent > 0 {
			text += fmt.Sprintf(", %d %% are %s", percent, [...]string{"lost", "duplicated", "overtaken"}[i])
		}
	}
	if r.hitOwnMessage {
		text += ", also those that a node sends to itself"
	}
	return text
}

// maxFruitless is how many requests of a stall are listed.
const maxFruitless = 12

// lastNews is the time of the last fault, or of the last request of the plan.
func (r *Run) lastNews() (at time.Duration) {
	for _, s := range r.spans {
		at = max(at, s.Start)
	}
	for _, op := range r.records {
		if op.number <= r.system.Requests {
			at = max(at, op.call)
		}
	}
	return at
}

// String lists the faults and the operations in order of time.
func (r *Run) String() string {
	type line struct {
		at   time.Duration
		text string
	}
	var lines []line
	for _, s := range r.spans {
		lines = append(lines, line{s.Start, s.Text})
	}
	for _, op := range r.records {
		if op.implied {
			continue
		}
		lines = append(lines, line{op.call, fmt.Sprintf("at %s: %s (after %v)", nameOf(op.node), op.describe(),
			(op.ret - op.call).Round(10*time.Microsecond))})
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	var b strings.Builder
	for _, condition := range append(r.plan.lines(), r.network()) {
		fmt.Fprintf(&b, "%12s  %s\n", "", condition)
	}
	shown := len(lines)
	if r.Violation != nil && r.Violation.Property == "progress" { // the clients have tried the same for a minute
		shown = min(shown, maxFruitless+sort.Search(len(lines), func(i int) bool { return lines[i].at > r.lastNews() }))
	}
	for _, l := range lines[:shown] {
		fmt.Fprintf(&b, "%10.5f s  %s\n", l.at.Seconds(), l.text)
	}
	if shown < len(lines) {
		fmt.Fprintf(&b, "%12s  and %s\n", "", counted(len(lines)-shown, "more request"))
	}
	return b.String()
}

// WriteHTML draws the run on a page that needs no other files. replay is the command that repeats it.
func (r *Run) WriteHTML(w io.Writer, replay string) error {
	diagram, err := viewer.HTML(r.events())
	if err != nil {
		return err
	}
	page := lin.Report{Title: fmt.Sprintf("Concord lab, seed %d", r.Seed), Replay: replay, Spans: r.spans, Trace: diagram,
		History: &lin.History{}, Facts: [][2]string{{"network", r.network()}, {"plan", r.plan.size()},
			{"messages", fmt.Sprint(r.Stats.Messages)}, {"trace hash", r.Hash}}}
	for _, line := range r.plan.lines() {
		page.Facts = append(page.Facts, [2]string{"hosts", line})
	}
	if r.checked != nil {
		page.Findings = r.checked.findings
	}
	if v := r.Violation; v != nil {
		page.Verdict, page.Undecided = v, v.Property == "undecided"
		if v.Property == "linearizability" && r.checked.blamed == nil {
			page.Verdict = r.checked.finding.Err
		}
	}
	return page.WriteHTML(w)
}
