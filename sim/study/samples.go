package study

import (
	"math"
	"slices"
	"strings"

	"concord/sim/study/stats"
)

// keptSamples is how many quantiles stand for the samples of a run in a cdf.
const keptSamples = 1000

// Percentile returns the least of some sorted samples up to which a share of the samples lies, or Never if there is none.
func Percentile(sorted []float64, share float64) float64 {
	if len(sorted) == 0 {
		return Never
	}
	const rounding = 1e-6
	return sorted[max(1, int(math.Ceil(float64(share*float64(len(sorted)))-rounding)))-1]
}

// percentileOf splits a name such as commit-p99.9 into a Sampled measure and a share.
func (s *Subject) percentileOf(name string) (of Measure, share float64, ok bool) {
	for _, m := range s.Measures {
		if percent, has := strings.CutPrefix(name, m.Name+"-p"); has && m.Sampled {
			share, ok = stats.Rank("p" + percent)
			return m, share, ok
		}
	}
	return of, 0, false
}

// Asked returns the measures that the table, the plots and the published figures name.
func (p *Plan) Asked() (names []string) {
	quantities := slices.Clone(p.Table)
	for _, plot := range p.Plots {
		quantities = append(quantities, plot.Quantity, Quantity{Measure: p.Across(plot)})
	}
	for _, f := range p.Published {
		quantities = append(quantities, f.Quantity)
	}
	for _, q := range quantities {
		names = append(names, q.Measure, q.PercentOf.Get("measure"))
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

// listPercentiles adds the percentiles that the study asks for to the subject's measures.
func (p *Plan) listPercentiles() {
	subject := *p.Of
	subject.Measures, p.Of = slices.Clone(subject.Measures), &subject
	for _, name := range p.Asked() {
		_, _, percentile := subject.percentileOf(name)
		if percentile && !slices.ContainsFunc(subject.Measures, func(m Measure) bool { return m.Name == name }) {
			m, _ := subject.Measure(name)
			subject.Measures = append(subject.Measures, m)
		}
	}
}

// digest takes the percentiles from the samples of a run. It then keeps only the samples that a cdf needs, because all
// results stay in memory.
func (p *Plan) digest(r *Result) {
	for _, m := range p.Of.Measures {
		of, share, ok := p.Of.percentileOf(m.Name)
		if sorted, sampled := r.Samples[of.Name]; ok && sampled {
			r.Values[m.Name] = Percentile(sorted, share)
		} else if ok && slices.Contains(r.Unbounded, of.Name) && !slices.Contains(r.Unbounded, m.Name) {
			r.Unbounded = append(r.Unbounded, m.Name)
		}
	}
	all := r.Samples
	r.Samples = nil
	for _, plot := range p.Plots {
		if sorted := all[plot.Measure]; plot.Kind == "cdf" && len(sorted) > 0 {
			if r.Samples == nil {
				r.Samples = map[string][]float64{}
			}
			r.Samples[plot.Measure] = quantiles(sorted)
		}
	}
	for _, site := range r.Sites {
		p.digest(site)
	}
}

func quantiles(sorted []float64) []float64 {
	kept := make([]float64, min(len(sorted), keptSamples))
	for i := range kept {
		kept[i] = Percentile(sorted, float64(i+1)/float64(len(kept)))
	}
	return kept
}
