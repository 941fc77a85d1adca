package study

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/internal/setting"
)

// Plan is a valid Study with all its cells.
type Plan struct {
	Study
	Of         *Subject
	Dimensions []Dimension
	Cells      []*Cell

	progress *progress
	affects  map[effect]bool // in any cell
}

type effect struct{ setting, protocol string }

// Cell is one combination of settings.
type Cell struct {
	// Label has its value in each dimension.
	Label Pairs
	Setup Setup
	// Defaults has the settings that matter here, and that nobody chose.
	Defaults Pairs
	// Runs has a result for each seed, or nil where it has not ended.
	Runs []*Result

	protocol string // as it is given
}

// maxCells and maxRuns bound a study, whose results stay in memory.
const maxCells, maxRuns = 10_000, 2_000_000

// Find returns the subject of a name.
func Find(name string, subjects []*Subject) (*Subject, error) {
	var names []string
	for _, s := range subjects {
		if names = append(names, s.Name); s.Name == name {
			return s, nil
		}
	}
	return nil, setting.OneOf("subject", name, names)
}

// Plan checks all of a study, without running anything. read returns a file that a setting names, unless Files has it.
func (s Study) Plan(subjects []*Subject, read func(name string) (string, error)) (*Plan, error) {
	subject, err := Find(s.Subject, subjects)
	if err != nil {
		return nil, err
	}
	p := &Plan{Study: s, Of: subject, progress: &progress{underWay: map[int]float64{}}, affects: map[effect]bool{}}
	variants, err := p.variants()
	if err != nil {
		return nil, err
	}
	labels, err := p.combine()
	if err != nil {
		return nil, err
	}
	p.Files = maps.Clone(s.Files)
	if err := p.fill(labels, variants, read); err != nil {
		return nil, err
	}
	err = p.checkViews()
	p.listPercentiles()
	return p, err
}

// fill makes the cells, and refuses a setting that matters in none of those that have it.
func (p *Plan) fill(labels []Pairs, variants map[string]Pairs, read func(name string) (string, error)) error {
	var doubts []NoEffect
	matters := map[string]bool{}
	for _, label := range labels {
		values := p.Settings.With(variants[label.Get(VariantName)]...).With(label.Without(VariantName)...)
		setup, idle, err := p.Of.setup(values, func(name string) (string, error) { return p.file(name, read) })
		if err != nil && len(label) > 0 {
			return fmt.Errorf("with %v: %w", label, err)
		} else if err != nil {
			return err
		}
		c := &Cell{label, setup, p.Of.defaults(setup, values), make([]*Result, p.Seeds), values.Get(ProtocolName)}
		p.Cells = append(p.Cells, c)
		for _, e := range idle {
			doubts, values = append(doubts, e), values.Without(e.Setting)
		}
		for _, v := range values {
			matters[v.Name], p.affects[effect{v.Name, c.protocol}] = true, true
		}
	}
	if i := slices.IndexFunc(doubts, func(e NoEffect) bool { return !matters[e.Setting] }); i >= 0 {
		return doubts[i]
	}
	return nil
}

// file keeps what it reads in Files, so that the study can be repeated without it.
func (p *Plan) file(name string, read func(name string) (string, error)) (string, error) {
	if text, ok := p.Files[name]; ok {
		return text, nil
	}
	text, err := read(name)
	if p.Files == nil {
		p.Files = map[string]string{}
	}
	p.Files[name] = text
	return text, err
}

// variants returns the settings of each variant, and refuses those that would have no effect.
func (p *Plan) variants() (map[string]Pairs, error) {
	all, replaced := map[string]Pairs{}, map[string]int{}
	var settings Pairs
	for _, v := range p.Variants {
		if _, twice := all[v.Name]; twice || strings.TrimSpace(v.Name) != v.Name || v.Name == "" {
			return nil, fmt.Errorf("variant %q: each variant needs a name of its own", v.Name)
		}
		if v.Set != nil && v.Add != nil {
			return nil, fmt.Errorf("variant %q has both set and add: choose one", v.Name)
		}
		if settings = settings.With(v.Add...); v.Add == nil {
			settings = v.Set
		}
		all[v.Name] = settings
		for _, s := range settings {
			if p.Vary.Has(s.Name) {
				return nil, fmt.Errorf("%s is both varied and set by variant %q: choose one", s.Name, v.Name)
			}
			if replaced[s.Name]++; replaced[s.Name] == len(p.Variants) && p.Settings.Has(s.Name) {
				return nil, NoEffect{s.Name, "a variant that does not replace it"}
			}
		}
	}
	return all, nil
}

