// Package watchdog runs a command that may only work while this program holds a lease.
//
// On Unix with a controlling terminal, the command stays in this program's process group, so prompts and job control
// work as for any other. Handing the terminal to a group of its own would take it from the rest of a pipeline or
// script. As the shared group must not be signalled, the command's processes are found one by one.
//
// A program cannot act on its own SIGKILL or SIGSTOP, so a second process, the watchdog, does that. It is this binary
// again. On Windows, a job object takes its place.
package watchdog

import (
	"context"
	"time"

	"concord/internal/sys/sleep"
	"concord/internal/sys/subprocess"
)

// pollInterval is the time between two checks whether the processes have exited.
const pollInterval = 50 * time.Millisecond

// Cmd is a command with everything that it starts.
type Cmd struct {
	// Command must not have been started.
	Command *subprocess.Cmd
	// Patience is the time between the request to exit and the kill.
	Patience time.Duration
	// Lease returns how much longer the command may run. The watchdog enforces that only while this program cannot.
	Lease func() time.Duration
	// Unwatched is told why the command runs without a watchdog.
	Unwatched func(error)

	family family
}

// Await returns when all processes of the command have exited, or ctx ends. It must not run beside End.
func (c *Cmd) Await(ctx context.Context) {
	for c.family.alive() && sleep.For(ctx, pollInterval) {
	}
}

// End asks all processes of the command to exit, and kills those that are left after Patience.
func (c *Cmd) End() { c.family.end(c.Patience) }

func (f *family) end(patience time.Duration) {
	late := time.Now().Add(patience)
	f.terminate()
	for f.alive() && time.Now().Before(late) {
		time.Sleep(pollInterval)
	}
	f.kill()
}
