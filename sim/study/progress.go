package study

import (
	"sync"
	"time"
)

// progress has the weights of the work that is done.
type progress struct {
	mu       sync.Mutex
	ended    float64
	underWay map[int]float64 // by job
}

func (p *progress) set(job int, done float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underWay[job] = done
}

func (p *progress) finish(job int, weight float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.underWay, job)
	p.ended += weight
}

// weight counts a simulated run as a tenth of a second. Only the time of a real run is known well.
func (p *Plan) weight(job int) float64 {
	c := p.Cells[job%len(p.Cells)]
	if l, ok := c.Setup.(Lengthy); ok && c.InRealTime() {
		return l.Estimate().Seconds()
	}
	return 0.1
}

// Done returns the share of the work that Run has done, with the parts of the runs that are under way.
func (p *Plan) Done() float64 {
	total := 0.0
	for job := range p.Cells {
		total += p.weight(job)
	}
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	done := p.progress.ended
	for _, part := range p.progress.underWay {
		done += part
	}
	return min(1, done/total/float64(p.Seeds))
}

// Estimate returns how long all runs may take, or 0 if the subject does not say.
func (p *Plan) Estimate(parallel int) time.Duration {
	seconds := 0.0
	for _, c := range p.Cells {
		if l, ok := c.Setup.(Lengthy); ok {
			seconds += float64(l.Estimate().Seconds() * float64(p.Seeds))
		}
	}
	const most = 1e9 // seconds that a time.Duration holds
	return time.Duration(min(most, seconds/float64(p.Workers(parallel))) * float64(time.Second))
}
