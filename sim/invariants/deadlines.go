package invariants

import (
	"fmt"
	"time"
)

// Task is work that a cluster has yet to do by itself.
type Task struct {
	Promise string        // that it belongs to
	What    string        // is wrong until it is done
	Within  time.Duration // of time without faults
}

// Deadlines: no task stays pending for longer than its bound. The zero value gives each task its full time.
type Deadlines struct{ since map[Task]time.Duration }

// Pending takes all tasks that are not done, and reports the first that is overdue.
func (p *Deadlines) Pending(now time.Duration, tasks []Task) (promise string, err error) {
	before := p.since
	p.since = make(map[Task]time.Duration, len(tasks))
	for _, t := range tasks {
		since, known := before[t]
		if !known {
			since = now
		}
		if p.since[t] = since; now-since > t.Within {
			return t.Promise, fmt.Errorf("after %v without a fault, %s", t.Within, t.What)
		}
	}
	return "", nil
}
