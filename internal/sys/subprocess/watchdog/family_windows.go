package watchdog

import "concord/internal/sys/subprocess"

// family is the job object of a command.
type family struct{ cmd *subprocess.Cmd }

func (f *family) terminate()  { f.cmd.Interrupt() }
func (f *family) kill()       { f.cmd.Cancel() }
func (f *family) alive() bool { return f.cmd.Alive() }

// Start starts the command. Call release when it has exited. Windows has no job control, so expired is always false.
func (c *Cmd) Start() (release func() (expired bool), err error) {
	closeJob, err := c.Command.Start()
	if err != nil {
		return nil, err
	}
	c.family.cmd = c.Command
	dismiss, err := c.Command.Guard()
	if err != nil {
		c.Unwatched(err)
	}
	return func() bool {
		dismiss()
		closeJob()
		return false
	}, nil
}
