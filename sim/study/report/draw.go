package report

import (
	"cmp"
	"fmt"
	"image/color"
	"math"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"concord/sim/study"
)

// colors are Okabe and Ito's, which colour-blind readers can tell apart.
var colors = []color.NRGBA{{0, 114, 178, 255}, {213, 94, 0, 255}, {0, 158, 115, 255}, {204, 121, 167, 255},
	{86, 180, 233, 255}, {230, 159, 0, 255}, {110, 110, 110, 255}}

// pen is the look of a curve, and its entry in the legend.
type pen struct {
	name  string
	line  draw.LineStyle
	glyph draw.GlyphStyle
}

func curvePen(i int) pen {
	ink := colors[i%len(colors)]
	dashes := [][]vg.Length{nil, {6, 3}, {2, 2}}[i/len(colors)%3]
	return pen{line: draw.LineStyle{Color: ink, Width: 1.5, Dashes: dashes},
		glyph: draw.GlyphStyle{Color: ink, Radius: 2.5, Shape: draw.CircleGlyph{}}}
}

// pen returns that of a curve. A measurement on sockets is dashed, in the colour of its prediction.
func (c *chart) pen(i int) pen {
	if name := c.curves[i].prediction; name != nil {
		if k := slices.IndexFunc(c.curves, func(s *curve) bool { return s.name == *name }); k >= 0 && c.kind == "lines" {
			p := c.pen(k)
			p.line.Dashes, p.glyph.Shape, p.glyph.Radius = []vg.Length{3, 3}, draw.RingGlyph{}, 3.2
			return p
		}
	}
	for _, earlier := range c.curves[:i] {
		if earlier.prediction != nil && c.kind == "lines" {
			i--
		}
	}
	return curvePen(i)
}

var (
	publishedPoint = pen{name: "published",
		glyph: draw.GlyphStyle{Color: color.Black, Radius: 3.5, Shape: cross{}}}
	publishedLevel = pen{name: "published",
		line: draw.LineStyle{Color: color.Black, Width: 1, Dashes: []vg.Length{4, 3}}}
	censoredPoint = pen{name: "k/n: k of n runs censored",
		glyph: draw.GlyphStyle{Color: color.Black, Radius: 4, Shape: draw.PyramidGlyph{}}}
	unsafePoint   = pen{name: unsafeMark, glyph: draw.GlyphStyle{Color: alarm, Radius: 7, Shape: draw.SquareGlyph{}}}
	troubledPoint = pen{name: "marked: see below",
		glyph: draw.GlyphStyle{Color: color.Black, Radius: 5.5, Shape: draw.RingGlyph{}}}
	overloadedPoint = pen{name: "overloaded: no finite latency",
		glyph: draw.GlyphStyle{Color: color.Black, Radius: 4, Shape: draw.TriangleGlyph{}}}
	alarm = color.NRGBA{190, 0, 0, 255}
)

// cross is bolder than the library's.
type cross struct{}

func (cross) DrawGlyph(on *draw.Canvas, s draw.GlyphStyle, at vg.Point) {
	up, down := vg.Point{X: s.Radius, Y: s.Radius}, vg.Point{X: s.Radius, Y: -s.Radius}
	on.StrokeLines(draw.LineStyle{Color: s.Color, Width: 1.8},
		[]vg.Point{at.Sub(up), at.Add(up)}, []vg.Point{at.Sub(down), at.Add(down)})
}

// Thumbnail draws the pen in the legend.
func (p pen) Thumbnail(on *draw.Canvas) {
	if p.line.Width > 0 {
		on.StrokeLine2(p.line, on.Min.X, on.Center().Y, on.Max.X, on.Center().Y)
	} else {
		on.DrawGlyphNoClip(p.glyph, on.Center())
	}
}

