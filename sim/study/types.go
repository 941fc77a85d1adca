package study

import (
	"maps"
	"slices"
	"strings"
)

// A measure with this suffix, such as bytes-by-type, stands for one measure for each type of message, such as
// bytes.accept. Only the runs show which types there are.
const byType = "-by-type"

// ByType returns the measures of a subject that counts its messages by type. They have the units of messages and bytes.
func ByType(messages, bytes string) []Measure {
	return []Measure{
		{Name: "messages" + byType, Unit: messages, About: "messages, with a column for each type; messages.TYPE is one column"},
		{Name: "bytes" + byType, Unit: bytes, About: "bytes, with a column for each type; bytes.TYPE is one column"},
	}
}

// OfType returns the name in Result.Values of the part of messages or bytes that one type of message has.
func OfType(measure, messageType string) string { return measure + "." + messageType }

// settleTypes is called when the runs have ended. It gives a run the value 0 for each type that only other runs have sent,
// and replaces the columns and plots by type with those of the types.
func (p *Plan) settleTypes() {
	var runs []*Result
	sent := map[string]bool{}
	for _, c := range p.Cells {
		for _, r := range c.Runs {
			if r == nil {
				continue
			}
			runs = append(runs, r)
			for name := range r.Values {
				if _, _, percentile := p.Of.percentileOf(name); strings.Contains(name, ".") && !percentile {
					sent[name] = true
				}
			}
		}
	}
	names := slices.Sorted(maps.Keys(sent))
	for _, name := range names {
		whole, _, _ := strings.Cut(name, ".")
		for _, r := range runs {
			if _, counted := r.Values[whole]; counted {
				r.Values[name] += 0
			}
		}
	}
	subject := *p.Of
	subject.Measures, p.Of = slices.Clone(subject.Measures), &subject
	var table []Quantity
	for _, q := range p.Table {
		for _, q.Measure = range subject.expand(q.Measure, names) {
			table = append(table, q)
		}
	}
	var plots []Plot
	for _, plot := range p.Plots {
		for _, name := range subject.expand(plot.Measure, names) {
			one := plot
			if _, messageType, _ := strings.Cut(name, "."); name != plot.Measure && plot.Name != "" {
				one.Name = OfType(plot.Name, messageType)
			}
			one.Measure = name
			plots = append(plots, one)
		}
	}
	p.Table, p.Plots = table, plots
}

// expand returns the measures that a name stands for, and adds them to the subject, so that the CSV file has them.
func (s *Subject) expand(name string, sent []string) (names []string) {
	for _, one := range sent {
		if whole, _, _ := strings.Cut(one, "."); one == name || whole+byType == name {
			if names = append(names, one); !slices.ContainsFunc(s.Measures, func(m Measure) bool { return m.Name == one }) {
				m, _ := s.Measure(one)
				s.Measures = append(s.Measures, m)
			}
		}
	}
	if names == nil {
		return []string{name}
	}
	return names
}
