package study

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"

	"concord/internal/setting"
	"concord/sim/study/stats"
)

// errGone is the error of a view whose cells another Effort has.
var errGone = errors.New("its cells are not in this study")

// checkViews checks the table, the plots and the published figures, and removes those whose cells are gone.
func (p *Plan) checkViews() (err error) {
	if p.Table, err = keep("table", p.Table, p.checkQuantity); err != nil {
		return err
	}
	bySite := p.BySite()
	planOf := func(view interface{ NamesSite() bool }) *Plan {
		return map[bool]*Plan{false: p, true: bySite}[view.NamesSite()]
	}
	p.Published, err = keep("published", p.Published, func(f *Published) error { return planOf(f).checkPublished(f) })
	if err != nil {
		return err
	}
	names := map[string]bool{}
	p.Plots, err = keep("plots", p.Plots, func(plot *Plot) error {
		name := cmp.Or(plot.Name, plot.Measure)
		if err := planOf(plot).checkPlot(plot); err != nil {
			return err
		}
		if names[name] || !fileName.MatchString(name) {
			return fmt.Errorf("name %q: each plot needs a name of its own, of letters, digits and hyphens", name)
		}
		names[name] = true
		return nil
	})
	return err
}

var fileName = regexp.MustCompile(`^[\pL\d][\pL\d_.-]{0,99}$`)

func keep[T any](key string, all []T, check func(*T) error) (kept []T, _ error) {
	for i, one := range all {
		if err := check(&one); err == nil {
			kept = append(kept, one)
		} else if !errors.Is(err, errGone) {
			return nil, fmt.Errorf("%s, item %d: %w", key, i+1, err)
		}
	}
	return kept, nil
}

// Measure returns the measure of a name.
func (s *Subject) Measure(name string) (Measure, error) {
	var names []string
	whole, messageType, _ := strings.Cut(name, ".")
	for _, m := range s.Measures {
		if names = append(names, m.Name); m.Name == name {
			return m, nil
		} else if messageType != "" && m.Name == whole+byType {
			return Measure{Name: name, Unit: m.Unit, About: whole + " of the type " + messageType, Appended: true}, nil
		}
	}
	if of, _, ok := s.percentileOf(name); ok {
		about := "percentile " + name[len(of.Name+"-p"):] + " of the latencies whose mean is " + of.Name
		return Measure{Name: name, Unit: of.Unit, About: about, Appended: true, OfCapacity: of.OfCapacity}, nil
	}
	return Measure{}, setting.OneOf("measure", name, names)
}

func (p *Plan) checkQuantity(q *Quantity) error {
	for _, name := range []string{q.Measure, cmp.Or(q.PercentOf.Get("measure"), q.Measure)} {
		if _, err := p.Of.Measure(name); err != nil {
			return err
		}
	}
	if _, ok := stats.Rank(q.Statistic); !ok && q.Statistic != "" {
		known := []string{"mean", "median", "min", "max", "sum", "p99", "share"}
		if err := setting.OneOf("statistic", q.Statistic, known); err != nil {
			return err
		}
	}
	other := q.PercentOf.Without("measure")
	if err := p.checkWhere(&other); err != nil {
		return err
	}
	for _, w := range other {
		if p.Dimension(w.Name).Index(w.Value) < 0 {
			return fmt.Errorf("percent-of needs one value of %s, not %s", w.Name, w.Value)
		}
	}
	return nil
}

// checkWhere also removes the values that are gone.
func (p *Plan) checkWhere(where *Pairs) error {
	for _, w := range *where {
		if err := p.checkDimension(w.Name); err != nil {
			return err
		}
		d := p.Dimension(w.Name)
		places, missing := d.Select(w.Value)
		for _, value := range missing {
			if !p.elsewhere(Pair{w.Name, value}) {
				return setting.OneOf("value of "+w.Name, value, d.Values)
			}
		}
		if len(places) == 0 {
			return errGone
		}
		left := d.Values[places[0]]
		for _, i := range places[1:] {
			left += "," + d.Values[i]
		}
		*where = where.With(Pair{w.Name, left})
	}
	return nil
}

