package study

import (
	"slices"
)

// Site is the dimension that splits the requests of each run by the region of their client. Only views have it.
const Site = "site"

// Sited is a Setup whose clients may have sites.
type Sited interface {
	// Sites returns the names in Result.Sites, in their order.
	Sites() []string
}

// Sites returns the dimension Site, which has no values if no client has a site.
func (p *Plan) Sites() Dimension {
	d := Dimension{Name: Site}
	for _, c := range p.Cells {
		for _, site := range c.Sites() {
			if !slices.Contains(d.Values, site) {
				d.Values = append(d.Values, site)
			}
		}
	}
	return d
}

// Sites returns those of the cell's clients.
func (c *Cell) Sites() []string {
	if s, ok := c.Setup.(Sited); ok {
		return s.Sites()
	}
	return nil
}

// BySite returns the plan with Site as its last dimension. A cell has no runs at a site without clients.
func (p *Plan) BySite() *Plan {
	d := p.Sites()
	if d.Values == nil {
		return p
	}
	return p.Split(d, func(run *Result, site string) *Result {
		at := run.Sites[site]
		if at == nil {
			return nil
		}
		return &Result{Values: at.Values, Samples: at.Samples, Unbounded: at.Unbounded, Drawn: run.Drawn, Hash: run.Hash,
			Checked: run.Checked, Violation: run.Violation, Troubles: run.Troubles}
	})
}

// Split returns the plan with a further dimension. part returns what a run has for a value of that dimension, or nil.
func (p *Plan) Split(d Dimension, part func(run *Result, value string) *Result) *Plan {
	split := *p
	split.Dimensions, split.Cells = slices.Concat(p.Dimensions, []Dimension{d}), nil
	for _, c := range p.Cells {
		for _, value := range d.Values {
			runs := make([]*Result, len(c.Runs))
			for i, run := range c.Runs {
				if run != nil {
					runs[i] = part(run, value)
				}
			}
			split.Cells = append(split.Cells, &Cell{Label: c.Label.With(Pair{d.Name, value}), Setup: c.Setup, Runs: runs,
				protocol: c.protocol})
		}
	}
	return &split
}

// NamesSite tells whether the plot needs the plan by site.
func (p Plot) NamesSite() bool { return p.X == Site || p.Where.Has(Site) || p.PercentOf.Has(Site) }

// NamesSite tells whether the figure is that of a site.
func (f Published) NamesSite() bool { return f.Where.Has(Site) }
