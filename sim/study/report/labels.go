package report

import (
	"math"

	"gonum.org/v1/plot/vg"

	"concord/sim/study"
)

// drawLabels writes the label of each point beside it. A label that had to move away gets a line to its point.
func (c *chart) drawLabels(f frame) {
	s := space{within: f.Rectangle}
	for _, curve := range c.curves {
		s.avoid(f, curve.points)
	}
	for _, peaks := range []bool{true, false} { // a peak's label is long, so it chooses first
		for i, curve := range c.curves {
			for _, p := range curve.points {
				if p.label == "" || p.peak != peaks || math.IsNaN(p.Value) {
					continue
				}
				note, line, at := style(8), c.pen(i).line, f.at(p.x, p.Value)
				note.Color, line.Width, line.Dashes = line.Color, 0.4, nil
				box := s.claim(at, vg.Point{X: note.Width(p.label), Y: 8})
				f.FillText(note, box.Min, p.label)
				near := vg.Point{X: min(max(at.X, box.Min.X), box.Max.X), Y: min(max(at.Y, box.Min.Y), box.Max.Y)}
				if d := near.Sub(at); max(d.X, -d.X, d.Y, -d.Y) > 2*labelGap {
					f.StrokeLines(line, []vg.Point{at, near})
				}
			}
		}
	}
}

// labelGap is the least distance between a point and its label.
const labelGap = 5

// space is the area of a plot, with the parts that a label should not cover.
type space struct {
	within vg.Rectangle
	taken  []vg.Rectangle
}

// avoid takes the places of a curve's points, intervals and lines.
func (s *space) avoid(f frame, points []point) {
	cover := func(from, to vg.Point, radius vg.Length) {
		half := vg.Point{X: radius, Y: radius}
		s.taken = append(s.taken, vg.Rectangle{Min: from.Sub(half), Max: to.Add(half)})
	}
	var last *vg.Point
	for _, p := range points {
		if math.IsNaN(p.Value) {
			continue
		}
		at := f.at(p.x, p.Value)
		if cover(at, at, labelGap-1); p.Value == study.Never {
			last = nil
			continue
		}
		if !math.IsNaN(p.Low) {
			cover(f.at(p.x, p.Low), f.at(p.x, p.High), 1)
		}
		if x := p.across; x != nil && x.Low < x.High {
			cover(f.at(x.Low, p.Value), f.at(x.High, p.Value), 1)
		}
		if last != nil {
			d := at.Sub(*last)
			for done, length := vg.Length(0), max(d.X, -d.X, d.Y, -d.Y); done < length; done += 4 {
				step := last.Add(d.Scale(done / length))
				cover(step, step, 1)
			}
		}
		last = &at
	}
}

// claim takes the place near a point at which a label of some size covers the least.
func (s *space) claim(at, size vg.Point) (best vg.Rectangle) {
	least := vg.Length(math.Inf(1))
	for gap := vg.Length(labelGap); gap < 8*labelGap; gap += size.Y {
		left, centre, right, above, level, below := -gap-size.X, -size.X/2, gap, gap, -size.Y/2, -gap-size.Y
		for _, shift := range []vg.Point{{X: centre, Y: above}, {X: centre, Y: below}, {X: right, Y: level}, {X: left, Y: level},
			{X: -labelGap - size.X, Y: above}, {X: labelGap, Y: below}, {X: labelGap, Y: above}, {X: -labelGap - size.X, Y: below}} {
			corner := at.Add(shift)
			corner = vg.Point{X: vg.Length(math.Round(float64(corner.X))), Y: vg.Length(math.Round(float64(corner.Y)))}
			box := vg.Rectangle{Min: corner, Max: corner.Add(size)}
			cost := gap/4 + 10*(overlap(box, box)-overlap(box, s.within))
			for _, other := range s.taken {
				cost += overlap(box, other)
			}
			if cost < least {
				best, least = box, cost
			}
		}
	}
	s.taken = append(s.taken, vg.Rectangle{Min: best.Min.Sub(vg.Point{X: 2}), Max: best.Max.Add(vg.Point{X: 2})})
	return best
}

// overlap returns the area that two rectangles share.
func overlap(a, b vg.Rectangle) vg.Length {
	return max(0, min(a.Max.X, b.Max.X)-max(a.Min.X, b.Min.X)) * max(0, min(a.Max.Y, b.Max.Y)-max(a.Min.Y, b.Min.Y))
}
