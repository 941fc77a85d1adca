package linearizability

import (
	_ "embed"
	"errors"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"
)

// Span is something that lasted on a node, or between nodes: a fault, a term of leadership.
type Span struct {
	Lane       string // the row of the report's timeline: a node, or a kind of fault
	Kind       string // "leader", "follower", "candidate", "pre-candidate"; anything else is a fault: "down", "paused", "partition", ...
	Text       string
	Start, End time.Duration
}

// Report has the contents of the HTML page about one run.
type Report struct {
	Title   string
	Replay  string // the command that shows the run again
	Verdict error  // the result of the check; nil if the history is linearizable
	Promise string // the guarantee that Verdict says was broken, in a sentence
	History *History
	Spans   []Span
	Facts   [][2]string // further facts about the run, each as a name and a value

	Undecided bool     // Verdict says only that a search was not finished
	Notes     []string // what was assumed, and what was not checked
	// Except names the responses that a good verdict does not cover, such as "reads of nil".
	Except string
	// Findings are the objects to show, in place of the keys of a History. Verdict has their errors.
	Findings []Finding
	// Trace, if set, is a diagram of the run's messages. It stands below the verdict, and is not escaped.
	Trace template.HTML
}

//go:embed report.html
var page string

var pageTemplate = template.Must(template.New("report").Parse(page))

// pageData is what the template reads.
type pageData struct {
	Report
	Summary       string // the verdict without the replay command, which has a line of its own
	Looks         []look
	Contradiction *keyView // nil: the verdict names no operations
	Answers       bool     // no single copy could have given them
	Unexplained   bool     // the page's own search has found no order for some keys
	Counts        []count
	Lanes         chart
	Latency       latencyChart
	Views         []keyView
	Left          int // keys that are not drawn
}

// count sums up a kind of operation.
type count struct {
	Kind                  string
	Done, Failed, Unknown int
	Median, P99, Slowest  time.Duration
}

// WriteHTML writes a page that needs no other files. It shows the verdict, counts and latencies of operations, and
// lanes of nodes and faults over time. For each key it shows the order that explains its history; keys without such an
// order come first.
func (r *Report) WriteHTML(w io.Writer) error {
	var all []Op
	if r.History != nil {
		all = r.History.All()
	}
	for _, f := range r.Findings {
		all = append(all, f.Object.History.All()...)
	}
	_, end := bounds(all)
	for _, s := range r.Spans {
		end = max(end, s.End)
	}
	var wrong *Violation
	errors.As(r.Verdict, &wrong)
	data := pageData{Report: *r, Looks: append(slices.Clone(looks), otherFault), Counts: counts(all),
		Lanes: lanesChart(r.Spans, end), Latency: newLatencyChart(all, r.Spans, end)}
	var ops []Op
	if len(r.Findings) > 0 || r.History == nil {
		ops = operationsOf(r.Findings, wrong)
		data.Views, data.Left = objectViews(r.Findings, r.Spans)
	} else {
		var err error
		ops = r.History.Ops()
		if data.Views, data.Left, err = keyViews(ops, r.Spans, wrong); err != nil {
			return err
		}
	}
	data.settleVerdict()
	data.Contradiction = contradictionView(ops, r.Spans, wrong)
	data.Answers = wrong != nil || slices.ContainsFunc(data.Views, func(v keyView) bool { return v.Failing })
	return pageTemplate.Execute(w, data)
}

// settleVerdict lets the banner say no more than is known. The caller may have checked less than the page shows, or
// may know of a restore that explains it.
func (d *pageData) settleVerdict() {
	for _, v := range d.Views {
		d.Unexplained = d.Unexplained || v.noOrder
	}
	if d.Verdict != nil {
		d.Summary = strings.TrimSuffix(d.Verdict.Error(), "\nreplay: "+d.Replay)
	}
	// Unlike errors.Is, this stops at joined errors, which may hold a failure too.
	for err := d.Verdict; err != nil; err = errors.Unwrap(err) {
		d.Undecided = d.Undecided || err == ErrUndecided
	}
}

// counts has a line for each kind of operation: those on keys, or those of the actions that occur.
func counts(ops []Op) []count {
	var names []string
	for i := range ops {
		if ops[i].Action != nil && !slices.Contains(names, ops[i].name()) {
			names = append(names, ops[i].name())
		}
	}
	if names == nil {
		for kind := Get; kind <= Txn; kind++ {
			names = append(names, kind.String())
		}
	}
	var out []count
	for _, name := range names {
		c := count{Kind: name}
		var took []time.Duration
		for i := range ops {
			if ops[i].name() != name {
				continue
			}
			switch ops[i].Outcome {
			case Done:
				c.Done++
				took = append(took, ops[i].Return-ops[i].Call)
			case Failed:
				c.Failed++
			case Unknown:
				c.Unknown++
			}
		}
		if len(took) > 0 {
			slices.Sort(took)
			at := func(percent int) time.Duration {
				return took[min(len(took)-1, len(took)*percent/100)].Truncate(time.Microsecond)
			}
			c.Median, c.P99, c.Slowest = at(50), at(99), at(100)
		}
		out = append(out, c)
	}
	return out
}
