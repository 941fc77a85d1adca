package report

import (
	"slices"
	"strings"
	"unicode/utf8"

	"concord/sim/study"
)

// assumptions says how the inputs were read, what the model assumes, and which defaults apply.
func (r report) assumptions() section {
	var sentences []string
	cells := map[string]int{} // in which a sentence holds
	for _, c := range r.Cells {
		if e, ok := c.Setup.(study.Explained); ok {
			for _, sentence := range e.Assumptions() {
				if cells[sentence]++; cells[sentence] == 1 {
					sentences = append(sentences, sentence)
				}
			}
		}
	}
	s := section{Heading: "Inputs and assumptions"}
	for _, sentence := range sentences {
		if cells[sentence] < len(r.Cells) {
			sentence += " (In some rows.)"
		}
		s.Items = append(s.Items, sentence)
	}
	if defaults := r.defaults(); defaults != nil {
		s.Items = append(s.Items, "Defaults: "+r.label(defaults))
	}
	return s
}

// defaults has the values that nobody chose. If they differ between cells, it lists up to three.
func (r report) defaults() (all study.Pairs) {
	values := map[string][]string{}
	for _, c := range r.Cells {
		for _, p := range c.Defaults {
			if values[p.Name] == nil {
				all = append(all, p)
			}
			if !slices.Contains(values[p.Name], p.Value) {
				values[p.Name] = append(values[p.Name], p.Value)
			}
		}
	}
	for i, p := range all {
		list := values[p.Name]
		if len(list) > 3 {
			list = []string{list[0], "...", list[len(list)-1]}
		}
		all[i].Value = strings.Join(list, "|")
	}
	return all
}

// item wraps a text as an item of a list.
func item(text string) string {
	lines := []string{"-"}
	for word := range strings.FieldsSeq(study.Printable(text)) {
		if last := lines[len(lines)-1]; len(last) > 1 && utf8.RuneCountInString(last+word) >= pageWidth {
			lines = append(lines, " ")
		}
		lines[len(lines)-1] += " " + word
	}
	return strings.Join(lines, "\n")
}
