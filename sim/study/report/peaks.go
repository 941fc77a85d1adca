package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"concord/sim/study"
)

// peak is the highest throughput of a curve, that is, of the cells that differ only in their load.
type peak struct {
	curve           []*study.Cell
	top             *study.Cell
	name, at, limit string
	rising          bool
	uses            []study.Utilization
}

func (r report) findPeaks() (peaks []peak) {
	if !r.capacity || !r.has(study.Requests) {
		return nil
	}
	load := r.Loads()
	for _, first := range r.Cells {
		rest := first.Label.Without(load.Name)
		curve := slices.DeleteFunc(slices.Clone(r.Cells), func(c *study.Cell) bool {
			return !slices.Equal(c.Label.Without(load.Name), rest)
		})
		top := slices.MaxFunc(curve, func(a, b *study.Cell) int {
			return cmp.Compare(r.mean(study.Requests, a), r.mean(study.Requests, b))
		})
		if curve[0] != first || math.IsNaN(r.mean(study.Requests, top)) {
			continue
		}
		p := peak{curve: curve, top: top, name: r.label(rest), at: "the only load", uses: usesOf(top)}
		p.limit = limit(p.uses, firstOverloaded(curve, load))
		if load.Values != nil {
			p.at = load.Name + "=" + top.Label.Get(load.Name)
		}
		if troubles := r.troubles(top); troubles != "" {
			p.at += " (" + troubles + ")"
		} else if p.rising = r.stillRising(top, curve); p.rising {
			p.at += " (still rising)"
		}
		if slices.ContainsFunc(curve, isUnsafe) {
			p.at += " " + unsafeMark
		}
		peaks = append(peaks, p)
	}
	return peaks
}

// peakSections have a row for each peak.
func (r report) peakSections() []section {
	if r.peaks == nil {
		return nil
	}
	rows := [][]string{{"", "peak", "at", "limit", "messages", "bytes"}, {"", "per s", "", "", "per request", "per request"}}
	var hosts []string
	for _, p := range r.peaks {
		rows = append(rows, []string{p.name, short(r.mean(study.Requests, p.top)), p.at, p.limit,
			short(r.mean(study.MessagesPerRequest, p.top)), short(r.mean(study.BytesPerRequest, p.top))})
		hosts = append(hosts, strings.TrimPrefix(p.name+": ", ": ")+busiest(p.uses))
	}
	return []section{table("The highest throughput, and what limits it", rows, 2),
		{Heading: "The busiest host of each role at that load", Items: hosts},
		{Heading: "How each protocol reads", Items: r.reads(r.Cells)}}
}

// peakNotes stand below a plot of the throughput of some cells.
func (r report) peakNotes(cells []*study.Cell) (lines []string) {
	const most = 24
	for _, p := range r.peaks {
		if !slices.ContainsFunc(p.curve, func(c *study.Cell) bool { return slices.Contains(cells, c) }) {
			continue
		}
		if len(lines) == most {
			return append(lines, "The peaks of the other curves stand below the table.")
		}
		limit := "Limit: " + p.limit
		if strings.Contains(p.limit, ": ") { // such as "not reached: disk of a, 50 %"
			limit = "Limit " + p.limit
		}
		lines = append(lines, fmt.Sprintf("%s: peak %s per s at %s. %s. %s messages and %s bytes per request.",
			cmp.Or(p.name, "Throughput"), short(r.mean(study.Requests, p.top)), p.at, limit,
			short(r.mean(study.MessagesPerRequest, p.top)), short(r.mean(study.BytesPerRequest, p.top))))
	}
	return lines
}

// peakLabel returns what stands beside the point of a cell that is the peak of several loads, or else "".
func (r report) peakLabel(c *study.Cell) string {
	i := slices.IndexFunc(r.peaks, func(p peak) bool { return p.top == c && len(p.curve) > 1 })
	if i < 0 {
		return ""
	}
	word := "peak"
	if r.peaks[i].rising {
		word = "still rising"
	}
	return word + ": " + short(r.mean(study.Requests, c)) + " per s"
}

func firstOverloaded(curve []*study.Cell, load study.Dimension) string {
	for _, c := range curve {
		if count(func(run *study.Result) bool { return run != nil && slices.Contains(run.Troubles, study.Overloaded) }, c) > 0 {
			return cmp.Or(c.Label.Get(load.Name), "this load")
		}
	}
	return ""
}

