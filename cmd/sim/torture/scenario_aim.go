package torture

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// never is the time of something that did not happen, and the bound of an aim that only measures.
var never = math.Inf(1)

// aim is something that a scenario measures, and the most that Concord may show.
type aim struct {
	what, format string
	most         float64
	// If a Consul is in the run and the factor is set, the bound is factor * Consul's median + slack instead.
	factor, slack float64
}

type figure struct {
	aim
	value float64
}

func seconds(what string, most float64) aim { return aim{what: what, format: "%.2f s", most: most} }
func count(what string, most float64) aim   { return aim{what: what, format: "%.0f", most: most} }

func (a aim) orConsul(factor, slack float64) aim {
	a.factor, a.slack = factor, slack
	return a
}

func (a aim) show(value float64) string {
	if value == never {
		return "fails"
	}
	return fmt.Sprintf(a.format, value)
}

// bound returns the most that Concord may show beside Consul's values, and a text that says so.
func (a aim) bound(consul []float64) (most float64, text string) {
	if a.most == never {
		return never, ""
	}
	slices.Sort(consul)
	if a.factor == 0 || len(consul) == 0 || consul[len(consul)/2] == never {
		return a.most, "≤ " + a.show(a.most)
	}
	most, text = a.factor*consul[len(consul)/2]+a.slack, "Consul's"
	if a.factor != 1 {
		text = fmt.Sprintf("%v × %s", a.factor, text)
	}
	if a.slack != 0 {
		text += " + " + a.show(a.slack)
	}
	return most, fmt.Sprintf("≤ %s (%s)", a.show(most), text)
}

func describe(figures []figure) string {
	var parts []string
	for _, f := range figures {
		parts = append(parts, f.what+": "+f.show(f.value))
	}
	return strings.Join(parts, "; ")
}
