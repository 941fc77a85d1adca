// Package subprocess runs programs so that they can be killed with everything that they started.
package subprocess

import (
	"context"
	"os/exec"
	"slices"
	"time"
)

// Cmd is a command in a group of its own: a process group on Unix, and a job object on Windows. Run it with Run or
// Start, because the other methods of exec.Cmd create no group.
type Cmd struct {
	*exec.Cmd
	// Foreground lets the command read from the terminal. On Unix it must stay in this program's process group for
	// that, so signals reach only its first process.
	Foreground bool

	group group
}

// Command returns a command for a program and its arguments. The end of ctx kills the whole group. A process that left
// the group may hold the output open, so the command waits for it no longer than grace.
func Command(ctx context.Context, grace time.Duration, args ...string) *Cmd {
	c := &Cmd{Cmd: exec.CommandContext(ctx, args[0], args[1:]...)}
	c.Cancel, c.WaitDelay = func() error { return c.group.kill(c.Process) }, grace
	return c
}

// Start starts the command. Call release when nothing of the group needs to be ended any more.
func (c *Cmd) Start() (release func(), err error) { return c.group.start(c.Cmd, c.Foreground) }

// Run starts the command and waits for it. What it has started in the background goes on.
func (c *Cmd) Run() error {
	release, err := c.Start()
	if err != nil {
		return err
	}
	defer release()
	return c.Wait()
}

// Tail keeps the last Max bytes of what is written to it.
type Tail struct {
	Max   int
	Kept  []byte
	Total int // bytes written
}

// Write takes in everything.
func (t *Tail) Write(p []byte) (int, error) {
	t.Total += len(p)
	t.Kept = append(t.Kept, p...)
	t.Kept = slices.Delete(t.Kept, 0, max(0, len(t.Kept)-t.Max))
	return len(p), nil
}