func (c *chart) legend() (pens []pen) {
	for i, curve := range c.curves {
		if p := c.pen(i); curve.name+curve.note != "" {
			if p.name = curve.name + curve.note; c.kind == "bars" {
				p.line.Width, p.line.Dashes = 7, nil
			}
			pens = append(pens, p)
		}
	}
	if slices.ContainsFunc(c.marks, func(m mark) bool { return math.IsNaN(m.x) }) {
		pens = append(pens, publishedLevel)
	}
	if slices.ContainsFunc(c.marks, func(m mark) bool { return !math.IsNaN(m.x) }) {
		pens = append(pens, publishedPoint)
	}
	explain := func(p pen, applies func(point) bool) {
		if c.kind == "lines" && slices.ContainsFunc(c.curves, func(s *curve) bool { return slices.ContainsFunc(s.points, applies) }) {
			pens = append(pens, p)
		}
	}
	explain(censoredPoint, func(p point) bool { return p.Censored > 0 })
	explain(overloadedPoint, func(p point) bool { return p.overloaded })
	explain(troubledPoint, func(p point) bool { return p.troubled && !p.overloaded })
	explain(unsafePoint, func(p point) bool { return p.unsafe })
	return pens
}

// frame is the area inside the axes.
type frame struct {
	draw.Canvas
	x, y     *plot.Axis
	sideways bool
	origin   float64
}

// at returns the place of a value. One that is beyond an axis lies on the edge.
func (f frame) at(x, y float64) vg.Point {
	u, v := f.x.Norm(min(max(x, f.x.Min), f.x.Max)), f.y.Norm(min(max(y, f.y.Min), f.y.Max))
	if f.sideways {
		u, v = v, u
	}
	tenths := func(l vg.Length) vg.Length { return vg.Length(math.Round(float64(l)*10) / 10) }
	return vg.Point{X: tenths(f.X(u)), Y: tenths(f.Y(v))}
}

// Plot draws the data.
func (c *chart) Plot(on draw.Canvas, p *plot.Plot) {
	f := frame{on, &p.X, &p.Y, c.kind == "bars", c.y.origin}
	if f.sideways {
		f.x, f.y = f.y, f.x
	}
	c.drawLanes(f)
	for i, curve := range c.curves {
		points := slices.DeleteFunc(slices.Clone(curve.points), func(p point) bool { return math.IsNaN(p.Value) })
		switch c.kind {
		case "bars":
			shift, thickness := c.bar(i)
			f.bars(curvePen(i), curve.points, shift, thickness, c.marks)
		case "lines":
			f.line(c.pen(i), points)
			f.dots(c.pen(i), points, i)
		default:
			f.band(colors[i%len(colors)], points)
			f.line(curvePen(i), points)
		}
	}
	if c.kind == "lines" {
		c.drawLabels(f)
	}
	for _, m := range c.marks {
		line, glyph := publishedLevel.line, publishedPoint.glyph
		if m.curve >= 0 && c.kind != "bars" {
			line.Color, glyph.Color = c.pen(m.curve).line.Color, c.pen(m.curve).line.Color
		}
		if math.IsNaN(m.x) {
			f.StrokeLines(line, []vg.Point{f.at(f.x.Min, m.y), f.at(f.x.Max, m.y)})
		} else if m.x <= f.x.Max {
			f.DrawGlyphNoClip(glyph, f.at(m.x, m.y))
		}
	}
}

// bar returns where the bars of a curve lie within their groups.
func (c *chart) bar(curve int) (shift, thickness float64) {
	thickness = 0.8 / float64(len(c.curves))
	return thickness*(float64(curve)+0.5) - 0.4, thickness
}

// line joins the points, with a gap where censored runs or overload hide the value.
func (f frame) line(p pen, points []point) {
	paths := [][]vg.Point{nil}
	for _, at := range points {
		if at.Value == study.Never {
			paths = append(paths, nil)
		} else {
			paths[len(paths)-1] = append(paths[len(paths)-1], f.at(at.x, at.Value))
		}
	}
	f.StrokeLines(p.line, paths...)
}

