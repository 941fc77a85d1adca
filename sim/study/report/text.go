package report

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"concord/sim/study"
	"concord/sim/study/stats"
)

// pageWidth is where the table continues below.
const pageWidth = 120

func (r report) text() string {
	var head []string
	for line := range strings.Lines(r.title() + "\n" + r.About) {
		head = append(head, strings.TrimSpace(study.Printable(line)))
	}
	head = append(head, study.Printable(r.method()))
	parts := []string{strings.Join(head, "\n")}
	for _, s := range slices.Concat([]section{r.assumptions()}, r.results(), []section{{Lines: r.verdicts()}, {Lines: r.notes()}}) {
		if text := s.String(); text != "" {
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, "\n\n") + "\n"
}

func (r report) title() string { return cmp.Or(r.Title, "A study of "+r.Subject) }

// results are the tables, with the lists that belong to them.
func (r report) results() []section {
	return slices.Concat(r.tables(r.Cells), r.siteTables(), r.byDrawn(), r.peakSections(), r.againstSockets(), r.published())
}

// method says what all runs have in common.
func (r report) method() string {
	text := fmt.Sprintf("seeds %d to %d; 95 %% confidence intervals", r.From, r.From+uint64(r.Seeds)-1)
	return strings.TrimPrefix(r.label(r.size().With(r.Settings...))+"; "+text, "; ")
}

// size has the size of the pool or cluster, if that is the same default in all cells.
func (r report) size() study.Pairs {
	sized, ok := r.Cells[0].Setup.(study.Sized)
	if !ok {
		return nil
	}
	name, _ := sized.Size()
	settings := r.Of.Settings()
	size := settings[slices.IndexFunc(settings, func(s study.Setting) bool { return s.Name == name })]
	value := size.Get(r.Cells[0].Setup)
	differs := func(c *study.Cell) bool { return size.Get(c.Setup) != value }
	if r.Settings.Has(name) || slices.ContainsFunc(r.Cells, differs) {
		return nil
	}
	return study.Pairs{{Name: name, Value: value}}
}

// label writes settings for people: percentages get their unit.
func (r report) label(settings study.Pairs) string {
	for _, p := range settings {
		if number := strings.TrimSuffix(p.Value, "%"); number != "none" && r.Of.IsPercent(p.Name) {
			settings = settings.With(study.Pair{Name: p.Name, Value: number + "%"})
		}
	}
	return settings.String()
}

// tables has a row for each of some cells.
func (r report) tables(cells []*study.Cell) (tables []section) {
	labels := [][]string{r.dimensionNames(), make([]string, len(r.Dimensions))}
	for i, d := range r.Dimensions {
		if r.Of.IsPercent(d.Name) {
			labels[1][i] = "%"
		}
	}
	for _, c := range cells {
		labels = append(labels, values(c.Label))
	}
	rows := labels
	complete := func(rows [][]string) section { return table("", withVerdicts(r.withTroubles(rows, cells), cells), 2) }
	for _, q := range r.columns() {
		q = r.settled(q)
		column := []string{r.name(q.Measure), r.describe(q)}
		for _, c := range cells {
			column = append(column, r.cellOf(q, c))
		}
		if len(rows[0]) > len(r.Dimensions) && width(complete(beside(rows, column)).String()) > pageWidth {
			tables, rows = append(tables, complete(rows)), labels
		}
		rows = beside(rows, column)
	}
	return append(tables, complete(rows))
}

func beside(rows [][]string, column []string) (wider [][]string) {
	for i, row := range rows {
		wider = append(wider, append(slices.Clip(row), column[i]))
	}
	return wider
}

func width(text string) (most int) {
	for line := range strings.Lines(text) {
		most = max(most, utf8.RuneCountInString(line))
	}
	return most
}

var trailing = regexp.MustCompile(`(?m) +$`)

func align(rows [][]string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 3, ' ', 0)
	for _, row := range rows {
		for _, cell := range row {
			fmt.Fprint(w, study.Printable(cell), "\t")
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush() // into memory
	return strings.TrimRight(trailing.ReplaceAllString(b.String(), ""), "\n")
}

// cellOf also gives the number of runs that have the measure, if that is not all of the runs.
func (r report) cellOf(q study.Quantity, c *study.Cell) string {
	if unbounded(q.Measure, c) > 0 {
		return string(study.Overloaded)
	}
	e := r.estimate(q, c)
	return strings.TrimSpace(cell(e) + " " + basis(e, c))
}

// basis returns a text such as "(8 of 30 runs)", or "" if the estimate rests on all runs or on none.
func basis(e stats.Estimate, c *study.Cell) string {
	if all := count(ended, c); 0 < e.Runs && e.Runs < all {
		return fmt.Sprintf("(%d of %d runs)", e.Runs, all)
	}
	return ""
}

func cell(e stats.Estimate) string {
	text := short(e.Value)
	if e.Value == study.Never && e.Censored < e.Runs {
		text = "unknown"
	}
	if !math.IsNaN(e.Low) && short(e.Low) != short(e.High) {
		text += fmt.Sprintf(" [%s, %s]", short(e.Low), short(e.High))
	}
	if e.Censored > 0 {
		text += fmt.Sprintf(" (%d of %d censored)", e.Censored, e.Runs)
	}
	return text
}

// published has a row for each published figure, and a column for each cell that it is compared with.
func (r report) published() []section {
	if r.Published == nil {
		return nil
	}
	var heads []string
	found := make([]map[string]string, len(r.Published))
	for i, f := range r.Published {
		r := r.viewFor(f)
		found[i] = map[string]string{}
		for _, c := range r.Select(f.Where) {
			_, rest := r.pinned(f.Where, c.Label)
			head := cmp.Or(r.label(rest), "measured")
			if !slices.Contains(heads, head) {
				heads = append(heads, head)
			}
			e := r.estimate(quantity(f), c)
			if found[i][head] = strings.TrimSpace(compared(e, f) + " " + basis(e, c)); unbounded(f.Measure, c) > 0 {
				found[i][head] = string(study.Overloaded)
			}
			if isUnsafe(c) {
				found[i][head] += " " + unsafeMark
			}
		}
	}
	rows := [][]string{slices.Concat([]string{"figure", "where", "published"}, heads, []string{"source"})}
	for i, f := range r.Published {
		where, _ := r.viewFor(f).pinned(f.Where, f.Where)
		row := []string{r.name(f.Measure) + ": " + r.describe(quantity(f)), r.label(where),
			strings.TrimSpace(f.Bound + " " + exact(f.Value))}
		for _, head := range heads {
			row = append(row, cmp.Or(found[i][head], "-"))
		}
		rows = append(rows, append(row, f.Source))
	}
	return []section{table("", rows, 1)}
}

// quantity is what a paper reports. That does not depend on our runs.
func quantity(f study.Published) study.Quantity {
	f.Statistic = cmp.Or(f.Statistic, "mean")
	return f.Quantity
}

// pinned splits a label into the dimensions of which where selects one value, and the rest.
func (r report) pinned(where, label study.Pairs) (fixed, rest study.Pairs) {
	for _, p := range label {
		if r.Dimension(p.Name).Index(where.Get(p.Name)) >= 0 {
			fixed = append(fixed, p)
		} else {
			rest = append(rest, p)
		}
	}
	return fixed, rest
}

// needs is the least number of runs that can be compared with a figure.
func needs(f study.Published) int { return max(f.Runs, stats.Needs(f.Statistic)) }

func compared(e stats.Estimate, f study.Published) string {
	if e.Runs < needs(f) {
		return fmt.Sprintf("needs %d runs", needs(f))
	}
	e.Low = math.NaN()
	off := 100 * (e.Value/f.Value - 1)
	if f.Bound != "" || math.IsNaN(off) || math.IsInf(off, 0) {
		return cell(e)
	}
	return fmt.Sprintf("%s (%+d %%)", cell(e), int64(math.Round(off)))
}

// notes say what a reader must know before trusting the table.
func (r report) notes() (notes []string) {
	notes = r.incomplete(r.Cells)
	censored := func(m study.Measure) bool { return r.any(m.Name, func(v float64) bool { return v == study.Never }) }
	if slices.ContainsFunc(r.Of.Measures, censored) {
		notes = append(notes, "A censored run ended before the event happened. It counts as longer than all others.")
	}
	for _, m := range Unmeasured(r.Plan) {
		notes = append(notes, fmt.Sprintf("Warning: no run measured %s. It does not apply to these settings.", m))
	}
	return slices.Concat(notes, r.warnings(r.Cells), r.doubts(), r.twins(r.Cells))
}

// incomplete returns a warning if runs of some cells have not ended.
func (r report) incomplete(cells []*study.Cell) []string {
	if done, all := count(ended, cells...), len(cells)*r.Seeds; done < all {
		return []string{fmt.Sprintf("Incomplete: only %d of %d runs have ended.", done, all)}
	}
	return nil
}

// twins returns a warning for each group among some cells whose runs were the same.
func (r report) twins(cells []*study.Cell) (lines []string) {
	for _, twins := range r.Twins() {
		var labels []string
		for _, c := range twins {
			if slices.Contains(cells, c) {
				labels = append(labels, "("+study.Printable(c.Label.String())+")")
			}
		}
		if len(labels) > 1 {
			lines = append(lines, "Warning: the settings made no difference, for any seed: "+strings.Join(labels, " = "))
		}
	}
	return lines
}

// doubts are the warnings of percentiles and of regions, each once.
func (r report) doubts() (all []string) {
	for _, q := range r.columns() {
		all = append(all, r.tooFew(q))
	}
	for _, plot := range r.Plots {
		all = append(all, r.tooFew(plot.Quantity))
	}
	all = append(all, emptyRegions(r.Cells)...)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(text string) bool { return text == "" })
}

// tooFew returns a warning if a cell has too few runs for a percentile, or else "".
func (r report) tooFew(q study.Quantity) string {
	least, end := stats.Needs(q.Statistic), "largest"
	if rank, _ := stats.Rank(q.Statistic); rank < 0.5 {
		end = "smallest"
	}
	for _, c := range r.Cells {
		if runs := len(slices.DeleteFunc(c.Values(q.Measure), math.IsNaN)); runs > 0 && runs < least {
			return fmt.Sprintf("Warning: %s needs at least %d runs. With fewer it is only the %s value.",
				q.Statistic, least, end)
		}
	}
	return ""
}

// emptyRegions returns a warning for each matrix of some cells that has more regions than there are hosts.
func emptyRegions(cells []*study.Cell) (lines []string) {
	for _, c := range cells {
		s, ok := c.Setup.(interface {
			study.Sized
			Regions() (string, int)
		})
		if !ok {
			continue
		}
		_, hosts := s.Size()
		if file, regions := s.Regions(); regions > hosts {
			lines = append(lines, fmt.Sprintf("Warning: %d hosts use only the first %[1]d of the %d regions of %s.", hosts,
				regions, study.Printable(file)))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// Unmeasured returns the measures that the study asks for, but no run reports.
func Unmeasured(p *study.Plan) []string {
	names := slices.DeleteFunc(p.Asked(), report{Plan: p}.has)
	bySite := report{Plan: p.BySite()}
	for _, plot := range p.Plots {
		if plot.NamesSite() && !bySite.has(plot.Measure) && !slices.Contains(names, plot.Measure) {
			names = append(names, plot.Measure+" by site")
		}
	}
	return names
}
