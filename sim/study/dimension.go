package study

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/portable"
	"concord/internal/setting"
)

// Dimension is a setting that varies, or the variants.
type Dimension struct {
	Name   string
	Values []string

	percent bool
}

// Numbers returns the values as numbers of one unit, or nil if they are not.
func (d Dimension) Numbers() (numbers []float64, unit string) {
	for _, v := range d.Values {
		n, u, ok := magnitude(v)
		if !ok || !compatible(u, unit) || d.Name == VariantName {
			return nil, ""
		}
		numbers, unit = append(numbers, n), max(unit, u)
	}
	if d.percent {
		unit = "%"
	}
	return numbers, unit
}

// Index returns the place of a value, however it is spelt, or -1.
func (d Dimension) Index(value string) int {
	return slices.IndexFunc(d.Values, func(v string) bool { return same(v, value) })
}

// Select returns the places of the values that a list names. A variant's name may contain commas.
func (d Dimension) Select(list string) (places []int, missing []string) {
	words := strings.Split(list, ",")
	for len(words) > 0 {
		n := len(words)
		for n > 1 && d.Index(strings.TrimSpace(strings.Join(words[:n], ","))) < 0 {
			n--
		}
		value := strings.TrimSpace(strings.Join(words[:n], ","))
		if words = words[n:]; d.Index(value) >= 0 {
			places = append(places, d.Index(value))
		} else {
			missing = append(missing, value)
		}
	}
	return places, missing
}

// magnitude splits a value such as 10, 2s or 5Mbit. Times become milliseconds, and rates Mbit.
func magnitude(text string) (n float64, unit string, ok bool) {
	if n, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64); err == nil {
		return n, "", !math.IsNaN(n) && !math.IsInf(n, 0)
	}
	if d, err := setting.ParseDuration(text); err == nil {
		return float64(d) / 1e6, "ms", true
	}
	var b Bandwidth
	err := b.UnmarshalText([]byte(text))
	return float64(b) / 125e3, "Mbit", err == nil && b > 0
}

func compatible(a, b string) bool { return a == b || a == "" || b == "" }

func same(a, b string) bool {
	m, unitA, okA := magnitude(a)
	n, unitB, okB := magnitude(b)
	return a == b || okA && okB && m == n && (unitA == unitB || n == 0)
}

// maxValues bounds the values of one dimension.
const maxValues = 1000

// dimension expands a list of values and ranges.
func dimension(of Pair) (Dimension, error) {
	d := Dimension{Name: of.Name}
	for item := range strings.SplitSeq(of.Value, ",") {
		values, err := expand(strings.TrimSpace(item))
		if err != nil && of.Name == eventsName {
			err = errors.New("timelines have no ranges or gaps: write each in full, as in '0s loss n0 10, 0s loss n0 40'")
		}
		for _, v := range values {
			if d.Index(v) >= 0 {
				err = fmt.Errorf("%s is given twice", v)
			}
			d.Values = append(d.Values, v)
		}
		if len(d.Values) > maxValues {
			err = fmt.Errorf("there are more than %d values", maxValues)
		}
		if err != nil {
			return d, fmt.Errorf("vary %s=%s: %w", of.Name, of.Value, err)
		}
	}
	return d, nil
}

// expand returns the values of a range such as 0..6 or 0s..1s/250ms. Anything else is one value.
func expand(item string) (values []string, _ error) {
	if item == "" {
		return nil, errors.New("a value is missing")
	}
	first, rest, isRange := strings.Cut(item, "..")
	if !isRange || first == "" || strings.HasSuffix(first, "/") { // the last two are paths
		return []string{item}, nil
	}
	last, by, stepped := strings.Cut(rest, "/")
	from, fromUnit, okFrom := magnitude(strings.TrimSpace(first))
	to, unit, okTo := magnitude(strings.TrimSpace(last))
	if !okFrom || !okTo || from < 0 || from > to || fromUnit != unit && from != 0 || strings.HasPrefix(rest, ".") {
		return nil, errors.New("write a rising range with the unit at both ends, such as 0..6, 0..50/10 or 150ms..2s")
	}
	numbers := spread(from, to, unit == "" && from == math.Trunc(from) && to == math.Trunc(to))
	if stepped {
		step, stepUnit, ok := magnitude(strings.TrimSpace(by))
		if !ok || step <= 0 || stepUnit != unit || (to-from)/step >= maxValues {
			return nil, fmt.Errorf("write a positive step in the range's unit, for at most %d values", maxValues)
		}
		numbers = steps(from, to, step)
	}
	for _, n := range numbers {
		if unit == "ms" {
			values = append(values, time.Duration(math.Round(n*1e6)).String())
		} else {
			values = append(values, strconv.FormatFloat(n, 'f', -1, 64)+unit)
		}
	}
	return values, nil
}

func steps(from, to, step float64) (numbers []float64) {
	for i := 0.0; from+float64(i*step) <= to+step/1e6; i++ {
		numbers = append(numbers, rounded(from+float64(i*step), 12))
	}
	return numbers
}

// spread chooses the values of a range without a step: all whole numbers of a short one, seven in equal ratios if it
// grows more than fourfold, and otherwise six at equal distances.
func spread(from, to float64, whole bool) []float64 {
	if whole && to-from <= 20 || from == to {
		return steps(from, to, 1)
	}
	numbers := steps(from, to, (to-from)/5)
	if from > 0 && to > 4*from {
		numbers = []float64{from, 0, 0, 0, 0, 0, to}
		for i := 1; i < 6; i++ {
			if numbers[i] = from * portable.Pow(to/from, float64(i)/6); !whole {
				numbers[i] = rounded(numbers[i], 2)
			}
		}
	}
	for i := 0; whole && i < len(numbers); i++ {
		numbers[i] = math.Round(numbers[i])
	}
	return slices.Compact(numbers)
}

func rounded(n float64, digits int) float64 {
	n, _ = strconv.ParseFloat(strconv.FormatFloat(n, 'g', digits, 64), 64)
	return n
}