func (p *Plan) checkDimension(name string) error {
	var names []string
	for _, d := range p.Dimensions {
		names = append(names, d.Name)
	}
	if name == Site && p.Sites().Values == nil {
		return errors.New("no client has a site: that needs requests, a CSV file as latency, and client-regions other than leader")
	}
	return setting.OneOf("varied setting", name, names)
}

func (p *Plan) checkPublished(f *Published) error {
	if f.Source == "" || math.IsNaN(f.Value) || math.IsInf(f.Value, 0) {
		return errors.New("a published figure needs a value and its source")
	}
	if f.Runs < 0 {
		return errors.New("runs must be positive")
	}
	return cmp.Or(setting.OneOf("bound", cmp.Or(f.Bound, "over"), []string{"over", "under"}),
		p.checkQuantity(&f.Quantity), p.checkWhere(&f.Where))
}

func (p *Plan) checkPlot(plot *Plot) error {
	err := cmp.Or(setting.OneOf("kind", cmp.Or(plot.Kind, "bars"), []string{"lines", "bars", "cdf", "series"}),
		setting.OneOf("log", cmp.Or(plot.Log, "x"), []string{"x", "y", "xy"}),
		p.checkQuantity(&plot.Quantity), p.checkWhere(&plot.Where))
	if plot.X != "" && p.Across(*plot) == "" {
		if unknown := p.checkDimension(plot.X); plot.X == Site {
			err = cmp.Or(err, unknown)
		} else if unknown != nil {
			err = cmp.Or(err, fmt.Errorf("%w; x may also be a measure", unknown))
		}
	}
	if err != nil {
		return err
	}
	m, _ := p.Of.Measure(plot.Measure)
	kind, x := p.Shape(*plot)
	switch numbers, _ := x.Numbers(); {
	case kind == "series" && !m.OverTime:
		return fmt.Errorf("%s is not measured over time: choose another kind than series", m.Name)
	case p.Across(*plot) != "" && kind != "lines":
		return errors.New("a measure as x needs the kind lines")
	case kind == "lines" && numbers == nil && p.Across(*plot) == "":
		return errors.New("lines need a varied setting with numbers as x: choose bars")
	case kind == "cdf" && plot.Statistic != "":
		return errors.New("a cdf shows all values: leave out the statistic")
	case (kind == "cdf" || kind == "series") && (plot.X != "" || plot.PercentOf != nil):
		return fmt.Errorf("a %s has neither x nor percent-of", kind)
	case kind != "cdf" && kind != "series" && plot.UpTo != 0, !(plot.UpTo >= 0) || math.IsInf(plot.UpTo, 0):
		return errors.New("up-to must be a positive number, and is only for a cdf or a series")
	}
	return nil
}

// Across returns the measure on the horizontal axis of a plot, or "" if that axis is a dimension.
func (p *Plan) Across(plot Plot) string {
	if _, err := p.Of.Measure(plot.X); err != nil || p.Dimension(plot.X).Values != nil {
		return ""
	}
	return plot.X
}

// Shape returns the kind of a plot, and the dimension along which it goes. If a measure is the horizontal axis, a line
// goes along the load, or else along the first dimension with numbers.
func (p *Plan) Shape(plot Plot) (kind string, x Dimension) {
	if p.Across(plot) != "" {
		for _, d := range append([]Dimension{p.Loads()}, p.Dimensions...) {
			if numbers, _ := d.Numbers(); numbers != nil && x.Name == "" && d.Index(plot.Where.Get(d.Name)) < 0 {
				x = d
			}
		}
		return cmp.Or(plot.Kind, "lines"), x
	}
	x = p.Dimension(plot.X)
	for _, d := range p.Dimensions {
		if x.Name == "" && d.Index(plot.Where.Get(d.Name)) < 0 {
			x = d
		}
	}
	kind = "bars"
	if numbers, _ := x.Numbers(); numbers != nil {
		kind = "lines"
	}
	if m, _ := p.Of.Measure(plot.Measure); m.OverTime && plot.X == "" {
		kind = "series"
	}
	return cmp.Or(plot.Kind, kind), x
}
