package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const inMemory = "The data directories were in memory, where fsync costs nothing: give -dir a folder on a disk."

// publish prints the report, and writes the page.
func (b *bench) publish(r *results) error {
	if fmt.Fprint(b.out, r.markdown()); b.page == "" {
		return nil
	}
	return r.writePage(b.page)
}

// markdown is the report for the terminal, which has all figures.
func (r *results) markdown() string {
	return paragraphs(fmt.Sprintf("Measured on %s with %s. Rounds: %d. Each load: %s s, %d clients.\n",
		r.Date, r.Machine, r.Rounds, r.seconds(), r.Clients),
		r.summary(), r.costs(), r.limits(), r.history(), r.profiles(), r.warnings(allRoles))
}

func paragraphs(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), "\n")
}

// seconds is the length of the loads. It is a range if runs with different -time were added up.
func (r *results) seconds() string {
	var all []float64
	for _, s := range r.Samples {
		all = append(all, s.Seconds)
	}
	s := spreadOf(all)
	if s.low == s.high {
		return fmt.Sprint(s.low)
	}
	return fmt.Sprint(s.low, " to ", s.high)
}

func (r *results) name(who role) string {
	if who == base && r.Programs[base] == r.Programs[concord] || r.Programs[who].Version == "" {
		return string(who)
	}
	return r.Programs[who].Product + " " + r.Programs[who].Version
}

func (r *results) title(w *work) string {
	if w.main == p99 || w.main == rate && r.Rate > 0 {
		return w.label(r.Scale) + " at " + number(float64(w.paced(r.Rate))) + "/s"
	}
	return w.label(r.Scale)
}

// main is the metric that matters most. In an open loop, the rate is given.
func (r *results) main(w *work) metric {
	if w.main == rate && r.Rate > 0 {
		return p99
	}
	return w.main
}

// columns returns a cell for each program that was measured.
func (r *results) columns(cell func(role) string) (cells []string) {
	for _, who := range contestants {
		if _, have := r.Programs[who]; have {
			cells = append(cells, cell(who))
		}
	}
	return cells
}

// summary has a line for each metric of each row.
func (r *results) summary() string {
	lines := [][]string{slices.Concat([]string{"work", "unit"}, r.columns(r.name))}
	for _, w := range r.works() {
		title := r.title(w)
		for _, m := range w.metrics(r.main(w)) {
			if cells := r.columns(func(who role) string { return r.cell(w, who, m) }); w.servers > 0 && !w.history {
				lines = append(lines, slices.Concat([]string{title, string(m)}, cells))
			}
			title = ""
		}
	}
	return table(lines)
}

func (r *results) cell(w *work, who role, m metric) string {
	var parts []string
	switch own := r.figure(w.name, who, m); {
	case len(r.values(w.name, who, m)) == 0:
	case m.counts():
		return count(own.median) + own.bounds(count)
	case who == w.roles()[0]:
		parts = append(parts, number(own.median)+own.bounds(number))
	default:
		parts = append(parts, number(own.median))
	}
	if lead := r.lead(w.name, who, m); lead.median > 0 && who != w.roles()[0] {
		parts = append(parts, "**"+ratio(lead.median)+"×**"+lead.bounds(ratio))
	}
	if n, _ := r.errorsOf(w.name, who); n > 0 {
		parts = append(parts, fmt.Sprintf("errors: %d", n))
	}
	return strings.Join(parts, ", ")
}

func (s spread) bounds(show func(float64) string) string {
	if show(s.low) == show(s.high) {
		return ""
	}
	return " (" + show(s.low) + "–" + show(s.high) + ")"
}

var costMetrics = []metric{p50, p99, serverCPU, clientCPU, memory}

func (r *results) costsOf(w *work, who role) (cells []string) {
	for _, m := range costMetrics {
		cells = append(cells, number(r.figure(w.name, who, m).median))
	}
	return cells
}

func costNames() (names []string) {
	for _, m := range costMetrics {
		names = append(names, string(m))
	}
	return names
}

func (r *results) costs() string {
	lines := [][]string{append([]string{strings.Join(costNames(), " / ")}, r.columns(r.name)...)}
	for _, w := range r.works() {
		if r.figure(w.name, concord, p50).median == 0 || w.history {
			continue
		}
		lines = append(lines, append([]string{r.title(w)}, r.columns(func(who role) string {
			if r.figure(w.name, who, p50).median == 0 {
				return ""
			}
			return strings.Join(r.costsOf(w, who), " / ")
		})...))
	}
	return table(lines)
}

func (r *results) limits() string {
	lines := [][]string{append([]string{"limit of the machine", string(rate)}, costNames()...)}
	for _, w := range r.works() {
		if w.servers == 0 {
			lines = append(lines, append([]string{r.title(w), r.cell(w, machine, rate)}, r.costsOf(w, machine)...))
		}
	}
	return table(lines)
}

// warnings lists what weakens the figures, and the errors of some roles.
func (r *results) warnings(roles []role) (list string) {
	if r.Interrupted {
		list += "- The run was interrupted, so measurements are missing.\n"
	}
	if r.InMemory {
		list += "- " + inMemory + "\n"
	}
	if r.Profiled {
		list += "- Concord was profiled, which slows it down.\n"
	}
	busy := slices.DeleteFunc(slices.Clone(r.Samples), func(s sample) bool { return !s.disturbed() })
	if len(busy) > 0 {
		list += fmt.Sprintf("- Other programs used more than %d %% of the machine in %d of %d measurements.\n",
			busyShare, len(busy), len(r.Samples))
	}
	if r.Discarded > 0 {
		list += fmt.Sprintf("- Measurements that `-redo` discarded, because other programs disturbed their row: %d.\n",
			r.Discarded)
	}
	for _, w := range r.works() {
		for _, who := range w.roles() {
			if n, first := r.errorsOf(w.name, who); n > 0 && slices.Contains(roles, who) {
				list += fmt.Sprintf("- Errors of %s in %s: %d. The first: %.300q\n", r.name(who), w.name, n, first)
			}
		}
	}
	return list
}

// table is Markdown that a terminal can show, too. The first line is the head. Without others it is empty.
func table(lines [][]string) string {
	if len(lines) == 1 {
		return ""
	}
	widths, rule := make([]int, len(lines[0])), make([]string, len(lines[0]))
	for _, line := range lines {
		for i, cell := range line {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
			rule[i] = strings.Repeat("-", widths[i])
		}
	}
	var text strings.Builder
	for _, line := range slices.Insert(lines, 1, rule) {
		for i, cell := range line {
			fmt.Fprintf(&text, "| %-*s ", widths[i], cell)
		}
		text.WriteString("|\n")
	}
	return text.String()
}

// number has three significant digits, and commas between thousands.
func number(v float64) string {
	if v == 0 {
		return "-"
	}
	v, _ = strconv.ParseFloat(fmt.Sprintf("%.3g", v), 64)
	text := strconv.FormatFloat(math.Round(v*1000)/1000, 'f', -1, 64)
	for i := len(text) - 3; v >= 1000 && i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// count is number for a figure that can be 0.
func count(v float64) string {
	if v == 0 {
		return "0"
	}
	return number(v)
}

func ratio(v float64) string {
	if v >= 10 {
		return number(math.Round(v))
	}
	return fmt.Sprintf("%.2f", v)
}
