package sim

import (
	"fmt"
	"time"

	"concord/sim/invariants"
)

const (
	// promisedDelay is the time within which readers see a commit, and the failure tolerance shows a fault.
	promisedDelay = 10 * second
	// healthTime covers the longest suspicion, and the time in which a node may claim its name back.
	healthTime = 50 * second
)

// taskList has what is still to be done, and since when.
type taskList struct {
	tasks     []invariants.Task
	deadlines invariants.Deadlines
}

func (x *taskList) pending(promise string, within time.Duration, format string, args ...any) {
	x.tasks = append(x.tasks, invariants.Task{Promise: promise, Within: within, What: fmt.Sprintf(format, args...)})
}

// taskWatch lists what is still to be done, again and again, and fails the run if something is overdue.
type taskWatch struct {
	loop
	taskList
}

func (x *taskWatch) watch(w *World, name string, list func()) {
	x.loop = w.newLoop(name, name, 200*ms, 800*ms, func() {
		x.tasks = nil
		list()
		x.checkDeadlines(w)
		x.later()
	})
	x.steady = true
}

// stop does nothing, because the checks also hold at rest.
func (x *taskWatch) stop() {}

func (x *taskWatch) missed() string {
	if len(x.tasks) == 0 {
		return ""
	}
	return x.tasks[0].What
}
