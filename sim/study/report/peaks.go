package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"concord/sim/study"
)

// peaks has a row for each curve, that is, for the cells that differ only in their load.
func (r report) peaks() []string {
	if !r.capacity || !r.has(study.Requests) {
		return nil
	}
	load := r.Loads()
	rows := [][]string{{"", "peak", "at", "limit", "messages", "bytes"}, {"", "per s", "", "", "per request", "per request"}}
	var hosts, reads []string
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
		name, at := r.label(rest), "the only load"
		if load.Values != nil {
			at = load.Name + "=" + top.Label.Get(load.Name)
		}
		if r.troubles(top) == "" && r.stillRising(top, curve) {
			at += " (still rising)"
		}
		if troubles := r.troubles(top); troubles != "" {
			at += " (" + troubles + ")"
		}
		if slices.ContainsFunc(curve, isUnsafe) {
			at += " " + unsafeMark
		}
		uses := usesOf(top)
		rows = append(rows, []string{name, short(r.mean(study.Requests, top)), at, limit(uses, firstOverloaded(curve, load)),
			short(r.mean(study.MessagesPerRequest, top)), short(r.mean(study.BytesPerRequest, top))})
		hosts = append(hosts, item(strings.TrimPrefix(name+": ", ": ")+busiest(uses)))
	}
	for _, way := range r.reads(r.Cells) {
		reads = append(reads, item(way))
	}
	return []string{"The highest throughput, and what limits it:\n" + align(rows),
		"The busiest host of each role at that load:\n" + strings.Join(hosts, "\n"),
		"How each protocol reads:\n" + strings.Join(reads, "\n")}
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
