package report

import (
	"cmp"
	"fmt"
	"image/color"
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"

	"concord/sim/study"
)

func style(size vg.Length) text.Style {
	return text.Style{Color: color.Black, Handler: plot.DefaultTextHandler,
		Font: font.Font{Typeface: "Liberation", Variant: "Sans", Size: size}}
}

// compact names the font once. On a system without Liberation, another font is scaled to the same widths.
var compact = strings.NewReplacer("\n\t", " ",
	"font-family:Liberation Sans;font-variant:normal;font-weight:normal;font-style:normal;", "",
	"<svg ", `<svg style="font-family:Liberation Sans,Arial,sans-serif;font-size-adjust:ch-width 0.556" `)

// svg lays out the title, the plot and the legend.
func (c *chart) svg() string {
	const margin, plotWidth, line, footLine = 10, 500, 14, 12
	p := c.plot()
	legend, legendWidth := plot.NewLegend(), vg.Length(0)
	legend.TextStyle, legend.Top, legend.Left = style(10), true, true
	legend.Padding, legend.YPosition = 3, draw.PosCenter
	entries := c.legend()
	for _, e := range entries {
		legend.Add(" "+study.Printable(e.name), e)
		legendWidth = max(legendWidth, legend.TextStyle.Width(e.name)*1.05+50)
	}
	width, height := plotWidth+legendWidth, max(290, line*vg.Length(len(entries)+1))
	if c.kind == "bars" {
		height = max(60+vg.Length(len(c.x.names)*(12+12*len(c.curves))), line*vg.Length(len(entries)+1))
		names := vg.Length(300) // a list of events can be longer than the usual room
		for _, name := range c.x.names {
			names = max(names, style(10).Width(name))
		}
		width += names - 200
	}
	title, method := wrap(c.title, style(13), width), wrap(clip(c.method, 900), style(9), width)
	head := style(13).Height(title) + style(9).Height(method) + line
	footer, above := lines(append([]string{c.cutOff(), c.verdict}, c.cautions...), width), vg.Length(laneHeight*len(c.lanes))
	alarming := len(footer)
	footer = append(footer, lines(c.footnotes, width)...)
	foot := footLine * vg.Length(len(footer))
	canvas := vgsvg.New(width+2*margin, height+head+above+foot+2*margin)
	page := draw.New(canvas)
	page.SetColor(color.White)
	page.Fill(page.Rectangle.Path())
	page = draw.Crop(page, margin, -margin, margin, -margin)
	page.FillText(style(13), vg.Point{X: margin, Y: page.Max.Y - style(13).Height(title)}, title)
	page.FillText(style(9), vg.Point{X: margin, Y: page.Max.Y - head + line - 3}, method)
	for i, words := range footer {
		note := style(9)
		if c.unsafe && i < alarming {
			note.Color = alarm
		}
		page.FillText(note, vg.Point{X: margin, Y: margin + foot - footLine*vg.Length(i+1) - 3}, words)
	}
	drawPlot(p, draw.Crop(page, 0, -legendWidth, foot, -head-above))
	legend.Draw(draw.Crop(page, width-legendWidth+18, 0, 0, -head-above))
	var b strings.Builder
	_, _ = canvas.WriteTo(&b) // into memory
	return compact.Replace(b.String())
}

// lines wraps the paragraphs below a plot.
func lines(paragraphs []string, width vg.Length) (all []string) {
	for _, words := range paragraphs {
		if words != "" {
			all = append(all, strings.Split(wrap(words, style(9), width), "\n")...)
		}
	}
	return all
}

// cutOff names the peaks beyond the y axis, because they lie on its edge.
func (c *chart) cutOff() string {
	var peaks []string
	for _, curve := range c.curves {
		if c.y.upTo == 0 || curve.points == nil {
			continue
		}
		peak := slices.MaxFunc(curve.points, func(a, b point) int { return cmp.Compare(a.Value, b.Value) })
		if peak.Value > c.y.upTo {
			peaks = append(peaks, cmp.Or(curve.name, "the curve")+" reaches "+short(peak.Value))
		}
	}
	if peaks == nil {
		return ""
	}
	return fmt.Sprintf("Cut off at %s: %s.", short(c.y.upTo), strings.Join(peaks, "; "))
}

// drawPlot draws the label of a logarithmic y axis itself. The library would shrink the plot to make room for it.
func drawPlot(p *plot.Plot, on draw.Canvas) {
	label, upright := p.Y.Label.Text, style(11)
	if _, log := p.Y.Scale.(plot.LogScale); !log {
		p.Draw(on)
		return
	}
	p.Y.Label.Text, upright.Rotation, upright.XAlign, upright.YAlign = " ", math.Pi/2, draw.XCenter, draw.YTop
	p.Draw(on)
	on.FillText(upright, vg.Point{X: on.Min.X, Y: on.Center().Y + 16}, label)
}