// combine finds the dimensions, and returns all combinations of their values.
func (p *Plan) combine() ([]Pairs, error) {
	for _, v := range p.Vary {
		d, err := dimension(v)
		if p.Settings.Has(v.Name) {
			err = fmt.Errorf("%s is both fixed and varied: choose one", v.Name)
		}
		if err = errors.Join(err, p.Of.CheckName(v.Name)); err != nil {
			return nil, err
		}
		d.percent = p.Of.IsPercent(d.Name)
		p.Dimensions = append(p.Dimensions, d)
	}
	if len(p.Variants) > 0 {
		d := Dimension{Name: VariantName}
		for _, v := range p.Variants {
			d.Values = append(d.Values, v.Name)
		}
		p.Dimensions = append(p.Dimensions, d)
	}
	labels := []Pairs{nil}
	for _, d := range p.Dimensions {
		if len(labels)*len(d.Values) > maxCells {
			return nil, fmt.Errorf("there are more than %d combinations: vary less", maxCells)
		}
		var longer []Pairs
		for _, label := range labels {
			for _, v := range d.Values {
				longer = append(longer, label.With(Pair{d.Name, v}))
			}
		}
		labels = longer
	}
	if most := maxRuns / len(labels); p.Seeds < 1 || p.Seeds > most {
		return nil, fmt.Errorf("seeds must be 1 to %d, not %d", most, p.Seeds)
	}
	if p.Parallel < 0 || p.From+uint64(p.Seeds-1) < p.From {
		return nil, errors.New("parallel must not be negative, and the last seed must be below 2^64")
	}
	return labels, nil
}

// Dimension returns the dimension of a name, which has no values if there is none.
func (p *Plan) Dimension(name string) Dimension {
	if i := slices.IndexFunc(p.Dimensions, func(d Dimension) bool { return d.Name == name }); i >= 0 {
		return p.Dimensions[i]
	}
	return Dimension{Name: name}
}

// Select returns the cells that have one of the listed values in each named dimension.
func (p *Plan) Select(where Pairs) []*Cell {
	cells := slices.Clone(p.Cells)
	for _, w := range where {
		d := p.Dimension(w.Name)
		places, _ := d.Select(w.Value)
		cells = slices.DeleteFunc(cells, func(c *Cell) bool {
			return !slices.Contains(places, slices.Index(d.Values, c.Label.Get(w.Name)))
		})
	}
	return cells
}

// Twins returns the groups of cells whose runs were the same for each seed. It leaves out the repetitions of a baseline
// along a setting that only other protocols have.
func (p *Plan) Twins() (groups [][]*Cell) {
	places := map[string]int{}
	for _, c := range p.Cells {
		if slices.Contains(c.Runs, nil) || p.repeatsBaseline(c) {
			continue
		}
		var hashes strings.Builder
		for _, r := range c.Runs {
			hashes.WriteString(r.Hash)
		}
		for _, m := range p.Of.Measures {
			if m.Own { // no hash has them
				fmt.Fprint(&hashes, c.Values(m.Name))
			}
		}
		i, ok := places[hashes.String()]
		if !ok {
			i, groups = len(groups), append(groups, nil)
			places[hashes.String()] = i
		}
		groups[i] = append(groups[i], c)
	}
	return slices.DeleteFunc(groups, func(g []*Cell) bool { return len(g) < 2 })
}

func (p *Plan) repeatsBaseline(c *Cell) bool {
	return slices.ContainsFunc(p.Dimensions, func(d Dimension) bool {
		return p.Vary.Has(d.Name) && !p.affects[effect{d.Name, c.protocol}] && c.Label.Get(d.Name) != d.Values[0]
	})
}