// dots draws the points of the nth curve with their intervals.
func (f frame) dots(p pen, points []point, nth int) {
	for _, at := range points {
		glyph, place, note := p.glyph, f.at(at.x, at.Value), style(8)
		f.interval(glyph.Color, at)
		note.Color = glyph.Color
		beside := place.Add(vg.Point{X: 5, Y: 2})
		if beside.X > f.Max.X-25 {
			beside.X, note.XAlign = place.X-5, draw.XRight
		}
		switch {
		case at.overloaded:
			glyph.Shape, glyph.Radius = overloadedPoint.glyph.Shape, overloadedPoint.glyph.Radius
		case at.Censored > 0:
			if glyph.Shape, glyph.Radius = censoredPoint.glyph.Shape, censoredPoint.glyph.Radius; at.Value == study.Never {
				beside.Y -= vg.Length(5 + 9*nth)
			}
			f.FillText(note, beside, fmt.Sprintf("%d/%d", at.Censored, at.Runs))
		case at.Value < f.y.Min: // a logarithmic axis has no 0
			f.FillText(note, beside, short(at.Value))
		case at.x < f.x.Min:
			f.FillText(note, beside, "at "+short(at.x))
		}
		if at.peak {
			glyph.Radius = max(glyph.Radius, 4)
		}
		if f.DrawGlyphNoClip(glyph, place); at.unsafe {
			f.DrawGlyphNoClip(unsafePoint.glyph, place)
		}
		if at.troubled && !at.overloaded {
			f.DrawGlyphNoClip(troubledPoint.glyph, place)
		}
	}
}

func (f frame) interval(ink color.Color, p point) {
	if x := p.across; x != nil && x.Low < x.High {
		f.StrokeLines(draw.LineStyle{Color: ink, Width: 1}, []vg.Point{f.at(x.Low, p.Value), f.at(x.High, p.Value)})
	}
	if math.IsNaN(p.Low) || p.Low == p.High {
		return
	}
	low, high, half := f.at(p.x, p.Low), f.at(p.x, p.High), vg.Point{X: 3}
	if f.sideways {
		half = vg.Point{Y: 2}
	}
	f.StrokeLines(draw.LineStyle{Color: ink, Width: 1},
		[]vg.Point{low.Sub(half), low.Add(half), low, high, high.Sub(half), high.Add(half)})
}

func (f frame) band(ink color.NRGBA, points []point) {
	var low, high []vg.Point
	for _, p := range points {
		if !math.IsNaN(p.Low) {
			low, high = append(low, f.at(p.x, p.Low)), append(high, f.at(p.x, p.High))
		}
	}
	ink.A = 40
	slices.Reverse(high)
	f.FillPolygon(ink, append(low, high...))
}

func (f frame) bars(p pen, points []point, shift, thickness float64, marks []mark) {
	for _, at := range points {
		at.x += shift
		from, to, end := at.x-thickness*0.45, at.x+thickness*0.45, at.Value
		if at.Value == study.Never || math.IsNaN(at.Value) {
			end = 0
		}
		f.FillPolygon(p.glyph.Color,
			[]vg.Point{f.at(from, f.origin), f.at(from, end), f.at(to, end), f.at(to, f.origin)})
		f.interval(color.Black, at)
		if at.High > end && end != 0 {
			end = at.High
		}
		if f.origin > 0 {
			end = max(end, f.origin)
		}
		note, label, place := style(8), short(at.Value), f.at(at.x, end).Add(vg.Point{X: 4})
		if at.overloaded {
			label = string(study.Overloaded)
		} else if at.Censored > 0 {
			at.Low = math.NaN()
			label = cell(at.Estimate)
		} else if math.IsNaN(at.Value) {
			label = "no value"
		}
		if at.troubled && !at.overloaded {
			label += " (marked)"
		}
		if at.unsafe {
			label, note.Color = label+" "+unsafeMark, alarm
		}
		place = f.pastMarks(place, note.Width(label), marks)
		if note.YAlign = draw.YCenter; place.X+note.Width(label) > f.Max.X+10 {
			note.Color, place = color.White, f.at(at.x, f.origin).Add(vg.Point{X: 4})
		}
		f.FillText(note, place, label)
	}
}

// pastMarks moves a label to the right until no published point covers it.
func (f frame) pastMarks(label vg.Point, width vg.Length, marks []mark) vg.Point {
	room := 2 * publishedPoint.glyph.Radius
	for _, m := range slices.SortedFunc(slices.Values(marks), func(a, b mark) int { return cmp.Compare(a.y, b.y) }) {
		if d := f.at(m.x, m.y).Sub(label); max(d.Y, -d.Y) < room && d.X > -room && d.X < width+room {
			label.X += d.X + room
		}
	}
	return label
}
