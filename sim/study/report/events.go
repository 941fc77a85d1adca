package report

import (
	"fmt"
	"image/color"
	"math"
	"slices"
	"strings"
	"time"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"concord/sim/study"
)

// lane is a row above a plot over time, which shows when an event was in force.
type lane struct {
	label  string
	events study.Events
	ink    color.NRGBA
}

// The events beyond maxLanes share the last lane. A lane with more than maxGuides beginnings and ends has no vertical
// lines, because they would hide the curves.
const laneHeight, maxLanes, maxGuides = 16, 8, 12

// lanes returns one for each event of some cells. An event that only some of their curves have names those.
func lanes(cells []*study.Cell, curves []*curve) (all []lane) {
	var events study.Events
	owners := map[study.Event][]int{}
	for i, c := range cells {
		first := slices.IndexFunc(c.Runs, func(run *study.Result) bool { return run != nil && run.Marks != nil })
		if first < 0 {
			continue
		}
		for _, e := range c.Runs[first].Marks {
			if owners[e] == nil {
				events = append(events, e)
			}
			owners[e] = slices.Compact(append(owners[e], i))
		}
	}
	grey := color.NRGBA{60, 60, 60, 255}
	for i, e := range events {
		if i == maxLanes-1 && len(events) > maxLanes {
			return append(all, lane{fmt.Sprintf("%d more events", len(events)-i), events[i:], grey})
		}
		l := lane{e.String(), study.Events{e}, grey}
		if len(owners[e]) < len(cells) {
			var names []string
			for _, k := range owners[e] {
				names = append(names, curves[k].name)
			}
			if !cells[0].Label.Has("events") { // otherwise the legend has the events of each curve
				l.label += " (" + strings.Join(names, " | ") + ")"
			}
			if len(names) == 1 {
				l.ink = colors[owners[e][0]%len(colors)]
			}
		}
		all = append(all, l)
	}
	return all
}

// periods returns from when to when the lane's events were in force, up to an end. It joins those that are closer than
// a plot can show, which bounds the size of the file.
func (l lane) periods(end float64) (joined [][2]float64) {
	var all [][2]float64
	for _, e := range l.events {
		lasts := e.For.Seconds()
		if lasts == 0 && e.Verb.IsCondition() {
			lasts = math.Inf(1)
		}
		for n := range time.Duration(e.Occurrences(time.Duration(end * 1e9))) {
			from := (e.At + n*e.Every).Seconds()
			all = append(all, [2]float64{from, min(end, from+lasts)})
		}
	}
	slices.SortFunc(all, func(a, b [2]float64) int { return slices.Compare(a[:], b[:]) })
	for _, p := range all {
		if last := len(joined) - 1; last >= 0 && p[0]-joined[last][1] < end/300 {
			joined[last][1] = max(joined[last][1], p[1])
		} else {
			joined = append(joined, p)
		}
	}
	return joined
}

// drawLanes draws above the frame, where chart.svg has left room.
func (c *chart) drawLanes(f frame) {
	end := 0.0
	for _, curve := range c.curves {
		for _, p := range curve.points {
			end = max(end, p.x)
		}
	}
	for i, l := range c.lanes {
		y, left := f.Max.Y+vg.Length(2+laneHeight*(len(c.lanes)-1-i)), f.Max.X
		var guides [][]vg.Point
		for _, p := range l.periods(end) {
			from, to := f.at(p[0], 0).X, f.at(p[1], 0).X
			left = min(left, from)
			f.StrokeLine2(draw.LineStyle{Color: l.ink, Width: 3}, from-0.6, y+1.5, to+0.6, y+1.5)
			guides = append(guides, []vg.Point{{X: from, Y: f.Min.Y}, {X: from, Y: f.Max.Y}})
			if to > from && p[1] < end {
				guides = append(guides, []vg.Point{{X: to, Y: f.Min.Y}, {X: to, Y: f.Max.Y}})
			}
		}
		if len(guides) <= maxGuides {
			f.StrokeLines(draw.LineStyle{Color: l.ink, Width: 0.6, Dashes: []vg.Length{2, 2}}, guides...)
		}
		note, label := style(8), clip(study.Printable(l.label), 110)
		note.Color = l.ink
		f.FillText(note, vg.Point{X: max(f.Min.X, min(left, f.Max.X-note.Width(label))), Y: y + 4}, label)
	}
}

// clip shortens a text to so many characters.
func clip(text string, most int) string {
	if runes := []rune(text); len(runes) > most {
		return string(runes[:most-3]) + "..."
	}
	return text
}
