package report

import (
	"cmp"
	"slices"
	"strings"

	"concord/sim/study"
)

// severalSites tells whether a cell has clients at several sites. A report then shows the sites unasked, because a figure of
// all requests hides their differences.
func severalSites(p *study.Plan) bool {
	return slices.ContainsFunc(p.Cells, func(c *study.Cell) bool { return len(c.Sites()) > 1 })
}

// bySite returns the report whose cells are split by the site of the clients. It has only what the sites measure.
func (r report) bySite() report {
	split := report{Plan: r.BySite(), capacity: r.capacity}
	split.Table = slices.DeleteFunc(slices.Clone(r.columns()), func(q study.Quantity) bool {
		return !split.has(q.Measure) || !split.has(cmp.Or(q.PercentOf.Get("measure"), q.Measure))
	})
	return split
}

// viewFor returns the report with the cells of a plot or a published figure.
func (r report) viewFor(view interface{ NamesSite() bool }) report {
	if view.NamesSite() {
		return *r.sites
	}
	return r
}

// siteTables repeat the table with a row for each site.
func (r report) siteTables() []section {
	if !severalSites(r.Plan) || len(r.sites.Table) == 0 {
		return nil
	}
	return r.sites.splitTables("The same runs by the site of the clients")
}

// siteName is the name of the plot that repeats a plot by site.
func siteName(plot string) string { return plot + "-by-" + study.Site }

// withSites follows each plot of a measure that the sites have with the same plot by site. That plot has the sites on its
// axis, unless the user has chosen another axis or kind.
func (r report) withSites(plots []study.Plot) (all []study.Plot) {
	for _, plot := range plots {
		all = append(all, plot)
		plot.Name = siteName(cmp.Or(plot.Name, plot.Measure))
		taken := slices.ContainsFunc(plots, func(p study.Plot) bool { return p.Name == plot.Name })
		if taken || !severalSites(r.Plan) || plot.NamesSite() || r.Across(plot) != "" || !r.sites.has(plot.Measure) {
			continue
		}
		if plot.X == "" && cmp.Or(plot.Kind, "bars") == "bars" {
			if plot.Kind, plot.X = "bars", study.Site; r.Plots == nil {
				plot.Log = ""
			}
		} else {
			plot.Where = plot.Where.With(study.Pair{Name: study.Site, Value: strings.Join(r.Sites().Values, ",")})
		}
		all = append(all, plot)
	}
	return all
}
