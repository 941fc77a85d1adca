package study

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"concord/internal/invariant"
)

// Total is the number of runs.
func (p *Plan) Total() int { return len(p.Cells) * p.Seeds }

// Run fills the cells, with so many runs at a time, and calls progress after each. All cells get their first seed
// before any gets its second. When ctx ends or a run fails, Run returns at once and keeps the finished runs.
func (p *Plan) Run(ctx context.Context, parallel int, progress func(done int)) error {
	type outcome struct {
		job    int
		result Result
		err    error
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer p.settleTypes()
	var begun atomic.Int64
	outcomes := make(chan outcome)
	work := func() {
		for job := int(begun.Add(1)) - 1; job < p.Total() && ctx.Err() == nil; job = int(begun.Add(1)) - 1 {
			o := outcome{job: job}
			o.result, o.err = p.Cells[job%len(p.Cells)].watch(p.From+uint64(job/len(p.Cells)),
				func(share float64) { p.progress.set(job, share*p.weight(job)) })
			p.digest(&o.result)
			p.progress.finish(job, p.weight(job))
			select {
			case outcomes <- o:
			case <-ctx.Done():
			}
		}
	}
	for range p.Workers(parallel) {
		go work()
	}
	for done := range p.Total() {
		select {
		case o := <-outcomes:
			if o.err != nil {
				return o.err
			}
			p.Cells[o.job%len(p.Cells)].Runs[o.job/len(p.Cells)] = &o.result
			progress(done + 1)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// InRealTime tells whether the cell's runs use real processes.
func (c *Cell) InRealTime() bool {
	r, ok := c.Setup.(Real)
	return ok && r.InRealTime()
}

// Workers is how many of at most so many runs go at a time.
func (p *Plan) Workers(parallel int) int {
	if slices.ContainsFunc(p.Cells, (*Cell).InRealTime) {
		return 1
	}
	if p.Parallel > 0 {
		parallel = min(parallel, p.Parallel)
	}
	return max(1, min(parallel, p.Total()))
}

// Run simulates one seed.
func (c *Cell) Run(seed uint64) (Result, error) { return c.watch(seed, func(float64) {}) }

func (c *Cell) watch(seed uint64, progress func(share float64)) (r Result, err error) {
	defer func() {
		if broken := recover(); broken != nil { // an invariant of the protocol
			err = errors.New(invariant.Describe(broken))
		}
		if err != nil {
			err = fmt.Errorf("%v: %w", c.Label.With(Pair{"seed", fmt.Sprint(seed)}), err)
		}
	}()
	if l, ok := c.Setup.(Lengthy); ok {
		return l.Watch(seed, progress)
	}
	return c.Setup.Run(seed)
}

// Values returns a measure for each seed, and NaN where there is none. Of a series it returns the last value.
func (c *Cell) Values(measure string) []float64 {
	values := make([]float64, len(c.Runs))
	for i, r := range c.Runs {
		if values[i] = math.NaN(); r == nil {
			continue
		}
		if v, ok := r.Values[measure]; ok {
			values[i] = v
		} else if series := r.Series[measure]; len(series) > 0 {
			values[i] = series[len(series)-1].Value
		}
	}
	return values
}