func wrap(words string, s text.Style, width vg.Length) string {
	lines := []string{""}
	for word := range strings.FieldsSeq(study.Printable(words)) {
		if last := &lines[len(lines)-1]; *last == "" || s.Width(*last+" "+word) <= width*0.96 {
			*last = strings.TrimSpace(*last + " " + word)
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}

// plot makes the axes, with room for all values and intervals.
func (c *chart) plot() *plot.Plot {
	p := plot.New()
	var xs, ys []float64
	for _, curve := range c.curves {
		for _, at := range curve.points {
			if xs, ys = append(xs, at.x), append(ys, at.Value, at.Low, at.High); at.across != nil {
				xs = append(xs, 0)
			}
		}
	}
	for _, m := range c.marks {
		if ys = append(ys, m.y); c.kind == "lines" && c.x.ticks == nil { // x is a measure
			xs = append(xs, m.x)
		}
	}
	grid := plotter.NewGrid()
	grid.Vertical.Color, grid.Horizontal.Color = color.Gray{Y: 225}, color.Gray{Y: 225}
	x, y := &p.X, &p.Y
	if c.kind == "bars" {
		x, y, grid.Horizontal.Color = y, x, nil
	}
	c.x.apply(x, xs, 0.04)
	// A view that shrinks from 1,000 members to 990 would look flat on an axis from 0.
	if ys = slices.DeleteFunc(ys, math.IsNaN); c.lanes == nil || c.y.upTo > 0 || len(ys) == 0 || slices.Min(ys) < 0.8*slices.Max(ys) {
		ys = append(ys, c.y.origin)
	}
	c.y.apply(y, ys, 0.1)
	switch c.kind {
	case "bars":
		x.Min, x.Max, x.Scale = -0.5, float64(len(c.x.names))-0.5, plot.InvertedScale{Normalizer: plot.LinearScale{}}
	case "cdf":
		y.Max = 102
	}
	p.Add(grid, c)
	return p
}

// apply sets up an axis for some values, with a share of its length to spare.
func (a axis) apply(to *plot.Axis, values []float64, spare float64) {
	to.Label.Text, to.Label.TextStyle.Font, to.Tick.Label.Font = study.Printable(a.label), style(11).Font, style(10).Font
	to.Padding, to.Label.Padding = 0, 4
	values = slices.DeleteFunc(values, func(v float64) bool {
		return math.IsNaN(v) || math.IsInf(v, 0) || a.log && v <= 0
	})
	if len(values) == 0 {
		values = []float64{1}
	}
	most := cmp.Or(a.upTo, slices.Max(values))
	least := min(most, slices.Min(values))
	if a.log {
		room := max(math.Pow(most/least, spare), 1.1)
		to.Scale, to.Min, to.Max = plot.LogScale{}, least/room, most*room
	} else {
		room := (most - least) * spare
		if room == 0 {
			room = max(math.Abs(most)/10, 1)
		}
		if to.Min, to.Max = least-room, most+room; least == 0 && a.ticks == nil {
			to.Min = 0
		}
	}
	to.Max = cmp.Or(a.upTo, to.Max)
	to.Tick.Marker = plot.ConstantTicks(a.labels(to))
}

// labels returns the ticks, without those whose labels would touch.
func (a axis) labels(on *plot.Axis) (ticks []plot.Tick) {
	for i, name := range a.names {
		ticks = append(ticks, plot.Tick{Value: a.ticks[i], Label: study.Printable(name)})
	}
	if a.names != nil {
		return ticks
	}
	places := slices.Sorted(slices.Values(a.ticks))
	if a.ticks == nil || len(a.ticks) > 12 {
		places = roundNumbers(on.Min, on.Max, a.log)
	}
	last := -1.0
	for _, v := range places {
		rounded, _ := strconv.ParseFloat(exact(v), 64)
		label := strconv.FormatFloat(rounded, 'f', -1, 64)
		if half := 0.005 + 0.007*float64(len(label)); v >= on.Min && v <= on.Max && on.Norm(v)-half > last {
			ticks, last = append(ticks, plot.Tick{Value: v, Label: label}), on.Norm(v)+half
		}
	}
	return ticks
}

// roundNumbers returns multiples of 1, 2 or 5 times a power of ten that cover a range.
func roundNumbers(least, most float64, log bool) (numbers []float64) {
	if log && most > 4*least {
		for power := math.Pow(10, math.Floor(math.Log10(least))); power <= most; power *= 10 {
			if numbers = append(numbers, power); most < 1000*least {
				numbers = append(numbers, 2*power, 5*power)
			}
		}
		return numbers
	}
	step := math.Pow(10, math.Floor(math.Log10((most-least)/4)))
	for _, times := range []float64{5, 2} {
		if (most-least)/(step*times) >= 4 {
			step *= times
			break
		}
	}
	for i := int64(math.Ceil(least / step)); float64(i)*step <= most && len(numbers) < 20; i++ {
		numbers = append(numbers, float64(i)*step)
	}
	return numbers
}