// stillRising tells whether the peak is at the highest load, and has gained much over all lower loads.
func (r report) stillRising(top *study.Cell, curve []*study.Cell) bool {
	const gain = 1.05
	load := r.Loads()
	numbers, _ := load.Numbers()
	if len(curve) < 2 || numbers[load.Index(top.Label.Get(load.Name))] < slices.Max(numbers) {
		return false
	}
	return !slices.ContainsFunc(curve, func(c *study.Cell) bool {
		return c != top && gain*r.mean(study.Requests, c) >= r.mean(study.Requests, top)
	})
}

// reads has each way in which some cells read, named by the values that only its own cells share.
func (r report) reads(cells []*study.Cell) (items []string) {
	var ways []string
	shared := map[string]study.Pairs{}
	for _, c := range cells {
		s, ok := c.Setup.(study.Serving)
		if !ok {
			continue
		}
		way := s.HowItReads()
		if !slices.Contains(ways, way) {
			ways, shared[way] = append(ways, way), slices.Clone(c.Label)
		}
		shared[way] = slices.DeleteFunc(shared[way], func(p study.Pair) bool { return !slices.Contains(c.Label, p) })
	}
	for _, way := range ways {
		own := slices.DeleteFunc(shared[way].Without("protocol"), func(p study.Pair) bool {
			return !slices.ContainsFunc(cells, func(c *study.Cell) bool { return !slices.Contains(c.Label, p) })
		})
		items = append(items, strings.TrimPrefix(r.label(own)+": ", ": ")+way)
	}
	return items
}

// usesOf returns the mean over a cell's runs for the busiest host of each role, by resource, the highest first. The seed
// chooses the leader, so a host is named only if it is the same in all runs.
func usesOf(c *study.Cell) (means []study.Utilization) {
	place := func(in []study.Utilization, u study.Utilization) int {
		return slices.IndexFunc(in, func(v study.Utilization) bool { return v.Role == u.Role && v.Resource == u.Resource })
	}
	for _, run := range c.Runs {
		if run == nil {
			continue
		}
		var highest []study.Utilization
		for _, u := range run.Utilizations {
			if i := place(highest, u); i < 0 {
				highest = append(highest, u)
			} else if u.Percent > highest[i].Percent {
				highest[i] = u
			}
		}
		for _, u := range highest {
			u.Percent /= float64(count(ended, c))
			if i := place(means, u); i < 0 {
				means = append(means, u)
			} else if means[i].Percent += u.Percent; means[i].Host != u.Host {
				means[i].Host = ""
			}
		}
	}
	for i := range means { // as it is printed, so that a reader can compare it with study.Saturated
		means[i].Percent = math.Round(means[i].Percent)
	}
	slices.SortStableFunc(means, func(a, b study.Utilization) int { return cmp.Compare(b.Percent, a.Percent) })
	return slices.DeleteFunc(means, func(u study.Utilization) bool { return u.Percent == 0 })
}

// limit names the saturated resource. A disk that syncs in groups is always busy, so it counts only if nothing else does.
// overloadedAt is the first load of the curve that was too high, or "".
func limit(uses []study.Utilization, overloadedAt string) string {
	i := slices.IndexFunc(uses, func(u study.Utilization) bool { return u.Percent >= study.Saturated && u.Resource != study.Storage })
	switch {
	case i >= 0:
		return describeUse(uses[i])
	case overloadedAt != "":
		return "unknown: try loads below " + overloadedAt
	case len(uses) == 0:
		return "none: no resource has a limit"
	case uses[0].Percent >= study.Saturated:
		return describeUse(uses[0]) + ", unless its syncs grow"
	}
	return "not reached: " + describeUse(uses[0])
}

// busiest returns a text such as "processor: head 99 %, tail 50 %; disk: head 20 %".
func busiest(uses []study.Utilization) string {
	var parts []string
	for _, resource := range []study.Resource{study.Processor, study.OutgoingLink, study.IncomingLink, study.Storage} {
		var roles []string
		for _, u := range uses {
			if u.Resource == resource {
				roles = append(roles, fmt.Sprintf("%s %.0f %%", cmp.Or(u.Role, u.Host, "a host"), u.Percent))
			}
		}
		if roles != nil {
			parts = append(parts, string(resource)+": "+strings.Join(roles, ", "))
		}
	}
	return cmp.Or(strings.Join(parts, "; "), "all are idle")
}

// describeUse returns a text such as "processor of the tail c, 99 %".
func describeUse(u study.Utilization) string {
	host := cmp.Or(u.Host, "a host")
	if u.Role != "" {
		host = strings.TrimSpace("the " + u.Role + " " + u.Host)
	}
	return fmt.Sprintf("%s of %s, %.0f %%", u.Resource, host, u.Percent)
}
